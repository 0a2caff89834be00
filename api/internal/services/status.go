// SPDX-License-Identifier: BSD-2-Clause

package services

import (
	"context"
	"net/http"
	"slices"

	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/api/internal/diagnosis"
	"satld/api/internal/httpx"
	"satld/api/satl"
	"satld/cluster/objects"
	"satld/internal/model/stacks"
	"satld/internal/util/fault"
)

// status returns the diagnoses of the services and stacks that the request names, or of all.
func (h *Handler) status(w http.ResponseWriter, r *http.Request) error {
	var ids, selected []string
	for _, name := range r.URL.Query()["service"] {
		var members []*api.Service
		if objects.Service(h.Cluster, name) == nil && len(objects.ServicesNamed(h.Cluster, name)) == 0 { // a stack comes before the prefix of an ID
			h.Cluster.Store().View(func(tx store.ReadTx) { members = stacks.Services(tx, name) })
		}
		for _, svc := range members {
			ids = append(ids, svc.ID)
		}
		if len(members) > 0 {
			selected = append(selected, name)
			continue
		}
		svc, err := objects.FindService(r.Context(), h.Cluster, name)
		if err != nil {
			return err
		}
		ids = append(ids, svc.ID)
	}
	status, err := h.Examiner.Status(r.Context(), ids...)
	if err != nil {
		return err
	}
	h.addStacks(&status, func(name string) bool { return len(ids) == 0 || slices.Contains(selected, name) })
	h.Annotate(r.Context(), &status, len(ids) == 0)
	return httpx.WriteJSON(w, http.StatusOK, &status)
}

// diagnose returns the diagnosis of one service.
func (h *Handler) diagnose(ctx context.Context, serviceID string) (satl.Diagnosis, error) {
	status, err := h.Examiner.Status(ctx, serviceID)
	if err != nil {
		return satl.Diagnosis{}, err
	}
	if len(status.Services) == 0 {
		return satl.Diagnosis{}, fault.NotFound("service %s not found", serviceID)
	}
	return status.Services[0], nil
}

// showCause gives the tasks of a service that do not run yet its cause as their error. That is all
// that the docker CLI prints while it waits, and it looks only at the newest task of a slot.
func (h *Handler) showCause(ctx context.Context, serviceID string, tasks []swarm.Task) error {
	waits := func(t swarm.Task) bool {
		return t.Status.State != swarm.TaskStateRunning && t.Status.State != swarm.TaskStateComplete &&
			(t.DesiredState == swarm.TaskStateReady || t.DesiredState == swarm.TaskStateRunning)
	}
	if !slices.ContainsFunc(tasks, waits) {
		return nil
	}
	d, err := h.diagnose(ctx, serviceID)
	if err != nil || d.Problem == nil {
		return err
	}
	cause := d.Problem.Cause
	if words := d.Problem.LastWords; words != "" {
		cause += ": " + words
	}
	for i, t := range tasks {
		if waits(t) && (t.Status.Err == "" || d.Problem.Kind == satl.Constraint) {
			tasks[i].Status.Err = cause
		}
	}
	return nil
}

// NodeRoutes registers the routes that this node serves to managers.
func (h *Handler) NodeRoutes(r httpx.Router) {
	r.Post(replacedPath, httpx.WithBody(h.serveReplaced))
	r.WhileLoading().Post(diagnosis.EvidencePath, httpx.WithBody(func(w http.ResponseWriter, r *http.Request, taskIDs []string) error {
		return httpx.WriteJSON(w, http.StatusOK, h.Evidence(r.Context(), taskIDs))
	}))
}
