// SPDX-License-Identifier: BSD-2-Clause

package api

import (
	"cmp"
	"context"
	"log/slog"
	"net/http"
	"slices"
	"time"

	"github.com/docker/docker/api/types/container"

	"satld/executor"
	"satld/image"
	"satld/internal/events"
	"satld/jail"
)

// Containers manages the containers of this node. A container is identified by its
// name, its ID or a unique prefix of its ID. Errors have the types of
// containerd/errdefs, which decide the HTTP status.
type Containers interface {
	containerLister
	containerLogs
	containerStreams
	containerLifecycle
	containerExec
	containerSizer
	containerFiles
	containerCommitter
	containerResources
	networkContainers
	containerVolumes
	// EnsureImage returns the image of a task, and pulls it if this node does not have it. platform
	// can be "". encodedAuth is an X-Registry-Auth header, or "".
	EnsureImage(ctx context.Context, ref, platform, encodedAuth string) (image.Image, error)
	// Unlink removes a link of a container (`docker rm --link CONTAINER/ALIAS`).
	Unlink(nameOrID, alias string) error
	Top(ctx context.Context, nameOrID, psArgs string) (titles []string, rows [][]string, err error)
}

type containerLister interface {
	List() []executor.Snapshot
	Get(nameOrID string) (executor.Snapshot, error)
}

type containerLogs interface {
	Logs(ctx context.Context, nameOrID string, q jail.LogQuery, each func(jail.LogLine) error) error
}

// containerStreams connects clients to the main process of a container.
type containerStreams interface {
	Attach(ctx context.Context, nameOrID string, o executor.AttachOptions) error
	Resize(ctx context.Context, nameOrID string, width, height uint16) error
}

type containerLifecycle interface {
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
}

type containerExec interface {
	Exec(ctx context.Context, nameOrID string, spec jail.ExecSpec) (jail.Process, error)
}

type containerSizer interface {
	// Size returns the bytes that the container has written, and those of its
	// whole root.
	Size(ctx context.Context, nameOrID string) (written, root int64, err error)
}

type containerResources interface {
	// Stats returns what a running container uses, without its name and the earlier reading.
	// The error is a conflict if it is not running.
	Stats(ctx context.Context, nameOrID string) (container.StatsResponse, error)
	// UpdateResources changes limits. Zero values keep what there is.
	UpdateResources(ctx context.Context, nameOrID string, r container.Resources) error
}

// containerHandler serves /containers, except execs.
type containerHandler struct {
	containers Containers
	images     containerImages
	networks   *networkCatalog
	joiner     *networkJoiner
	execs      *execRegistry
	runtime    string // the OCI runtime, by name or path
	events     *events.Log
	log        *slog.Logger
	deliveries deliveries
}

type containerImages interface {
	imageFinder
	Driver(containerID string) string
}

// Containers are local to this node, so their routes work while the store is loading
// and without a quorum.
func (h *containerHandler) routes(r routes) {
	local := r.whileLoading()
	local.get("/containers/json", h.list)
	local.get("/containers/{name:.*}/json", h.inspect)
	local.get("/containers/{name:.*}/top", h.top)
	local.get("/containers/{name:.*}/logs", r.logs.serve(1, h.logs))
	local.get("/containers/{name:.*}/stats", h.stats)

	local.post("/containers/create", h.create)
	local.post("/containers/prune", h.prune)
	local.post("/containers/{name:.*}/start", h.start)
	local.post("/containers/{name:.*}/stop", h.stop)
	local.post("/containers/{name:.*}/restart", h.restart)
	local.post("/containers/{name:.*}/kill", h.kill)
	local.post("/containers/{name:.*}/pause", h.pause)
	local.post("/containers/{name:.*}/unpause", h.unpause)
	local.post("/containers/{name:.*}/rename", h.rename)
	local.post("/containers/{name:.*}/update", h.update)
	local.post("/containers/{name:.*}/resize", h.resize)
	local.post("/containers/{name:.*}/wait", h.wait)
	local.post("/containers/{name:.*}/attach", h.attach)
	local.del("/containers/{name:.*}", h.remove)

	local.get("/containers/{name:.*}/attach/ws", h.attachWebsocket)
	local.get("/containers/{name:.*}/changes", h.changes)
	local.get("/containers/{name:.*}/export", h.export)
	local.head("/containers/{name:.*}/archive", h.archiveStat)
	local.get("/containers/{name:.*}/archive", h.archiveGet)
	local.put("/containers/{name:.*}/archive", h.archivePut)
	local.post("/commit", h.commit)
}

func (h *containerHandler) list(w http.ResponseWriter, r *http.Request) error {
	q, err := h.query(r)
	if err != nil {
		return err
	}
	size := queryBool(r, "size")
	now := time.Now()
	names := h.networks.names()
	out := []*container.Summary{}
	for _, c := range q.choose(newestFirst(h.containers.List())) {
		summary := containerSummary(c, shownImage(h.images, c), names, now)
		if size {
			if summary.SizeRw, summary.SizeRootFs, err = h.containers.Size(r.Context(), c.ID); err != nil {
				if _, gone := h.containers.Get(c.ID); gone != nil {
					continue // removed in the meantime
				}
				return err
			}
		}
		if !sinceVersion(r, "1.46") {
			summary.HostConfig.Annotations = nil
		}
		out = append(out, summary)
	}
	return writeJSON(w, http.StatusOK, out)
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
func shownImage(images imageFinder, c executor.Snapshot) string {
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
func (h *containerHandler) inspect(w http.ResponseWriter, r *http.Request) error {
	c, err := h.containers.Get(pathVar(r, "name"))
	if err != nil {
		return err
	}
	out := containerJSON(c, h.images.Driver(c.ID), h.networks.names())
	out.ExecIDs = h.execs.of(c.ID)
	out.State.Error, out.LogPath = plainText(out.State.Error), c.LogPath
	out.HostConfig.Runtime = cmp.Or(out.HostConfig.Runtime, h.runtime)
	if img, err := h.images.Get(c.ImageID); err == nil && img.Config.OS != "" {
		out.Platform = img.Config.OS
	}
	if queryBool(r, "size") {
		rw, root, err := h.containers.Size(r.Context(), c.ID)
		if err != nil {
			return err
		}
		out.SizeRw, out.SizeRootFs = &rw, &root
	}
	if !sinceVersion(r, "1.45") {
		withOldAliases(out)
	}
	return writeJSON(w, http.StatusOK, out)
}

func (h *containerHandler) top(w http.ResponseWriter, r *http.Request) error {
	titles, rows, err := h.containers.Top(r.Context(), pathVar(r, "name"), r.URL.Query().Get("ps_args"))
	if err != nil {
		return err
	}
	if rows == nil {
		rows = [][]string{}
	}
	return writeJSON(w, http.StatusOK, &container.TopResponse{Titles: titles, Processes: rows})
}
