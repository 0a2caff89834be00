// SPDX-License-Identifier: BSD-2-Clause

// Package processes serves the requests about the processes of a task. A manager passes each to the task's node.
package processes

import (
	"context"
	"net/http"
	"time"

	"github.com/containerd/errdefs"

	"satld/api/internal/httpx"
	"satld/api/satl"
	"satld/cluster/nodeapi"
	"satld/cluster/objects"
	"satld/executor"
	"satld/internal/util/fault"
	"satld/swarmspec"
)

const (
	nodePath        = "/satl/v1/containers/"
	longestOverride = time.Minute
)

// Cluster has the tasks and the nodes.
type Cluster interface {
	objects.Reader
	nodeapi.Cluster
}

// Containers are those of this node.
type Containers interface {
	Kill(ctx context.Context, id, signal string) error
	Top(ctx context.Context, id, psArgs string) (titles []string, rows [][]string, err error)
}

// Handler serves the processes of tasks.
type Handler struct {
	Cluster      Cluster
	Containers   Containers
	OverrideStop func(containerID string, o executor.StopOverride) error
}

// Routes registers the routes for clients.
func (h *Handler) Routes(r httpx.Router) {
	managers := r.ManagersOnly()
	managers.Get("/satl/v1/tasks/{id}/top", h.top)
	managers.Post("/satl/v1/tasks/{id}/signal", httpx.WithBody(h.signal))
	managers.Post("/satl/v1/tasks/{id}/stop-override", httpx.WithBody(h.overrideStop))
}

func (h *Handler) top(w http.ResponseWriter, r *http.Request) error {
	var out satl.Processes
	err := h.forward(r, "/top", nil, &out)
	return httpx.Result(w, &out, err)
}

func (h *Handler) signal(_ http.ResponseWriter, r *http.Request, in satl.TaskSignal) error {
	if in.Signal == "" {
		return fault.Invalid("the request names no signal")
	}
	return h.forward(r, "/signal", in, nil)
}

func (h *Handler) overrideStop(_ http.ResponseWriter, r *http.Request, in satl.StopOverride) error {
	if in.For < 0 || in.For > longestOverride {
		return fault.Invalid("an override lasts from 0s to %s, not %s", longestOverride, in.For)
	}
	return h.forward(r, "/stop-override", in, nil)
}

// forward sends a request to the node of its task.
func (h *Handler) forward(r *http.Request, action string, in, out any) error {
	id, err := objects.FindLiveTask(r.Context(), h.Cluster, httpx.PathVar(r, "id"))
	if err != nil {
		return err
	}
	t, err := objects.FindTask(r.Context(), h.Cluster, id)
	if err != nil {
		return err
	}
	if t.NodeID == "" {
		return fault.Conflict("task %s has no node yet", t.ID)
	}
	n, err := nodeapi.Find(h.Cluster, t.NodeID)
	if err != nil {
		return err
	}
	containerID := swarmspec.ContainerID(t.ID)
	if c := t.Status.GetContainer(); c != nil && c.ContainerID != "" { // earlier releases chose other IDs
		containerID = c.ContainerID
	}
	return n.Ask(r.Context(), r.Method, nodePath+containerID+action, nil, in, out)
}

// NodeRoutes registers the routes that this node serves to managers.
func (h *Handler) NodeRoutes(r httpx.Router) {
	r = r.WhileLoading()
	r.Get(nodePath+"{id}/top", h.topHere)
	r.Post(nodePath+"{id}/signal", httpx.WithBody(h.signalHere))
	r.Post(nodePath+"{id}/stop-override", httpx.WithBody(h.overrideStopHere))
}

func (h *Handler) topHere(w http.ResponseWriter, r *http.Request) error {
	titles, rows, err := h.Containers.Top(r.Context(), httpx.PathVar(r, "id"), "")
	nodeapi.Write(w, satl.Processes{Titles: titles, Rows: rows}, forManager(err))
	return nil
}

func (h *Handler) signalHere(w http.ResponseWriter, r *http.Request, in satl.TaskSignal) error {
	nodeapi.Write(w, nil, forManager(h.Containers.Kill(r.Context(), httpx.PathVar(r, "id"), in.Signal)))
	return nil
}

func (h *Handler) overrideStopHere(w http.ResponseWriter, r *http.Request, in satl.StopOverride) error {
	o := executor.StopOverride{Grace: in.Grace, Kill: in.Kill, Until: time.Now().Add(in.For)}
	nodeapi.Write(w, nil, forManager(h.OverrideStop(httpx.PathVar(r, "id"), o)))
	return nil
}

// forManager makes a missing container a conflict, like one that has ended. To a manager of release 0.7.0,
// "not found" means that this node is too old.
func forManager(err error) error {
	if errdefs.IsNotFound(err) {
		return fault.Conflict("%v", err)
	}
	return err
}
