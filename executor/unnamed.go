// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"fmt"
	"slices"
	"time"

	cerrdefs "github.com/containerd/errdefs"

	"satld/internal/model/replica"
	"satld/internal/util/loop"
)

// This file is the node's part in keeping the unnamed volumes of a replica: see package replica.

const (
	// changePoll is the least time between two looks at volumes that are still unchanged. After a slow look, the
	// pause is changeCost times as long as that was.
	changePoll = time.Second
	changeCost = 100
	// claimWait is how long a task's status waits until the leader knows its volumes.
	claimWait = time.Minute
)

// inheritVolumes replaces the anonymous volumes of a new container with those that its replica has kept.
func inheritVolumes(r *Record, kept replica.Volumes) {
	for i := range r.Mounts {
		if m := &r.Mounts[i]; m.Anonymous && kept[m.Destination] != "" {
			m.Name = kept[m.Destination]
			keep(*r, m)
		}
	}
}

// keptVolumes returns the volumes that a container has inherited or claimed, or nil.
func keptVolumes(r Record) replica.Volumes {
	if r.Replica == "" {
		return nil
	}
	kept := replica.Volumes{}
	for _, m := range r.Mounts {
		if m.Kept() {
			kept[m.Destination] = m.Name
		}
	}
	return kept
}

func keep(r Record, m *MountPoint) {
	m.Anonymous, m.Pristine = false, nil
	m.Claim = replica.Claim{Replica: r.Replica, TaskID: r.TaskID, Target: m.Destination}
}

// mayClaim reports whether a container has volumes that its replica keeps once they have changed.
func mayClaim(r Record) bool { return r.Replica != "" && hasAnonymous(r) }

func hasAnonymous(r Record) bool {
	return slices.ContainsFunc(r.Mounts, func(m MountPoint) bool { return m.Anonymous })
}

// notePristine records the state of such volumes before the first start. It is called before and after the runtime
// has created mount points in them, because a jail's are removed with it.
func (v *containerVolumes) notePristine(ctx context.Context, c *Container) error {
	rec := c.record()
	if !hasAnonymous(rec) || !rec.Started.IsZero() {
		return nil
	}
	// Any task of the service becomes its replica if a scale-down leaves only that one.
	t := c.assignment()
	mayBecomeReplica := t != nil && replica.In(t.ServiceAnnotations.Labels) != ""
	if rec.Replica == "" && !mayBecomeReplica {
		return nil
	}
	mounts := slices.Clone(rec.Mounts)
	for i := range mounts {
		if !mounts[i].Anonymous {
			continue
		}
		if err := mounts[i].NotePristine(ctx); err != nil {
			return err
		}
	}
	c.change(func(r *Record) { r.Mounts = mounts })
	return nil
}

// claimChanged keeps the anonymous volumes that a task has changed for its replica.
func (v *containerVolumes) claimChanged(ctx context.Context, c *Container) error {
	rec := c.record()
	if !mayClaim(rec) || rec.Started.IsZero() {
		return nil
	}
	firstStart := rec.Started
	if rec.Alone.Own.Count > 0 {
		firstStart = rec.Created
	}
	for i, m := range rec.Mounts {
		if !m.Anonymous || !m.Changed(ctx, firstStart) {
			continue
		}
		if err := ctx.Err(); err != nil {
			return err // the look was cut short
		}
		keep(rec, &m)
		_, err := v.store.UpdateLabels(ctx, m.Name, nil, replicaLabels(rec, m))
		if cerrdefs.IsNotFound(err) {
			continue // an interrupted removal has found it unchanged
		}
		if err != nil {
			return fmt.Errorf("keep the volume at %s: %w", m.Destination, err)
		}
		v.records.updateAsync(c, func(r *Record) {
			r.Mounts = slices.Clone(r.Mounts)
			r.Mounts[i] = m
		})
		v.log.with(rec).Info("unnamed volume has data", "volume", m.Name, "target", m.Destination)
	}
	return nil
}

// watching claims volumes while a step of a task runs. It returns the step's result once the leader knows them,
// because the next status may create a successor.
func (v *containerVolumes) watching(ctx context.Context, c *Container, step func() error) error {
	defer v.markMeanwhile(ctx, c)()
	if rec := c.record(); !mayClaim(rec) && !slices.ContainsFunc(rec.Mounts, MountPoint.Kept) {
		return step()
	}
	polling, cancel := context.WithCancel(ctx)
	polled := loop.Go(func() { v.pollChanges(polling, c) })
	result := step()
	cancel()
	<-polled
	for begun := time.Now(); ctx.Err() == nil; loop.Sleep(ctx, changePoll) {
		err := v.reportChanged(ctx, c)
		if err == nil {
			return result
		}
		if time.Since(begun) > claimWait {
			v.log.with(c.record()).Warn("cannot report unnamed volumes: a successor may run without them until that succeeds", "err", err)
			return result
		}
	}
	return ctx.Err()
}

func (v *containerVolumes) pollChanges(ctx context.Context, c *Container) {
	for ctx.Err() == nil && mayClaim(c.record()) {
		begun := time.Now()
		err := v.claimChanged(ctx, c)
		pause := max(changePoll, changeCost*time.Since(begun))
		if err != nil && ctx.Err() == nil {
			v.log.with(c.record()).Warn("cannot keep unnamed volume; will retry", "err", err)
			pause = claimWait
		}
		loop.Sleep(ctx, min(pause, claimWait))
	}
}

func (v *containerVolumes) reportChanged(ctx context.Context, c *Container) error {
	if err := v.claimChanged(ctx, c); err != nil {
		return err
	}
	if v.leader == nil || !slices.ContainsFunc(c.record().Mounts, MountPoint.Kept) {
		return nil
	}
	return v.leader.ReportVolumes(ctx)
}
