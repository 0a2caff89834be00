// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/moby/swarmkit/v2/api"

	"satld/internal/host/fstree"
	"satld/internal/model/replica"
	"satld/volume"
)

// An unnamed volume that no task has changed has only the files of an image. This file replaces these with the files of
// the next task's image, so that an update of code below a VOLUME takes effect. If no next task is on the node, it removes the
// volume, so that the replica can move.

// notePristine records the state of a replica's unchanged volumes before the first start. It is called before and
// after the runtime has created mount points in them, because a jail's are removed with it.
func (v *containerVolumes) notePristine(ctx context.Context, c *Container) error {
	rec := c.record()
	// A leader of release 0.7.0 gives a further replica no ID, so it may get one later.
	t := c.assignment()
	mayBecomeReplica := t != nil && replica.In(t.ServiceAnnotations.Labels) != ""
	if !rec.Started.IsZero() || rec.Replica == "" && !mayBecomeReplica {
		return nil
	}
	mounts := slices.Clone(rec.Mounts)
	for i, m := range mounts {
		if !isKeepable(rec, m) && len(m.Pristine) == 0 {
			continue
		}
		if err := mounts[i].NotePristine(ctx); err != nil {
			return err
		}
	}
	c.change(func(r *Record) { r.Mounts = mounts })
	return nil
}

// renewPristine fills the kept volumes that no task has changed again, before the first start of a task. root is the
// container's mounted root.
func (v *containerVolumes) renewPristine(ctx context.Context, c *Container, root string) error {
	rec := c.record()
	if !rec.Started.IsZero() {
		return nil
	}
	for i, m := range rec.Mounts {
		if !m.Kept() {
			continue
		}
		states, err := v.renew(ctx, m, &imageRoot{images: v.images, container: rec, path: root})
		if err != nil {
			return fmt.Errorf("renew the image's files in the volume at %s: %w", m.Destination, err)
		}
		c.change(func(r *Record) {
			r.Mounts = slices.Clone(r.Mounts)
			r.Mounts[i].Pristine = states
		})
	}
	return nil
}

// renew returns the pristine states that a kept volume has afterwards, or none if it has data.
func (v *containerVolumes) renew(ctx context.Context, m MountPoint, image *imageRoot) (states []string, _ error) {
	isOwn := len(m.Pristine) > 0 // this container has filled it
	if !isOwn {
		vol, err := v.store.Get(m.Name)
		if err != nil {
			return nil, err
		}
		m = withPristineOf(vol, m)
	}
	if len(m.Pristine) == 0 {
		return nil, nil
	}
	if !m.IsPristine(ctx) {
		if err := ctx.Err(); err != nil {
			return nil, err // the look was cut short
		}
		_, err := v.store.UpdateLabels(ctx, m.Name, []string{replica.LabelPristine}, nil)
		return nil, err
	}
	if isOwn {
		return m.Pristine, nil
	}
	ctx = context.WithoutCancel(ctx) // a part of the files would look like data
	if err := emptyDir(m.Source); err != nil {
		return nil, err
	}
	if err := v.fill(ctx, image.container.ID, m, image); err != nil {
		return nil, err
	}
	m.Pristine = nil
	err := m.NotePristine(ctx)
	return m.Pristine, err
}

// dropPristine removes the unchanged volumes of a task that has been stopped, unless another container needs them. The
// replica's next task creates them again, on any node.
func (r *remover) dropPristine(ctx context.Context, c *Container) {
	rec := c.record()
	for _, m := range rec.Mounts {
		if !m.Kept() {
			continue
		}
		// A conflict means that a successor, an export or a move has just begun to use it.
		if err := r.dropIfPristine(ctx, m); err != nil && !cerrdefs.IsConflict(err) && !cerrdefs.IsNotFound(err) {
			r.log.with(rec).Warn("cannot remove unchanged volume: it keeps its replica on this node", "volume", m.Name, "err", err)
		}
	}
}

func (r *remover) dropIfPristine(ctx context.Context, m MountPoint) error {
	store := r.volumes.store
	vol, err := store.Get(m.Name)
	if err != nil {
		return err
	}
	m = withPristineOf(vol, m)
	users, allEnded := r.registry.endedTasks(vol.Users)
	if !allEnded || len(m.Pristine) == 0 || !m.IsPristine(ctx) {
		return nil
	}
	if snapshots, err := store.Snapshots(m.Name); len(snapshots) > 0 || err != nil {
		return err // they may have files that were deleted since
	}
	for _, user := range users { // their containers stay for their output
		run := user.runtimeID()
		err := r.ifStopped(ctx, user, run, func() error {
			if err := r.runtime.Delete(ctx, run); err != nil {
				return err
			}
			return r.volumes.unmount(ctx, user.record())
		})
		if err != nil {
			return err
		}
		store.Release(m.Name, user.id)
	}
	return store.Remove(ctx, m.Name)
}

// withPristineOf adds the pristine states that earlier tasks have recorded on a volume to its mount.
func withPristineOf(vol volume.Volume, m MountPoint) MountPoint {
	m.Pristine = slices.Concat(m.Pristine, strings.Fields(vol.Labels[replica.LabelPristine]))
	return m
}

// endedTasks returns the containers with some IDs, if they all belong to tasks that never run again.
func (reg *registry) endedTasks(ids []string) (containers []*Container, all bool) {
	for _, id := range ids {
		c, ok := reg.byID(id)
		if !ok {
			return nil, false
		}
		rec, t := c.record(), c.assignment()
		ended := rec.Discarded || t != nil && t.DesiredState > api.TaskStateCompleted
		if !ended || rec.State.Live() || rec.Held || c.starting.Load() {
			return nil, false
		}
		containers = append(containers, c)
	}
	return containers, true
}

func emptyDir(dir string) error {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return err
	}
	var names []string
	for _, e := range entries {
		names = append(names, e.Name())
	}
	return fstree.RemoveIn(dir, names...)
}
