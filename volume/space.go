// SPDX-License-Identifier: BSD-2-Clause

package volume

import (
	"context"
	"maps"
	"slices"
	"time"

	"satld/internal/host/meter"
	"satld/internal/model/diskspace"
	"satld/internal/util/loop"
)

const (
	// spaceInterval is the time between two measurements of the volumes that containers have.
	spaceInterval = 5 * time.Second
	// spaceWait is how long a caller waits for a measurement. A file server may hang.
	spaceWait = time.Second
	// spaceKept is how long the measurement of a device counts after it was unmounted, as between two crashes.
	spaceKept = 5 * time.Minute
)

// gauge is the last measurement of a disk. Store.mu guards it.
type gauge struct {
	disk    diskspace.Disk
	at      time.Time
	running <-chan struct{} // closed when the latest measurement has ended
	meter   *meter.Meter    // of a volume on ZFS; only the running measurement uses it
}

// WatchSpace measures the state directory and the volumes that containers have, until ctx ends.
func (s *Store) WatchSpace(ctx context.Context) {
	for wait := time.Duration(0); loop.Sleep(ctx, wait); wait = spaceInterval {
		s.measure(ctx, &s.stateSpace, "", s.stateMeter.Usage)
		for _, v := range s.List() {
			if len(v.Users) > 0 {
				s.Measure(ctx, v.Name)
			}
		}
	}
}

// Measure returns the space that a volume has left now or, if that cannot be measured, what is known of it.
func (s *Store) Measure(ctx context.Context, name string) diskspace.Disk {
	s.mu.Lock()
	e := s.volumes[name]
	if e == nil {
		s.mu.Unlock()
		return diskspace.Disk{Volume: name}
	}
	kind, limit, mounted := e.Storage, e.properties.size, slices.Contains(slices.Collect(maps.Values(e.users)), true)
	s.mu.Unlock()
	if kind != kindDevice || mounted {
		s.measure(ctx, &e.space, name, func(ctx context.Context) (diskspace.Usage, error) {
			return s.spaceOf(ctx, &e.space, name, kind, limit)
		})
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	return e.space.current(name)
}

// spaceOf returns what a volume has left. limit is its size, or 0.
func (s *Store) spaceOf(ctx context.Context, g *gauge, name, kind string, limit int64) (diskspace.Usage, error) {
	u, err := meter.Stat(s.data(name))
	if err != nil {
		return u, err
	}
	if kind == kindBtrfs && limit > 0 { // statfs(2) ignores its quotas
		used, err := s.Usage(ctx, name)
		u.Size, u.Free = limit, min(u.Free, max(limit-used, 0))
		return u, err
	}
	fitsInPool := limit > 0 && u.Size >= limit-limit/100
	if !u.Pooled || fitsInPool {
		return u, nil
	}
	if g.meter == nil {
		g.meter = meter.New(s.data(name), s.log)
	}
	return g.meter.VolumeUsage(ctx, s.stateMeter)
}

// measure updates a gauge, unless its last measurement still hangs.
func (s *Store) measure(ctx context.Context, g *gauge, name string, usage func(context.Context) (diskspace.Usage, error)) {
	s.mu.Lock()
	if g.running == nil || loop.Closed(g.running) {
		g.running = loop.Go(func() {
			u, err := usage(context.WithoutCancel(ctx))
			if err != nil {
				s.log.Debug("cannot measure free space", "volume", name, "err", err) // it may have been removed
				return
			}
			s.mu.Lock()
			defer s.mu.Unlock()
			before := g.current(name)
			if g.disk, g.at = before.Next(u), time.Now(); before.Level.Below(g.disk.Level) {
				s.log.Warn("disk is short of space", "disk", g.disk.Name(), "level", string(g.disk.Level), "free", g.disk.Free)
			}
		})
	}
	running := g.running
	s.mu.Unlock()
	loop.Wait(ctx, running, spaceWait)
}

func (g *gauge) current(name string) diskspace.Disk {
	if time.Since(g.at) > spaceKept {
		return diskspace.Disk{Volume: name}
	}
	return g.disk
}

// Disks returns the last measurements of the state directory and of the volumes that containers have, by name. It
// leaves out volumes that only share the space of the state directory.
func (s *Store) Disks() (disks []diskspace.Disk) {
	s.mu.Lock()
	defer s.mu.Unlock()
	state := s.stateSpace.current("")
	if state.Size > 0 {
		disks = append(disks, state)
	}
	for _, name := range slices.Sorted(maps.Keys(s.volumes)) {
		e := s.volumes[name]
		d := e.space.current(name)
		hasOwnSpace := e.Storage == kindDevice || e.properties.size > 0
		poolIsFull := e.Storage == kindZFS && d.Level == diskspace.Full // the reserve keeps only the state directory writable
		if own := hasOwnSpace || poolIsFull || state.Level.Below(d.Level); own && d.Size > 0 && len(e.users) > 0 {
			disks = append(disks, d)
		}
	}
	return disks
}
