// SPDX-License-Identifier: BSD-2-Clause

package world

import (
	"slices"
	"syscall"
	"time"

	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/api/satl"
	"satld/internal/model/diskspace"
	"satld/internal/store/storepeek"
	"satld/internal/util/loop"
	"satld/test/internal/promise"
	"satld/test/internal/schedule"
	"satld/test/internal/sim"
	"satld/volume"
)

// disk is the last period in which a machine's disk was full. The daemon's own files still find room.
type disk struct {
	filled, freed time.Time
	refusals      int // of images and containers, in all periods
}

func (d disk) full() bool { return within(0, d.freed) }

// fillDisk plays schedule.FullDisk.
func (w *world) fillDisk(m *machine, step schedule.Step) {
	if !m.disk.full() {
		m.disk.filled = time.Now()
	}
	m.disk.freed = loop.Later(m.disk.freed, time.Now().Add(step.For))
	w.lasts(step, func() {})
}

// write fails if the machine's disk is full.
func (m *machine) write() (err error) {
	m.w.locked(func() {
		if m.disk.full() {
			m.w.logf("  %v has no space", m.name)
			m.disk.refusals++
			err = syscall.ENOSPC
		}
	})
	return err
}

// refusals counts the starts that full disks have prevented.
func (w *world) refusals() (n int) {
	for _, m := range w.machines {
		n += m.disk.refusals
	}
	return n
}

// measuredVolumes has the real volumes, and the space of the machine's disk.
type measuredVolumes struct {
	*volume.Store
	m *machine
}

func (v measuredVolumes) Disks() []diskspace.Disk {
	u := diskspace.Usage{Size: 100 << 30, Free: 50 << 30}
	v.m.w.locked(func() {
		if v.m.disk.full() {
			u.Free = 0
		}
	})
	return []diskspace.Disk{diskspace.Disk{}.Next(u)}
}

// reported reports whether the leader must know what has been true of the machine's disk since a time.
func (m *machine) reported(since time.Time) bool {
	events := append([]time.Time{since, m.unled, m.lostManager}, m.roleChanges...)
	return m.awake() && m.leaving.IsZero() && !m.spec.down && !pending(promise.DiskReport, events...)
}

func (m *machine) knownFull() bool { return m.disk.full() && m.reported(m.disk.filled) }

// checkDisksTold requires that the leader's status names each full disk.
func (w *world) checkDisksTold(l look) {
	if l.err != nil || !l.m.leads() {
		return
	}
	for _, m := range w.machines {
		named := func(f satl.NodeFault) bool { return f.Kind == satl.FaultDisk && f.Node == m.name.String() }
		if m.knownFull() && !slices.ContainsFunc(l.status.Faults, named) {
			w.broken(sim.Told, "the disk of %v is full, and the status says %q", m.name, l.status.Problems)
		}
	}
}

// checkPlacement judges the tasks that have just got their node.
func (s *service) checkPlacement(tx store.ReadTx) {
	for t := range storepeek.EachTaskOf(tx, s.id) {
		if t.NodeID == "" || s.placed[t.ID] {
			continue
		}
		s.placed[t.ID] = true
		name := hostname(storepeek.Node(tx, t.NodeID))
		full := slices.ContainsFunc(s.w.machines, func(m *machine) bool { return m.name.String() == name && m.knownFull() })
		if i := slices.IndexFunc(s.w.machines, s.hasRoomOn); full && i >= 0 && !followsAddress(tx, t) {
			s.w.broken(sim.HasRoom, "%s.%d goes to the full disk of %s, although %v has room", s.name, t.Slot, name, s.w.machines[i].name)
		}
	}
}

// hasRoomOn reports whether any task of the service could surely go to a machine.
func (s *service) hasRoomOn(m *machine) bool {
	limits := []schedule.Field{schedule.Global, schedule.PerNode, schedule.HostPort, schedule.Reserve}
	limited := func(spec schedule.Service) bool {
		return !m.takes(spec) || s.hasData(spec) || slices.ContainsFunc(limits, spec.Has)
	}
	return m.reported(m.disk.freed) && !m.spec.unready && !slices.ContainsFunc(s.specs, limited)
}
