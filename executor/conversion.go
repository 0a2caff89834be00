// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"errors"
	"path"
	"slices"
	"strings"
	"time"

	cerrdefs "github.com/containerd/errdefs"

	"satld/executor/internal/mounts"
	"satld/executor/internal/record"
	"satld/internal/model/taskstate"
	"satld/internal/model/traits"
	"satld/volume"
)

// A task that starts another program on existing data may convert that data: see taskstate.Rollout.DataOf. This file
// takes a snapshot before, and tells the leader afterwards whether the task has changed anything.

const (
	// updateSnapshotPrefix begins the names of these snapshots.
	updateSnapshotPrefix = "satl-before-update-"
	// Both of these steps lengthen the gap of a stop-first update. If one takes longer, the task starts without it.
	updateSnapshotLimit = 10 * time.Second
	baselineLimit       = 2 * time.Second
	// compareLimit is how long the status of an ended task waits for a look at the same files.
	compareLimit = 30 * time.Second
)

// guardedMounts returns the mounts of the data that a task may convert.
func (c *Container) guardedMounts() (guarded []MountPoint) {
	rec, t := c.record(), c.assignment()
	if rec.DataOf == "" || t == nil {
		return nil
	}
	data := traits.OfTask(t).Data
	for _, m := range rec.Mounts {
		if slices.ContainsFunc(data, func(d traits.Data) bool { return d.Exclusive() && path.Clean(d.Mount.Target) == m.Destination }) {
			guarded = append(guarded, m)
		}
	}
	return guarded
}

// noteBaseline records the state of the guarded data before the first start. Without a baseline, the data counts as changed.
func (v *containerVolumes) noteBaseline(ctx context.Context, c *Container) {
	guarded := c.guardedMounts()
	if len(guarded) == 0 || !c.record().Started.IsZero() {
		return
	}
	v.snapshotBeforeUpdate(ctx, c, guarded)
	baseline, err := v.fingerprint(ctx, baselineLimit, guarded)
	if err != nil && ctx.Err() == nil {
		v.log.with(c.record()).Info("cannot record the state of the data, so a failed update will pause", "err", err)
	}
	c.change(func(r *Record) { r.Baseline = baseline })
}

// snapshotBeforeUpdate takes snapshots of the volumes for which that copies no files.
func (v *containerVolumes) snapshotBeforeUpdate(ctx context.Context, c *Container, guarded []MountPoint) {
	ctx, cancel := context.WithTimeout(ctx, updateSnapshotLimit)
	defer cancel()
	name := updateSnapshotPrefix + record.ShortID(c.record().DataOf)
	var snapshots []string
	own := true
	for _, vol := range v.withInstantSnapshots(guarded) {
		_, err := v.store.Snapshot(ctx, vol, volume.Snapshot{Name: name}, nil)
		if cerrdefs.IsConflict(err) { // an earlier task of the update has taken it
			own = false
		} else if err != nil {
			v.log.with(c.record()).Warn("task starts without a snapshot", "volume", vol, "err", err)
			continue
		}
		snapshots = append(snapshots, vol+"@"+name)
	}
	c.change(func(r *Record) { r.Snapshots, r.OwnSnapshots = snapshots, own })
}

func (v *containerVolumes) withInstantSnapshots(all []MountPoint) (names []string) {
	for _, m := range all {
		if vol, err := v.store.Get(m.Name); err == nil && vol.InstantSnapshots() { // a bind mount has no name
			names = append(names, m.Name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

var errNotMounted = errors.New("a volume is mounted only while its task runs")

func (v *containerVolumes) fingerprint(ctx context.Context, limit time.Duration, guarded []MountPoint) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	var sources []string
	for _, m := range guarded {
		if vol, err := v.store.Get(m.Name); err == nil && vol.External() {
			return "", errNotMounted
		}
		sources = append(sources, m.Source)
	}
	return mounts.Fingerprint(ctx, sources...)
}

// compareBaseline records whether a task that has ended, or will not start, has left the guarded data as it was.
// It fails only if ctx ends.
func (v *containerVolumes) compareBaseline(ctx context.Context, c *Container) error {
	rec, guarded := c.record(), c.guardedMounts()
	if len(guarded) == 0 || rec.State.Up() || rec.Untouched || c.proven() {
		return nil
	}
	untouched := rec.Started.IsZero()
	if !untouched && rec.Baseline != "" {
		state, err := v.fingerprint(ctx, compareLimit, guarded)
		untouched = err == nil && state == rec.Baseline // data that cannot be read counts as changed
	}
	if !untouched {
		return ctx.Err()
	}
	if rec.OwnSnapshots {
		v.dropSnapshots(ctx, c, updateSnapshotPrefix+record.ShortID(rec.DataOf))
	}
	v.records.updateAsync(c, func(r *Record) { r.Untouched = true })
	return ctx.Err()
}

// proven reports whether a container's task has served for the window of its rollout.
func (c *Container) proven() bool {
	t := c.assignment()
	return t != nil && !taskstate.Of(t).Rollout.ProvenAt.IsZero()
}

// dropSnapshots deletes the snapshots of the guarded volumes whose names have a prefix. They would keep growing.
func (v *containerVolumes) dropSnapshots(ctx context.Context, c *Container, prefix string) {
	for _, vol := range v.withInstantSnapshots(c.guardedMounts()) {
		all, err := v.store.Snapshots(vol)
		for _, snap := range all {
			if strings.HasPrefix(snap.Name, prefix) {
				err = errors.Join(err, v.store.RemoveSnapshot(ctx, vol, snap.Name))
			}
		}
		if err != nil && ctx.Err() == nil {
			v.log.with(c.record()).Warn("snapshot from before the update stays until the next one", "volume", vol, "err", err)
		}
	}
	if ctx.Err() == nil {
		v.records.updateAsync(c, func(r *Record) { r.Snapshots = nil })
	}
}
