// SPDX-License-Identifier: BSD-2-Clause

// Package volumes serves /volumes, which has the volumes of this node, and /satl/v1/volumes, whose requests
// go to the node that has the volume. If a client disconnects, its request ends, and leaves no snapshot or
// volume that is not complete.
package volumes

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	dockerevents "github.com/docker/docker/api/types/events"
	"github.com/docker/docker/api/types/filters"
	volumetypes "github.com/docker/docker/api/types/volume"

	"satld/api/internal/httpx"
	"satld/cluster/volumeops"
	"satld/internal/model/events"
	"satld/internal/store/limits"
	"satld/internal/util/fault"
	"satld/volume"
)

// Backend has the volumes of this node. *volume.Store implements it.
type Backend interface {
	volumeops.Store
	volumeops.Inventory
	Create(ctx context.Context, spec volume.Spec, user string) (v volume.Volume, created bool, err error)
	RemoveSnapshot(ctx context.Context, name, snapshot string) error
	Import(ctx context.Context, spec volume.Spec, r io.Reader) (volume.Volume, error)
	UpdateLabels(ctx context.Context, name string, remove []string, add map[string]string) (volume.Volume, error)
	UpdateOptions(ctx context.Context, name string, change map[string]string) (volume.Volume, error)
}

// Containers copies volumes that containers may be using. *executor.Executor
// implements it.
type Containers interface {
	SnapshotVolume(ctx context.Context, name string, snap volume.Snapshot) (volume.Snapshot, error)
	// CloneVolume and ExportVolume use the present data if snapshot is "".
	CloneVolume(ctx context.Context, name, snapshot string, to volume.Spec) (volume.Volume, error)
	ExportVolume(ctx context.Context, name, snapshot string, w io.Writer) error
}

// Cluster reaches the volumes of other nodes, and the leader.
type Cluster interface {
	volumeops.Locations
	Leader() bool
	LeaderID() string
	// ReportVolumes tells the leader about this node's volumes.
	ReportVolumes(ctx context.Context) error
}

// Handler serves volumes.
type Handler struct {
	Volumes    Backend
	Containers Containers
	Cluster    Cluster
	Catalog    *volumeops.Catalog
	Operator   *volumeops.Operator
	Events     *events.Log
	Log        *slog.Logger
}

// Routes registers the routes. This node's volumes are always available, so they work while the store is
// loading and without a quorum.
func (h *Handler) Routes(r httpx.Router) {
	local := r.WhileLoading()
	local.Get("/volumes", h.list)
	local.Post("/volumes/create", httpx.WithBody(h.create))
	local.Post("/volumes/prune", h.prune)
	local.Get("/volumes/{name:.*}", h.inspect)
	local.Put("/volumes/{name:.*}", h.update)
	local.Delete("/volumes/{name:.*}", h.remove)

	local.Get("/satl/v1/volumes", make(httpx.Turns, httpx.LargeRequests).Serve(serveList(h.Catalog.List))) // waits for other nodes
	local.Post("/satl/v1/volumes/{name}/rollback", httpx.WithBody(h.rollback))
	local.Post("/satl/v1/volumes/{name}/move", h.move)
	h.register(local, h.forward)
}

// NodeRoutes registers the routes for managers that forward requests to this node.
func (h *Handler) NodeRoutes(r httpx.Router) {
	r = r.WhileLoading()
	r.Get("/satl/v1/volumes", serveList(h.Catalog.Own))
	r.Post("/satl/v1/volumes/{name}/rollback", h.onLeader(httpx.WithBody(h.rollback)))
	r.Post("/satl/v1/volumes/{name}/move", h.onLeader(h.move))
	h.register(r, func(next httpx.HandlerFunc) httpx.HandlerFunc { return next })
}

// register registers the routes of one volume. wrap returns the handler to call for each of them: volumes can be on
// other nodes.
func (h *Handler) register(r httpx.Router, wrap func(httpx.HandlerFunc) httpx.HandlerFunc) {
	r.Get("/satl/v1/volumes/{name}", wrap(h.inspect))
	r.Delete("/satl/v1/volumes/{name}", wrap(h.remove))
	const volume = "/satl/v1/volumes/{name}/"
	r.Get(volume+"snapshots", wrap(h.snapshots))
	r.Post(volume+"snapshots", wrap(httpx.WithBody(h.snapshot)))
	r.Delete(volume+"snapshots/{snapshot}", wrap(h.removeSnapshot))
	r.Post(volume+"clone", wrap(httpx.WithBody(h.clone)))
	r.Get(volume+"export", wrap(h.export))
	r.Post(volume+"import", wrap(h.importArchive))
	r.Post(volume+"update", wrap(httpx.WithBody(h.updateSpec)))
}

// noClusterVolumes is the error for requests that only CSI volumes support.
const noClusterVolumes = "cluster volumes (CSI) are not supported"

// volumeSpec names what limits.ObjectSpec bounds in a volume.
const volumeSpec = "the labels and options of the volume"

func (h *Handler) create(w http.ResponseWriter, r *http.Request, in volumetypes.CreateOptions) error {
	if in.ClusterVolumeSpec != nil {
		return fault.NotSupported(noClusterVolumes)
	}
	if err := limits.ObjectSpec.Check(volumeSpec, limits.Size(&in)); err != nil {
		return err
	}
	// A client that disconnects does not interrupt the creation.
	v, created, err := h.Volumes.Create(context.WithoutCancel(r.Context()), volume.Spec{Name: in.Name, Driver: in.Driver, Labels: in.Labels, Options: in.DriverOpts}, "")
	if err == nil && !created {
		err = checkSameOptions(v, in.DriverOpts)
	}
	if err != nil {
		return err
	}
	return httpx.WriteJSON(w, http.StatusCreated, renderVolume(v))
}

func (h *Handler) inspect(w http.ResponseWriter, r *http.Request) error {
	v, err := h.Volumes.Get(httpx.PathVar(r, "name"))
	if err != nil {
		return h.Catalog.Elsewhere(httpx.PathVar(r, "name"), err)
	}
	out := renderVolume(v)
	if snapshots, err := h.snapshotsOf(r.Context(), v.Name); err == nil && len(snapshots) > 0 { // Check reports missing data
		out.Status = map[string]any{"Snapshots": len(snapshots), "LastSnapshot": snapshots[len(snapshots)-1].Created.UTC().Format(time.RFC3339)}
	}
	if err := cmp.Or(v.Problem, h.Volumes.Check(r.Context(), v.Name)); err != nil {
		if out.Status == nil {
			out.Status = make(map[string]any)
		}
		out.Status["Problem"] = err.Error()
	}
	return httpx.WriteJSON(w, http.StatusOK, out)
}

func (h *Handler) update(_ http.ResponseWriter, r *http.Request) error {
	if _, err := h.Volumes.Get(httpx.PathVar(r, "name")); err != nil {
		return err
	}
	return fault.NotSupported(noClusterVolumes)
}

func (h *Handler) list(w http.ResponseWriter, r *http.Request) error {
	args, err := httpx.ParseFilters(r, "dangling", "driver", "label", "name")
	if err != nil {
		return err
	}
	dangling, err := args.GetBoolOrDefault("dangling", false)
	if err != nil {
		return fault.Invalid("%v", err)
	}
	if err := h.Volumes.Missing(); err != nil {
		return err
	}
	out := volumetypes.ListResponse{Volumes: []*volumetypes.Volume{}}
	for _, v := range h.Volumes.List() {
		if args.Match("name", v.Name) && args.ExactMatch("driver", volume.Driver) && args.MatchKVList("label", v.Labels) &&
			(!args.Contains("dangling") || dangling == (len(v.Users) == 0)) {
			out.Volumes = append(out.Volumes, renderVolume(v))
		}
	}
	return httpx.WriteJSON(w, http.StatusOK, &out)
}

// remove deletes a volume. With force, a missing one is no error, as in Docker, and no leader needs to agree.
func (h *Handler) remove(w http.ResponseWriter, r *http.Request) error {
	name := httpx.PathVar(r, "name")
	v, err := h.Volumes.Get(name)
	if err != nil {
		if httpx.QueryBool(r, "force") && errdefs.IsNotFound(err) {
			return httpx.NoContent(w, nil)
		}
		return h.Catalog.Elsewhere(name, err)
	}
	err = h.Catalog.Remove(r.Context(), v)
	if errdefs.IsUnavailable(err) && httpx.QueryBool(r, "force") && r.Context().Err() == nil {
		err = h.Volumes.Remove(context.WithoutCancel(r.Context()), name)
	}
	return httpx.NoContent(w, err)
}

// prune deletes unused volumes: by default only anonymous ones.
func (h *Handler) prune(w http.ResponseWriter, r *http.Request) error {
	args, err := httpx.ParseFilters(r, "all", "label", "label!")
	if err != nil {
		return err
	}
	all, err := pruneAll(args)
	if err != nil {
		return err
	}
	report := h.Catalog.Prune(r.Context(), all || !httpx.SinceVersion(r, "1.42"), func(v volume.Volume) bool { return httpx.MatchesPrune(args, v.Labels) })
	h.Events.Publish(events.Volume(dockerevents.ActionPrune, "", map[string]string{"reclaimed": strconv.FormatUint(report.SpaceReclaimed, 10)}))
	return httpx.WriteJSON(w, http.StatusOK, &report)
}

// pruneAll returns the value of the filter all.
func pruneAll(args filters.Args) (bool, error) {
	values := args.Get("all")
	switch len(values) {
	case 0:
		return false, nil
	case 1:
		all, err := strconv.ParseBool(values[0])
		if err != nil {
			return false, fault.Invalid("invalid filter 'all': %v", err)
		}
		return all, nil
	}
	return false, fault.Invalid("invalid filter 'all=%s': only one value is expected", values)
}

func renderVolume(v volume.Volume) *volumetypes.Volume {
	return &volumetypes.Volume{
		Name: v.Name, Driver: volume.Driver, Scope: "local", Mountpoint: v.Path,
		CreatedAt: v.Created.UTC().Format(time.RFC3339), Labels: v.Labels, Options: v.Options,
	}
}

// Usage returns the volumes with their sizes for `system df`. Like Docker, it omits those
// whose data is elsewhere.
func (h *Handler) Usage(ctx context.Context) []*volumetypes.Volume {
	out := []*volumetypes.Volume{}
	for _, v := range h.Volumes.List() {
		if v.External() {
			continue
		}
		size, err := h.Volumes.Usage(ctx, v.Name)
		if err != nil {
			h.Log.Warn("cannot measure volume", "volume", v.Name, "err", err)
			size = -1
		}
		shown := renderVolume(v)
		shown.UsageData = &volumetypes.UsageData{Size: size, RefCount: int64(len(v.Users))}
		out = append(out, shown)
	}
	return out
}

// checkSameOptions returns an error if an existing volume has other options than those of a request to
// create it.
func checkSameOptions(v volume.Volume, requested map[string]string) error {
	changed, updatable := v.ChangedOptions(requested)
	if len(changed) == 0 {
		return nil
	}
	var differences, flags []string
	for _, name := range changed {
		difference := name + " is not set"
		if have, ok := v.Options[name]; ok {
			difference = fmt.Sprintf("%s is %s, not %s", name, have, requested[name])
		}
		differences = append(differences, difference)
		flags = append(flags, fmt.Sprintf("--opt %s=%s", name, requested[name]))
	}
	instead := "choose another name"
	if updatable {
		instead = fmt.Sprintf("to change it, run `satl volume update %s %s`", strings.Join(flags, " "), v.Name)
	}
	return fault.Conflict("create %s: the volume exists with other options (%s): %s", v.Name, strings.Join(differences, "; "), instead)
}
