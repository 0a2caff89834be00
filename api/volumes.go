// SPDX-License-Identifier: BSD-2-Clause

package api

import (
	"cmp"
	"context"
	"log/slog"
	"net/http"
	"strconv"
	"time"

	"github.com/containerd/errdefs"
	dockerevents "github.com/docker/docker/api/types/events"
	"github.com/docker/docker/api/types/filters"
	volumetypes "github.com/docker/docker/api/types/volume"

	"satld/cluster/volumeops"
	"satld/internal/events"
	"satld/internal/limits"
	"satld/volume"
)

// Volumes has the volumes of this node. Errors have the types of containerd/errdefs.
type Volumes interface {
	volumeops.Store
	volumeData
	Create(ctx context.Context, spec volume.Spec, user string) (v volume.Volume, created bool, err error)
	List() []volume.Volume
	// Missing returns why the node has none of its volumes, and what to do, or nil.
	Missing() error
	Remove(ctx context.Context, name string) error
	// Usage returns the bytes of a volume's data on this node.
	Usage(ctx context.Context, name string) (int64, error)
	// Check returns an error if the data of a volume is missing.
	Check(ctx context.Context, name string) error
}

// volumeHandler serves /volumes.
type volumeHandler struct {
	volumes Volumes
	router  *volumeRouter
	events  *events.Log
	log     *slog.Logger
}

// Volumes are local to this node, so their routes work while the store is loading and without
// a quorum.
func (h *volumeHandler) routes(r routes) {
	local := r.whileLoading()
	local.get("/volumes", h.list)
	local.post("/volumes/create", h.create)
	local.post("/volumes/prune", h.prune)
	local.get("/volumes/{name:.*}", h.inspect)
	local.put("/volumes/{name:.*}", h.update)
	local.del("/volumes/{name:.*}", h.remove)
	h.register(local, h.router.forward)
}

// register registers the routes that find the volume on any node, see localVolumes.register.
func (h *volumeHandler) register(r routes, wrap func(handlerFunc) handlerFunc) {
	r.get("/satl/v1/volumes/{name}", wrap(h.inspect))
	r.del("/satl/v1/volumes/{name}", wrap(h.remove))
}

// noClusterVolumes is the error for requests that only CSI volumes support.
const noClusterVolumes = "cluster volumes (CSI) are not supported"

// volumeSpec names what limits.ObjectSpec bounds in a volume.
const volumeSpec = "the labels and options of the volume"

func (h *volumeHandler) create(w http.ResponseWriter, r *http.Request) error {
	var in volumetypes.CreateOptions
	if err := decodeJSON(w, r, &in); err != nil {
		return err
	}
	if in.ClusterVolumeSpec != nil {
		return errNotSupported(noClusterVolumes)
	}
	if err := limits.ObjectSpec.Check(volumeSpec, limits.Size(&in)); err != nil {
		return err
	}
	// A client that disconnects does not interrupt the creation.
	v, created, err := h.volumes.Create(context.WithoutCancel(r.Context()), volume.Spec{Name: in.Name, Driver: in.Driver, Labels: in.Labels, Options: in.DriverOpts}, "")
	if err == nil && !created {
		err = checkSameOptions(v, in.DriverOpts)
	}
	if err != nil {
		return err
	}
	return writeJSON(w, http.StatusCreated, renderVolume(v))
}

func (h *volumeHandler) inspect(w http.ResponseWriter, r *http.Request) error {
	v, err := h.volumes.Get(pathVar(r, "name"))
	if err != nil {
		return h.router.elsewhere(pathVar(r, "name"), err)
	}
	out := renderVolume(v)
	if snapshots, err := h.volumes.Snapshots(v.Name); err == nil && len(snapshots) > 0 { // it may have been removed
		out.Status = map[string]any{"Snapshots": len(snapshots), "LastSnapshot": snapshots[len(snapshots)-1].Created.UTC().Format(time.RFC3339)}
	}
	if err := cmp.Or(v.Problem, h.volumes.Check(r.Context(), v.Name)); err != nil {
		if out.Status == nil {
			out.Status = make(map[string]any)
		}
		out.Status["Problem"] = err.Error()
	}
	return writeJSON(w, http.StatusOK, out)
}

func (h *volumeHandler) update(_ http.ResponseWriter, r *http.Request) error {
	if _, err := h.volumes.Get(pathVar(r, "name")); err != nil {
		return err
	}
	return errNotSupported(noClusterVolumes)
}

func (h *volumeHandler) list(w http.ResponseWriter, r *http.Request) error {
	args, err := parseFilters(r, "dangling", "driver", "label", "name")
	if err != nil {
		return err
	}
	dangling, err := args.GetBoolOrDefault("dangling", false)
	if err != nil {
		return errInvalid("%v", err)
	}
	if err := h.volumes.Missing(); err != nil {
		return err
	}
	out := volumetypes.ListResponse{Volumes: []*volumetypes.Volume{}}
	for _, v := range h.volumes.List() {
		if args.Match("name", v.Name) && args.ExactMatch("driver", volume.Driver) && args.MatchKVList("label", v.Labels) &&
			(!args.Contains("dangling") || dangling == (len(v.Users) == 0)) {
			out.Volumes = append(out.Volumes, renderVolume(v))
		}
	}
	return writeJSON(w, http.StatusOK, &out)
}

// remove deletes a volume. As in Docker, force only means that a missing one is no error.
func (h *volumeHandler) remove(w http.ResponseWriter, r *http.Request) error {
	name := pathVar(r, "name")
	v, err := h.volumes.Get(name)
	if err != nil {
		if queryBool(r, "force") && errdefs.IsNotFound(err) {
			return noContent(w, nil)
		}
		return h.router.elsewhere(name, err)
	}
	if err = h.checkNeeded(r.Context(), v); err == nil {
		err = h.volumes.Remove(context.WithoutCancel(r.Context()), name)
	}
	if errdefs.IsConflict(err) {
		err = h.router.local.nameUsers(name, err)
	}
	return noContent(w, err)
}

// checkNeeded returns an error if a task needs a volume, even if no container has it now.
func (h *volumeHandler) checkNeeded(ctx context.Context, v volume.Volume) error {
	if len(v.Users) > 0 { // which Remove reports
		return nil
	}
	if v.Anonymous() || !volume.HoldsTasks(v.Labels, v.Options) || cmp.Or(v.Problem, h.volumes.Check(ctx, v.Name)) != nil {
		return nil // tasks lose nothing with it
	}
	needed, err := h.router.cluster.NeededVolumes(ctx)
	if err == nil && needed[v.Name] != "" {
		err = errConflict("remove %s: volume is needed by task %s, which waits or is about to start: remove or scale down its service first", v.Name, needed[v.Name])
	}
	return err
}

// prune deletes unused volumes: by default only anonymous ones. Those whose data
// is elsewhere stay, because that would free no space.
func (h *volumeHandler) prune(w http.ResponseWriter, r *http.Request) error {
	args, err := parseFilters(r, "all", "label", "label!")
	if err != nil {
		return err
	}
	all, err := pruneAll(args)
	if err != nil {
		return err
	}
	all = all || !sinceVersion(r, "1.42")
	var needed map[string]string
	if all {
		if needed, err = h.router.cluster.NeededVolumes(r.Context()); err != nil {
			return err
		}
	}
	report := volumetypes.PruneReport{VolumesDeleted: []string{}}
	ctx := context.WithoutCancel(r.Context())
	for _, v := range h.volumes.List() {
		if len(v.Users) > 0 || v.External() || !all && !v.Anonymous() || !matchesPrune(args, v.Labels) || needed[v.Name] != "" {
			continue
		}
		if r.Context().Err() != nil {
			break
		}
		size, sizeErr := h.volumes.Usage(ctx, v.Name)
		if err := h.volumes.Remove(ctx, v.Name); err != nil {
			h.log.Warn("cannot prune volume", "volume", v.Name, "err", err)
			continue
		}
		if sizeErr == nil {
			report.SpaceReclaimed += uint64(size)
		}
		report.VolumesDeleted = append(report.VolumesDeleted, v.Name)
	}
	h.events.Publish(events.Volume(dockerevents.ActionPrune, "", map[string]string{"reclaimed": strconv.FormatUint(report.SpaceReclaimed, 10)}))
	return writeJSON(w, http.StatusOK, &report)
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
			return false, errInvalid("invalid filter 'all': %v", err)
		}
		return all, nil
	}
	return false, errInvalid("invalid filter 'all=%s': only one value is expected", values)
}

func renderVolume(v volume.Volume) *volumetypes.Volume {
	return &volumetypes.Volume{
		Name: v.Name, Driver: volume.Driver, Scope: "local", Mountpoint: v.Path,
		CreatedAt: v.Created.UTC().Format(time.RFC3339), Labels: v.Labels, Options: v.Options,
	}
}

// volumeUsage returns the volumes with their sizes for `system df`. Like Docker, it omits those
// whose data is elsewhere.
func volumeUsage(ctx context.Context, volumes Volumes, log *slog.Logger) []*volumetypes.Volume {
	out := []*volumetypes.Volume{}
	for _, v := range volumes.List() {
		if v.External() {
			continue
		}
		size, err := volumes.Usage(ctx, v.Name)
		if err != nil {
			log.Warn("cannot measure volume", "volume", v.Name, "err", err)
			size = -1
		}
		shown := renderVolume(v)
		shown.UsageData = &volumetypes.UsageData{Size: size, RefCount: int64(len(v.Users))}
		out = append(out, shown)
	}
	return out
}
