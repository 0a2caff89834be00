// SPDX-License-Identifier: BSD-2-Clause

// Package containers serves /containers except their logs, /exec and /commit.
package containers

import (
	"cmp"
	"context"
	"encoding/json"
	"io"
	"log/slog"
	"net/http"
	"slices"
	"time"

	"github.com/containerd/errdefs"
	"github.com/docker/docker/api/types/container"
	"github.com/docker/docker/pkg/stringid"

	"satld/api/internal/admit"
	"satld/api/internal/httpx"
	"satld/cluster/networkops"
	"satld/executor"
	"satld/executor/execs"
	"satld/internal/host/fstree"
	"satld/internal/model/events"
	"satld/internal/util/fault"
	"satld/internal/util/loop"
	"satld/jail"
)

// Backend manages the containers of this node, running or not. A container is identified by its name, its ID
// or a unique prefix of its ID.
type Backend interface {
	List() []executor.Snapshot
	Get(nameOrID string) (executor.Snapshot, error)

	Logs(ctx context.Context, nameOrID string, q jail.LogQuery, each func(jail.LogLine) error) error
	Attach(ctx context.Context, nameOrID string, o executor.AttachOptions) error
	Resize(ctx context.Context, nameOrID string, width, height uint16) error

	Create(ctx context.Context, req executor.CreateRequest) (id string, warnings []string, err error)
	Start(ctx context.Context, nameOrID string) error
	// Stop sends the stop signal and, after grace seconds, SIGKILL. Without
	// grace or signal it uses the container's own.
	Stop(ctx context.Context, nameOrID string, grace *int, signal string) error
	Restart(ctx context.Context, nameOrID string, grace *int, signal string) error
	Kill(ctx context.Context, nameOrID string, signal string) error
	Remove(ctx context.Context, nameOrID string, force, volumes bool) error
	Rename(ctx context.Context, nameOrID, name string) error
	Pause(ctx context.Context, nameOrID string) error
	Unpause(ctx context.Context, nameOrID string) error
	SetRestartPolicy(ctx context.Context, nameOrID string, p container.RestartPolicy) error
	// Wait returns a channel that receives once, when condition is met.
	Wait(ctx context.Context, nameOrID string, condition container.WaitCondition) (<-chan executor.WaitResult, error)

	Exec(ctx context.Context, nameOrID string, spec jail.ExecSpec) (jail.Process, error)

	// Size returns the bytes that the container has written, and those of its
	// whole root.
	Size(ctx context.Context, nameOrID string) (written, root int64, err error)

	// Stats returns what a running container uses, without its name and the earlier reading.
	// The error is a conflict if it is not running.
	Stats(ctx context.Context, nameOrID string) (container.StatsResponse, error)
	// UpdateResources changes limits. Zero values keep what there is.
	UpdateResources(ctx context.Context, nameOrID string, r container.Resources) error

	StatFile(ctx context.Context, nameOrID, path string) (container.PathStat, error)
	// CopyFrom writes a tar archive to the writer that begin returns.
	CopyFrom(ctx context.Context, nameOrID, path string, begin func(container.PathStat) io.Writer) error
	CopyTo(ctx context.Context, nameOrID, path string, archive io.Reader, o executor.CopyOptions) error
	Export(ctx context.Context, nameOrID string, w io.Writer) error
	Changes(ctx context.Context, nameOrID string) ([]fstree.Change, error)

	Commit(ctx context.Context, nameOrID string, req executor.CommitRequest) (imageID string, err error)
	// Unlink removes a link of a container (`docker rm --link CONTAINER/ALIAS`).
	Unlink(nameOrID, alias string) error
	Top(ctx context.Context, nameOrID, psArgs string) (titles []string, rows [][]string, err error)
}

// Handler serves the containers of this node.
type Handler struct {
	Containers Backend
	Images     interface {
		admit.Images
		Driver(containerID string) string
	}
	Networks *networkops.Catalog
	Admit    *admit.Checker
	Events   *events.Log
	Log      *slog.Logger

	execs      execs.Registry
	deliveries deliveries
}

// Routes registers the routes. Containers are local to this node, so they work while the store is loading
// and without a quorum.
func (h *Handler) Routes(r httpx.Router) {
	local := r.WhileLoading()
	local.Get("/containers/json", h.list)
	local.Get("/containers/{name:.*}/json", h.inspect)
	local.Get("/containers/{name:.*}/top", h.top)
	local.Get("/containers/{name:.*}/stats", h.stats)

	local.Post("/containers/create", h.create)
	local.Post("/containers/prune", h.prune)
	local.Post("/containers/{name:.*}/start", h.start)
	local.Post("/containers/{name:.*}/stop", h.stop)
	local.Post("/containers/{name:.*}/restart", h.restart)
	local.Post("/containers/{name:.*}/kill", h.kill)
	local.Post("/containers/{name:.*}/pause", h.pause)
	local.Post("/containers/{name:.*}/unpause", h.unpause)
	local.Post("/containers/{name:.*}/rename", h.rename)
	local.Post("/containers/{name:.*}/update", httpx.WithBody(h.update))
	local.Post("/containers/{name:.*}/resize", h.resize)
	local.Post("/containers/{name:.*}/wait", h.wait)
	local.Post("/containers/{name:.*}/attach", h.attach)
	local.Delete("/containers/{name:.*}", h.remove)

	local.Get("/containers/{name:.*}/attach/ws", h.attachWebsocket)
	local.Get("/containers/{name:.*}/changes", h.changes)
	local.Get("/containers/{name:.*}/export", h.export)
	local.Head("/containers/{name:.*}/archive", h.archiveStat)
	local.Get("/containers/{name:.*}/archive", h.archiveGet)
	local.Put("/containers/{name:.*}/archive", h.archivePut)
	local.Post("/commit", h.commit)

	local.Post("/containers/{name:.*}/exec", httpx.WithBody(h.createExec))
	local.Post("/exec/{id}/start", h.startExec)
	local.Post("/exec/{id}/resize", h.resizeExec)
	local.Get("/exec/{id}/json", h.inspectExec)
}

func (h *Handler) list(w http.ResponseWriter, r *http.Request) error {
	q, err := h.query(r)
	if err != nil {
		return err
	}
	size := httpx.QueryBool(r, "size")
	now := time.Now()
	names := h.Networks.Names()
	out := []*container.Summary{}
	for _, c := range q.choose(newestFirst(h.Containers.List())) {
		summary := containerSummary(c, shownImage(h.Images, c), names, now)
		if size {
			if summary.SizeRw, summary.SizeRootFs, err = h.Containers.Size(r.Context(), c.ID); err != nil {
				if _, gone := h.Containers.Get(c.ID); gone != nil {
					continue // removed in the meantime
				}
				return err
			}
		}
		if !httpx.SinceVersion(r, "1.46") {
			summary.HostConfig.Annotations = nil
		}
		out = append(out, summary)
	}
	return httpx.WriteJSON(w, http.StatusOK, out)
}

// Usage lists all containers with their sizes. One that cannot be measured
// because it is being removed counts as empty.
func (h *Handler) Usage(ctx context.Context) []*container.Summary {
	names, now := h.Networks.Names(), time.Now()
	out := []*container.Summary{}
	for _, c := range newestFirst(h.Containers.List()) {
		sum := containerSummary(c, shownImage(h.Images, c), names, now)
		var err error
		if sum.SizeRw, sum.SizeRootFs, err = h.Containers.Size(ctx, c.ID); err != nil {
			h.Log.Debug("cannot measure container", "container", stringid.TruncateID(c.ID), "err", err)
		}
		out = append(out, sum)
	}
	return out
}

// newestFirst returns containers in the order of `docker ps`.
func newestFirst(list []executor.Snapshot) []executor.Snapshot {
	list = slices.Clone(list)
	slices.SortFunc(list, func(a, b executor.Snapshot) int {
		return cmp.Or(b.Created.Compare(a.Created), cmp.Compare(a.ID, b.ID))
	})
	return list
}

// shownImage returns the image of a container as lists show it: the name that the user
// gave, or the ID if that name now refers to another image or none.
func shownImage(images admit.Images, c executor.Snapshot) string {
	if c.Image == c.ImageID || c.ImageID == "" {
		return c.Image
	}
	if img, err := images.Get(c.Image); err != nil || img.ID != c.ImageID {
		return c.ImageID
	}
	return c.Image
}

// inspect serves `docker inspect`. The name can also be a slot (web.1) or a service,
// so that `docker inspect web` shows the health of its local task.
func (h *Handler) inspect(w http.ResponseWriter, r *http.Request) error {
	c, err := h.Containers.Get(httpx.PathVar(r, "name"))
	if err != nil {
		return err
	}
	out := containerJSON(c, h.Images.Driver(c.ID), h.Networks.Names())
	out.ExecIDs = h.execs.Of(c.ID)
	out.State.Error, out.LogPath = fault.Line(out.State.Error), c.LogPath
	out.HostConfig.Runtime = cmp.Or(out.HostConfig.Runtime, h.Admit.Runtime)
	if img, err := h.Images.Get(c.ImageID); err == nil && img.Config.OS != "" {
		out.Platform = img.Config.OS
	}
	if httpx.QueryBool(r, "size") {
		rw, root, err := h.Containers.Size(r.Context(), c.ID)
		if err != nil {
			return err
		}
		out.SizeRw, out.SizeRootFs = &rw, &root
	}
	if !httpx.SinceVersion(r, "1.45") {
		withOldAliases(out)
	}
	return httpx.WriteJSON(w, http.StatusOK, out)
}

func (h *Handler) top(w http.ResponseWriter, r *http.Request) error {
	titles, rows, err := h.Containers.Top(r.Context(), httpx.PathVar(r, "name"), r.URL.Query().Get("ps_args"))
	return httpx.Result(w, &container.TopResponse{Titles: titles, Processes: append([][]string{}, rows...)}, err)
}

// statsInterval is the time between two readings, as in Docker.
const statsInterval = time.Second

// stats serves `docker stats`: a reading each second until the client leaves or the container
// is removed, or only one. Each contains the CPU time of the one before it, so that clients can
// compute the load.
func (h *Handler) stats(w http.ResponseWriter, r *http.Request) error {
	stream, oneShot := httpx.QueryBoolDefault(r, "stream", true), httpx.QueryBool(r, "one-shot")
	if stream && oneShot {
		return fault.Invalid("cannot have stream=true and one-shot=true")
	}
	s := &statsReader{containers: h.Containers, name: httpx.PathVar(r, "name")}
	now, err := s.read(r)
	if err != nil {
		return err
	}
	if !stream {
		if !oneShot && !now.Read.IsZero() { // the load needs two readings
			if !loop.Sleep(r.Context(), statsInterval) {
				return nil
			}
			if now, err = s.read(r); err != nil {
				return err
			}
		}
		return httpx.WriteJSON(w, http.StatusOK, now)
	}
	w.Header().Set("Content-Type", "application/json")
	enc := json.NewEncoder(httpx.NewFlushWriter(w))
	for err == nil {
		if err = enc.Encode(now); err != nil || !loop.Sleep(r.Context(), statsInterval) {
			return nil // the client has left
		}
		now, err = s.read(r)
	}
	if !errdefs.IsNotFound(err) {
		h.Log.Warn("cannot read the usage of a container", "container", s.id, "err", err)
	}
	return nil
}

// statsReader reads the usage of one container repeatedly.
type statsReader struct {
	containers Backend
	name, id   string
	last       container.StatsResponse
}

// read returns the next reading. It is empty while the container does not run.
func (s *statsReader) read(r *http.Request) (*container.StatsResponse, error) {
	c, err := s.containers.Get(s.name)
	if err != nil {
		return nil, err
	}
	s.name, s.id = c.ID, c.ID // it may be renamed, and its name reused
	now, err := s.containers.Stats(r.Context(), c.ID)
	if errdefs.IsConflict(err) {
		now, err = container.StatsResponse{}, nil
	}
	if err != nil {
		return nil, err
	}
	now.ID, now.Name = c.ID, "/"+c.Name
	now.PreCPUStats, now.PreRead = s.last.CPUStats, s.last.Read
	s.last = now
	return &now, nil
}
