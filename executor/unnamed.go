// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"fmt"
	"slices"
	"time"

	cerrdefs "github.com/containerd/errdefs"

	"satld/internal/model/replica"
	"satld/internal/model/traits"
	"satld/internal/model/volumeapi"
	"satld/internal/util/loop"
)

// This file is the node's part in keeping the unnamed volumes of a replica: see package replica.

const (
	// claimRetry is the first pause after a claim or its report has failed.
	claimRetry = time.Second
	// claimWait is how long a task's status waits until the leader knows its volumes.
	claimWait = time.Minute
)

// declareKept adds the volumes that earlier images have asked for to those of a new container. An image that drops its
// VOLUME, or moves it, still looks for the data, and the user has not given that up.
func (v *containerVolumes) declareKept(r *Record, kept replica.Volumes) error {
	for target, name := range kept {
		vol, err := v.store.Get(name)
		if err != nil && !cerrdefs.IsNotFound(err) { // see dropPristine
			return err
		}
		if vol.Labels[replica.LabelOfImage] != "true" {
			continue
		}
		if r.Config.Volumes == nil {
			r.Config.Volumes = map[string]struct{}{}
		}
		r.Config.Volumes[target] = struct{}{}
	}
	return nil
}

// inheritVolumes replaces the anonymous volumes of a new container with those that its replica has kept.
func inheritVolumes(r *Record, kept replica.Volumes) {
	for i := range r.Mounts {
		if m := &r.Mounts[i]; isKeepable(*r, *m) && kept[m.Destination] != "" {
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
	m.Anonymous = false
	m.Claim = replica.Claim{Replica: r.Replica, TaskID: r.TaskID, Target: m.Destination}
}

// mayClaim reports whether a container has volumes that its replica does not keep yet.
func mayClaim(r Record) bool {
	return r.Replica != "" && slices.ContainsFunc(r.Mounts, func(m MountPoint) bool { return isKeepable(r, m) })
}

// isKeepable reports whether a mount is an anonymous volume whose own files count as data.
func isKeepable(r Record, m MountPoint) bool {
	return m.Anonymous && volumeapi.HasOwnFiles(m.VolumeSpec().Options) && r.Replica.Keeps(m.Destination)
}

// claimsUnwritten reports whether a container's volumes are data before it has written to them, because a server may
// have the data in memory. A migration has nothing in memory once it has ended, and often runs a database's image.
func (c *Container) claimsUnwritten() bool {
	t := c.assignment()
	return t != nil && mayClaim(c.record()) && !traits.TaskLifetime(t).IsJob()
}

// claimAll keeps the anonymous volumes of a task for its replica.
func (v *containerVolumes) claimAll(ctx context.Context, c *Container) error {
	return v.claim(ctx, c, func(MountPoint) bool { return true })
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
	return v.claim(ctx, c, func(m MountPoint) bool { return m.Changed(ctx, firstStart) })
}

func (v *containerVolumes) claim(ctx context.Context, c *Container, hasData func(MountPoint) bool) error {
	rec := c.record()
	for i, m := range rec.Mounts {
		if !isKeepable(rec, m) || !hasData(m) {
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
		v.log.with(rec).Info("replica keeps unnamed volume", "volume", m.Name, "target", m.Destination)
	}
	return nil
}

// watching runs a step of a task. It returns the step's result once the leader knows the task's unnamed volumes,
// because the next status may create a successor.
func (v *containerVolumes) watching(ctx context.Context, c *Container, step func() error) error {
	defer v.markMeanwhile(ctx, c)()
	if rec := c.record(); !mayClaim(rec) && !slices.ContainsFunc(rec.Mounts, MountPoint.Kept) {
		return step()
	}
	claiming, cancel := context.WithCancel(ctx)
	claimed := loop.Go(func() { v.claimLate(claiming, c) })
	result := step()
	cancel()
	<-claimed
	for begun := time.Now(); ctx.Err() == nil; loop.Sleep(ctx, claimRetry) {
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

// claimLate claims the volumes of a task that has got its replica.ID while it runs.
func (v *containerVolumes) claimLate(ctx context.Context, c *Container) {
	if !c.claimsUnwritten() || !c.record().State.Live() {
		return
	}
	for range loop.Attempts(ctx, claimRetry, claimWait) {
		err := v.claimAll(ctx, c)
		if err == nil || ctx.Err() != nil {
			return
		}
		v.log.with(c.record()).Warn("cannot keep unnamed volume; will retry", "err", err)
	}
}

func (v *containerVolumes) reportChanged(ctx context.Context, c *Container) error {
	if err := v.claimChanged(ctx, c); err != nil {
		return err
	}
	if !slices.ContainsFunc(c.record().Mounts, MountPoint.Kept) {
		return nil
	}
	return v.leader.ReportVolumes(ctx)
}
