// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"time"

	cerrdefs "github.com/containerd/errdefs"
	dockerevents "github.com/docker/docker/api/types/events"
	"github.com/docker/docker/api/types/mount"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/sys/symlink"

	"satld/internal/host/zfs"
	"satld/internal/model/diskspace"
	"satld/internal/model/events"
	"satld/internal/model/facts"
	"satld/internal/model/volumeapi"
	"satld/internal/util/fault"
	"satld/internal/util/loop"
	"satld/volume"
)

// Volumes has the node's volumes. *volume.Store implements it.
type Volumes interface {
	Create(ctx context.Context, spec volume.Spec, user string) (v volume.Volume, created bool, err error)
	Get(name string) (volume.Volume, error)
	List() []volume.Volume
	Disks() []diskspace.Disk
	Measure(ctx context.Context, name string) diskspace.Disk
	UpdateLabels(ctx context.Context, name string, remove []string, add map[string]string) (volume.Volume, error)
	Remove(ctx context.Context, name string) error
	Snapshot(ctx context.Context, name string, snap volume.Snapshot, freeze volume.Freeze) (volume.Snapshot, error)
	Snapshots(name string) ([]volume.Snapshot, error)
	RemoveSnapshot(ctx context.Context, name, snapshot string) error
	Clone(ctx context.Context, name, snapshot string, to volume.Spec, freeze volume.Freeze) (volume.Volume, error)
	Export(ctx context.Context, name, snapshot string, w io.Writer, freeze volume.Freeze) error
	// Hold keeps a volume for a container until Release. mounted means that an earlier daemon
	// has mounted it.
	Hold(name, user string, mounted bool) error
	Release(name, user string)
	Mount(ctx context.Context, name, user string) (path string, err error)
	Unmount(ctx context.Context, name, user string) (was bool, err error)
	Subpath(name, subpath string) (path string, release func() error, err error)
	Fill(ctx context.Context, name, subpath string, from func() (string, error)) error
}

// containerVolumes gives containers their volumes.
type containerVolumes struct {
	store   Volumes
	images  Images
	records *recordStore
	leader  Leader
	events  eventLog
	log     logger
}

// mountsOfAll returns a mount of every volume, for a container that may have any of them.
func (v *containerVolumes) mountsOfAll() (mounts []MountPoint) {
	for _, vol := range v.store.List() {
		var m MountPoint
		m.Type, m.Name = mount.TypeVolume, vol.Name
		mounts = append(mounts, m)
	}
	return mounts
}

// markExternal marks the mounts of a new container whose volumes its task must not create. expanded is the task's
// container spec with its templates expanded.
func markExternal(r *Record, t *api.Task, expanded *api.ContainerSpec) {
	external := make(map[string]bool)
	for i, m := range t.Spec.GetContainer().Mounts {
		if facts.IsExternal(t, m) {
			external[expanded.Mounts[i].Source] = true
		}
	}
	for i, m := range r.Mounts {
		r.Mounts[i].External = external[m.Name]
	}
}

// provide creates the volumes that a new container needs, and fills empty ones from its image.
// root is the container's mounted root, or "" if it is not mounted. A start repeats the call,
// because a killed daemon may not have finished it. If provide fails, it removes the volumes
// that it has created.
func (v *containerVolumes) provide(ctx context.Context, c *Container, root string) error {
	rec := c.record()
	image := &imageRoot{images: v.images, container: rec, path: root}
	mounts, created, err := v.createVolumes(ctx, rec, image)
	ctx = context.WithoutCancel(ctx)
	if err == nil && rec.TaskID == "" { // a task is about to start
		err = image.unmount(ctx)
	}
	if err == nil && mounts != nil {
		err = v.records.update(c, func(r *Record) { r.Mounts = mounts })
	}
	if err != nil {
		c.change(func(r *Record) { r.Mounts = rec.Mounts })
		return errors.Join(err, v.undo(ctx, rec.ID, created), image.discard(ctx))
	}
	ofService := rec.TaskID != "" || rec.OneOff
	if ofService && len(created) > 0 {
		if err := v.reportNewData(ctx); err != nil {
			v.log.Warn("cannot report new volumes: if the task fails soon, its successor may run without them", "task_id", rec.TaskID, "err", err)
		}
	}
	return nil
}

// reportNewData tells the leader where a task is about to write. It outlasts a reconnection, because a task that
// is removed before the next report leaves no trace of its data.
func (v *containerVolumes) reportNewData(ctx context.Context) (err error) {
	const patience = 5 * time.Second
	begun := time.Now()
	for range loop.Attempts(ctx, firstReportPause, longestReportPause) {
		if err = v.leader.ReportVolumes(ctx); err == nil || time.Since(begun) >= patience {
			break
		}
	}
	return err
}

// createVolumes returns the mounts of a container with the volumes that it has created or
// filled, or nil if all were ready. created names the new volumes, even after an error.
func (v *containerVolumes) createVolumes(ctx context.Context, rec Record, image *imageRoot) (mounts []MountPoint, created []string, err error) {
	for i, m := range rec.Mounts {
		if m.Type != mount.TypeVolume {
			continue
		}
		if !m.Unfilled {
			if err := v.store.Hold(m.Name, rec.ID, false); err != nil {
				return nil, created, err
			}
			continue
		}
		vol, isNew, err := v.store.Create(ctx, m.VolumeSpec(), rec.ID)
		if m.External && cerrdefs.IsNotFound(err) {
			return nil, created, fault.Conflict("external volume %s is not on this node: %s", m.Name, volumeapi.AdviceIfExternal)
		}
		if err != nil {
			return nil, created, err
		}
		if isNew {
			created = append(created, m.Name)
		} else if settings := volume.Settings(m.VolumeSpec().Labels); rec.TaskID != "" && len(settings) > 0 {
			// An update of the service may have changed them.
			if _, err := v.store.UpdateLabels(ctx, m.Name, nil, settings); err != nil {
				return nil, created, err
			}
		}
		if err := v.fill(ctx, rec.ID, m, image); err != nil {
			return nil, created, err
		}
		if mounts == nil {
			mounts = slices.Clone(rec.Mounts)
		}
		mounts[i].Source, mounts[i].Unfilled = vol.Path, false
		if isNew && m.Kept() { // see dropPristine
			if err := mounts[i].NotePristine(ctx); err != nil {
				return nil, created, err
			}
		}
	}
	return mounts, created, nil
}

// undo removes new volumes of a container that cannot be created or started.
func (v *containerVolumes) undo(ctx context.Context, id string, created []string) (err error) {
	for _, name := range created {
		v.store.Release(name, id)
		// Another container may have taken it in the meantime.
		if rmErr := v.store.Remove(ctx, name); rmErr != nil && !cerrdefs.IsConflict(rmErr) {
			err = errors.Join(err, rmErr)
		}
	}
	return err
}

// forget releases the volumes of a container that has none mounted.
func (v *containerVolumes) forget(rec Record) {
	for _, m := range rec.Volumes() {
		v.store.Release(m.Name, rec.ID)
	}
}

// imageRoot is the root of a container that does not run yet, which has the files of its image.
// It is mounted when it is needed.
type imageRoot struct {
	images    Images
	container Record
	path      string // "" while it is not mounted
	mounted   bool   // by mount
}

func (r *imageRoot) mount(ctx context.Context) (path string, err error) {
	if r.path == "" {
		r.path, err = r.images.Mount(ctx, r.container.ImageID, r.container.ID)
		r.mounted = err == nil
	}
	return r.path, err
}

func (r *imageRoot) unmount(ctx context.Context) error {
	if !r.mounted {
		return nil
	}
	return r.images.Unmount(ctx, r.container.ID)
}

// discard also deletes the root, if mount has created it.
func (r *imageRoot) discard(ctx context.Context) error {
	if !r.mounted {
		return nil
	}
	return r.images.Release(ctx, r.container.ID)
}

// fill copies what the image has at the target of a mount to the volume, if that is empty.
func (v *containerVolumes) fill(ctx context.Context, id string, m MountPoint, image *imageRoot) (err error) {
	subpath := ""
	if o := m.Spec.VolumeOptions; o != nil {
		if o.NoCopy {
			return nil
		}
		subpath = o.Subpath
	}
	if _, err := v.store.Mount(ctx, m.Name, id); err != nil {
		return err
	}
	defer func() {
		_, unmountErr := v.store.Unmount(context.WithoutCancel(ctx), m.Name, id)
		err = errors.Join(err, unmountErr)
	}()
	return v.store.Fill(ctx, m.Name, subpath, func() (string, error) {
		root, err := image.mount(ctx)
		if err != nil {
			return "", err
		}
		path, err := symlink.FollowSymlinkInScope(filepath.Join(root, m.Destination), root)
		if err != nil {
			return "", err
		}
		st, err := os.Stat(path)
		switch {
		case errors.Is(err, os.ErrNotExist):
			return "", nil
		case err == nil && !st.IsDir():
			return "", fault.Invalid("cannot mount volume over existing file, file exists %s", m.Destination)
		}
		return path, err
	})
}

// mount mounts the volumes of a container that is about to start, and creates the host's
// directories that `run -v` names. It returns the record with the paths to mount. The caller
// calls created when the runtime has created the container, or failed to.
func (v *containerVolumes) mount(ctx context.Context, rec Record) (_ Record, created func(), err error) {
	if rec.Mounts, err = v.availableMounts(rec); err != nil {
		return rec, nil, err
	}
	var releases []func() error
	created = func() {
		for _, release := range releases {
			if err := release(); err != nil {
				v.log.with(rec).Warn("cannot release subpath of a volume", "err", err)
			}
		}
	}
	for i := range rec.Mounts {
		m := &rec.Mounts[i]
		switch {
		case m.CreateSource && rec.TaskID == "": // for tasks, see provideSources
			if err := createSource(m.Source); err != nil {
				created()
				return rec, nil, err
			}
		case m.Type == mount.TypeVolume:
			release, err := v.mountVolume(ctx, rec.ID, m)
			if err != nil {
				created()
				return rec, nil, err
			}
			releases = append(releases, release)
		}
	}
	return rec, created, nil
}

// mountVolume mounts one volume, and sets the mount's source.
func (v *containerVolumes) mountVolume(ctx context.Context, id string, m *MountPoint) (release func() error, err error) {
	release = func() error { return nil }
	if m.Source, err = v.store.Mount(ctx, m.Name, id); err != nil {
		return nil, err
	}
	if o := m.Spec.VolumeOptions; o != nil && o.Subpath != "" {
		if m.Source, release, err = v.store.Subpath(m.Name, o.Subpath); err != nil {
			return nil, err
		}
	}
	v.publish(dockerevents.ActionMount, m.Name, map[string]string{
		"driver": volume.Driver, "container": id, "destination": m.Destination,
		"read/write": strconv.FormatBool(m.RW), "propagation": string(m.Propagation),
	})
	return release, nil
}

// createSource creates a missing directory of the host. A file or socket is left as it is.
func createSource(path string) error {
	if _, err := os.Stat(path); err == nil {
		return nil
	}
	if err := os.MkdirAll(path, 0o755); err != nil {
		return fmt.Errorf("error while creating mount source path '%s': %w", path, err)
	}
	return nil
}

// unmount unmounts the volumes of a container that has ended.
func (v *containerVolumes) unmount(ctx context.Context, rec Record) (err error) {
	for _, m := range rec.Volumes() {
		was, unmountErr := v.store.Unmount(ctx, m.Name, rec.ID)
		if was {
			v.publish(dockerevents.ActionUnmount, m.Name, map[string]string{"driver": volume.Driver, "container": rec.ID})
		}
		err = errors.Join(err, unmountErr)
	}
	return err
}

// release releases the volumes of a removed container.
func (v *containerVolumes) release(ctx context.Context, rec Record) error {
	if err := v.unmount(ctx, rec); err != nil {
		return err
	}
	v.forget(rec)
	return nil
}

// removeAnonymous removes the anonymous volumes of a removed container if that was requested, with `run --rm`, and
// for tasks. It fails only for those that a backup tool holds.
func (v *containerVolumes) removeAnonymous(ctx context.Context, rec Record) (held error) {
	for _, m := range rec.Volumes() {
		if !m.Anonymous || !rec.RemoveVolumes && !rec.HostConfig.AutoRemove && rec.TaskID == "" {
			continue
		}
		err := v.store.Remove(ctx, m.Name)
		if zfs.IsHeld(err) {
			held = err
		} else if err != nil && !cerrdefs.IsConflict(err) && !cerrdefs.IsNotFound(err) { // other containers may use it
			v.log.with(rec).Warn("cannot remove anonymous volume", "volume", m.Name, "err", err)
		}
	}
	return held
}

// adopt keeps the volumes of a container that an earlier daemon created. If the container has ended,
// its volumes may have moved to another node; only a start needs them.
func (v *containerVolumes) adopt(rec Record) {
	for _, m := range rec.Volumes() {
		if err := v.store.Hold(m.Name, rec.ID, rec.State.Live()); err != nil && rec.State.Live() {
			v.log.with(rec).Error("volume of the container is not available", "volume", m.Name, "err", err)
		}
	}
}

func (v *containerVolumes) publish(action dockerevents.Action, name string, attributes map[string]string) {
	v.events.Publish(events.Volume(action, name, attributes))
}
