// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"

	"satld/internal/host/fstree"
	"satld/internal/model/replica"
)

// An unnamed volume that no task has changed has only the files of an image. This file replaces these with the files of
// the next task's image, so that an update of code below a VOLUME takes effect.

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
		if !m.Anonymous && len(m.Pristine) == 0 {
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
		m.Pristine = strings.Fields(vol.Labels[replica.LabelPristine])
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
