// SPDX-License-Identifier: BSD-2-Clause

package api

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net/http"
	"slices"
	"strings"

	"github.com/containerd/errdefs"

	"satld/api/satl"
	"satld/internal/limits"
	"satld/volume"
)

// volumeData has the snapshots, labels and imports of this node's volumes. *volume.Store implements it.
type volumeData interface {
	Snapshots(name string) ([]volume.Snapshot, error)
	RemoveSnapshot(ctx context.Context, name, snapshot string) error
	Import(ctx context.Context, spec volume.Spec, r io.Reader) (volume.Volume, error)
	UpdateLabels(ctx context.Context, name string, remove []string, add map[string]string) (volume.Volume, error)
	UpdateOptions(ctx context.Context, name string, change map[string]string) (volume.Volume, error)
}

// containerVolumes copies volumes that containers may be using. *executor.Executor
// implements it.
type containerVolumes interface {
	SnapshotVolume(ctx context.Context, name string, snap volume.Snapshot) (volume.Snapshot, error)
	// CloneVolume and ExportVolume use the present data if snapshot is "".
	CloneVolume(ctx context.Context, name, snapshot string, to volume.Spec) (volume.Volume, error)
	ExportVolume(ctx context.Context, name, snapshot string, w io.Writer) error
}

// localVolumes serves /satl/v1/volumes/{name} for the volumes of this node. If a client disconnects,
// its request ends, and leaves no snapshot or volume that is not complete.
type localVolumes struct {
	volumes    Volumes
	containers interface {
		containerLister
		containerVolumes
	}
	nodeName string
	log      *slog.Logger
}

func newLocalVolumes(cfg Config) *localVolumes {
	return &localVolumes{volumes: cfg.Volumes, containers: cfg.Containers, nodeName: cfg.NodeName, log: cfg.Logger}
}

// register registers the routes. wrap returns the handler to call for each of them: volumes can be on
// other nodes.
func (h *localVolumes) register(r routes, wrap func(handlerFunc) handlerFunc) {
	const volume = "/satl/v1/volumes/{name}/"
	r.get(volume+"snapshots", wrap(h.snapshots))
	r.post(volume+"snapshots", wrap(h.snapshot))
	r.del(volume+"snapshots/{snapshot}", wrap(h.removeSnapshot))
	r.post(volume+"clone", wrap(h.clone))
	r.get(volume+"export", wrap(h.export))
	r.post(volume+"import", wrap(h.importArchive))
	r.post(volume+"update", wrap(h.update))
}

// volumesAtATime limits the load of a list.
const volumesAtATime = 4

// list returns the volumes of this node, without its ID and name. When ctx ends, the volumes whose size
// is not known yet have none.
func (h *localVolumes) list(ctx context.Context) []satl.Volume {
	volumes := h.volumes.List()
	type result struct {
		volume  int
		problem error
		bytes   int64
	}
	results := make(chan result, len(volumes))
	// Measuring a volume can take long, and must not delay the checks of others.
	checks, sizes := make(chan struct{}, volumesAtATime), make(chan struct{}, volumesAtATime)
	out := make([]satl.Volume, len(volumes))
	for i, v := range volumes {
		out[i] = h.render(v)
		go func() {
			var problem error
			if v.Problem == nil {
				checks <- struct{}{}
				problem = h.volumes.Check(ctx, v.Name)
				<-checks
			}
			if problem != nil && ctx.Err() == nil {
				results <- result{i, problem, -1}
				return
			}
			sizes <- struct{}{}
			defer func() { <-sizes }()
			bytes, err := int64(-1), ctx.Err()
			if err == nil {
				bytes, err = h.volumes.Usage(ctx, v.Name)
			}
			if err != nil {
				bytes = -1
			}
			if err != nil && ctx.Err() == nil {
				h.log.Warn("cannot measure volume", "volume", v.Name, "err", err)
			}
			results <- result{i, nil, bytes}
		}()
	}
	for range volumes {
		select {
		case r := <-results:
			out[r.volume].Size = r.bytes
			if r.problem != nil {
				out[r.volume].Problem = r.problem.Error()
			}
		case <-ctx.Done():
			return out
		}
	}
	return out
}

// render returns a volume without its size.
func (h *localVolumes) render(v volume.Volume) satl.Volume {
	out := satl.Volume{
		Name: v.Name, Storage: v.Storage, Mountpoint: v.Path, Created: v.Created, Labels: v.Labels, Options: v.Options, Size: -1, Users: h.usersOf(v),
	}
	if v.Problem != nil {
		out.Problem = v.Problem.Error()
	}
	if v.ScheduleError != nil {
		out.Warnings = append(out.Warnings, "the last scheduled snapshot failed: "+v.ScheduleError.Error())
	}
	if snapshots, err := h.volumes.Snapshots(v.Name); err == nil && len(snapshots) > 0 { // it may have been removed
		out.Snapshots, out.Last = len(snapshots), &snapshots[len(snapshots)-1].Created
	}
	return out
}

// users returns the containers that have a volume, or nil if there is no such volume.
func (h *localVolumes) users(name string) []satl.VolumeUser {
	v, err := h.volumes.Get(name)
	if err != nil {
		return nil
	}
	return h.usersOf(v)
}

func (h *localVolumes) usersOf(v volume.Volume) []satl.VolumeUser {
	users := make([]satl.VolumeUser, 0, len(v.Users))
	for _, id := range v.Users {
		user := satl.VolumeUser{ID: id, Name: id}
		if c, err := h.containers.Get(id); err == nil { // it may have been removed
			user.Name, user.TaskID, user.Running = c.Name, c.TaskID, c.State.Live()
			if len(c.Aliases) > 0 {
				user.Name = c.Aliases[0]
			}
		}
		users = append(users, user)
	}
	return users
}

// nameUsers adds the names of the containers that have a volume to the error of its removal, which has
// only their IDs, as in Docker.
func (h *localVolumes) nameUsers(name string, err error) error {
	v, getErr := h.volumes.Get(name)
	if getErr != nil || v.Problem != nil { // the error has another reason
		return err
	}
	var names []string
	for _, u := range h.usersOf(v) {
		if u.Name != u.ID {
			names = append(names, u.Name)
		}
	}
	if len(names) == 0 {
		return err
	}
	slices.Sort(names)
	return errConflict("%v (%s)", err, strings.Join(slices.Compact(names), ", "))
}

func renderSnapshot(s volume.Snapshot) satl.VolumeSnapshot {
	return satl.VolumeSnapshot{Name: s.Name, Created: s.Created, Schedule: s.Schedule}
}

func (h *localVolumes) snapshots(w http.ResponseWriter, r *http.Request) error {
	list, err := h.volumes.Snapshots(pathVar(r, "name"))
	if err != nil {
		return err
	}
	out := make([]satl.VolumeSnapshot, 0, len(list))
	for _, s := range list {
		out = append(out, renderSnapshot(s))
	}
	return writeJSON(w, http.StatusOK, out)
}

func (h *localVolumes) snapshot(w http.ResponseWriter, r *http.Request) error {
	var in satl.SnapshotVolume
	if err := decodeJSON(w, r, &in); err != nil {
		return err
	}
	taken, err := h.containers.SnapshotVolume(r.Context(), pathVar(r, "name"), volume.Snapshot{Name: in.Name})
	if err != nil {
		return err
	}
	return writeJSON(w, http.StatusCreated, renderSnapshot(taken))
}

func (h *localVolumes) removeSnapshot(w http.ResponseWriter, r *http.Request) error {
	return noContent(w, h.volumes.RemoveSnapshot(r.Context(), pathVar(r, "name"), pathVar(r, "snapshot")))
}

func (h *localVolumes) clone(w http.ResponseWriter, r *http.Request) error {
	var in satl.CloneVolume
	if err := decodeJSON(w, r, &in); err != nil {
		return err
	}
	if in.Name == "" {
		return errInvalid("clone volume: a name for the new volume is required")
	}
	v, err := h.containers.CloneVolume(r.Context(), pathVar(r, "name"), in.Snapshot, volume.Spec{Name: in.Name})
	if err != nil {
		return err
	}
	return writeJSON(w, http.StatusCreated, h.render(v))
}

// export sends the data of a volume, or of the snapshot that the query names.
func (h *localVolumes) export(w http.ResponseWriter, r *http.Request) error {
	return sendArchive(w, r, h.log, func(out io.Writer) error {
		w.Header().Set("Content-Type", "application/x-tar")
		return h.containers.ExportVolume(r.Context(), pathVar(r, "name"), r.URL.Query().Get("snapshot"), out)
	})
}

// importArchive creates a volume with the files in the request's body, and the labels and options in
// its query.
func (h *localVolumes) importArchive(w http.ResponseWriter, r *http.Request) error {
	spec := volume.Spec{Name: pathVar(r, "name"), Labels: queryMap(r, "label"), Options: queryMap(r, "option")}
	if err := limits.ObjectSpec.Check(volumeSpec, limits.Size(&spec)); err != nil {
		return err
	}
	respondBeforeBody(w)
	v, err := h.volumes.Import(r.Context(), spec, r.Body)
	if errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, tar.ErrHeader) {
		return errInvalid("%v", err)
	}
	if errdefs.IsConflict(err) { // a manager may have chosen this node because it has the volume
		return errConflict("node %s: %v", h.nodeName, err)
	}
	if err != nil {
		return err
	}
	return writeJSON(w, http.StatusCreated, h.render(v))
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
	return errConflict("create %s: the volume exists with other options (%s): %s", v.Name, strings.Join(differences, "; "), instead)
}

// queryMap returns the parameters name=KEY=VALUE.
func queryMap(r *http.Request, name string) map[string]string {
	out := make(map[string]string)
	for _, pair := range r.URL.Query()[name] {
		key, value, _ := strings.Cut(pair, "=")
		out[key] = value
	}
	return out
}

func (h *localVolumes) update(w http.ResponseWriter, r *http.Request) error {
	var in satl.UpdateVolume
	if err := decodeJSON(w, r, &in); err != nil {
		return err
	}
	old, err := h.volumes.Get(pathVar(r, "name"))
	if err != nil {
		return err
	}
	size := limits.Size(&volume.Spec{Labels: old.Labels, Options: old.Options})
	next := volume.Spec{Labels: edited(old.Labels, in.RemoveLabels, in.AddLabels), Options: edited(old.Options, nil, in.Options)}
	if err := limits.ObjectSpec.CheckChange(volumeSpec, size, limits.Size(&next)); err != nil {
		return err
	}
	if len(in.Options) > 0 {
		if err := volume.CheckLabels(in.AddLabels, nil); err != nil { // before anything changes
			return err
		}
		if _, err := h.volumes.UpdateOptions(context.WithoutCancel(r.Context()), pathVar(r, "name"), in.Options); err != nil {
			return err
		}
	}
	v, err := h.volumes.UpdateLabels(r.Context(), pathVar(r, "name"), in.RemoveLabels, in.AddLabels)
	if err != nil {
		return err
	}
	return writeJSON(w, http.StatusOK, h.render(v))
}

// edited returns a copy of m without the keys in remove, and with the entries of add.
func edited(m map[string]string, remove []string, add map[string]string) map[string]string {
	out := make(map[string]string, len(m))
	maps.Copy(out, m)
	for _, key := range remove {
		delete(out, key)
	}
	maps.Copy(out, add)
	return out
}
