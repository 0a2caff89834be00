// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"maps"
	"net/netip"
	"slices"

	"satld/internal/model/condition"
	"satld/internal/util/loop"
)

// Snapshot holds all that names depend on, so that another process can resolve them.
type Snapshot struct {
	Backends  []Backend
	Withdrawn map[string]bool       // by container ID: those that get no traffic, and are not starting
	Networks  map[string]Network    // by ID
	Services  map[string][]Backend  // results of Config.Known by name; Table.Snapshot leaves them to its caller
	VIPs      map[string]netip.Addr // those that names resolve to, by vipKey
}

// Generation returns a number that grows with each change of a backend.
func (t *Table) Generation() uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.gen
}

// Moves returns a number that grows whenever a backend of this node gets or loses an address.
func (t *Table) Moves() uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.moves
}

// NamesComplete reports whether other nodes have reported their backends, or have had the time to.
func (t *Table) NamesComplete() bool { return loop.Closed(t.namesComplete) }

// Snapshot returns the current names.
func (t *Table) Snapshot() Snapshot { return t.snapshotOf(t.records()) }

// SnapshotSince returns a Snapshot with only the backends that have changed after a generation, and
// the container IDs of those that are gone. ok is false if that generation is too long ago.
func (t *Table) SnapshotSince(gen uint64) (s Snapshot, gone []string, ok bool) {
	var records []*record
	t.mu.Lock()
	ids, ok := t.journal.since(gen)
	for _, id := range ids {
		if r := t.shown(id); r != nil {
			records = append(records, r)
		} else {
			gone = append(gone, id)
		}
	}
	t.mu.Unlock()
	if !ok {
		return Snapshot{}, nil, false
	}
	return t.snapshotOf(records), gone, true
}

func (t *Table) snapshotOf(records []*record) Snapshot {
	s := Snapshot{Withdrawn: make(map[string]bool), Networks: make(map[string]Network), VIPs: maps.Clone(t.currentClaims(false).vips)}
	for _, r := range records {
		b := r.frozen()
		s.Backends = append(s.Backends, b)
		if r.choice.Traffic.Passed() && !r.choice.Named() {
			s.Withdrawn[b.ContainerID] = true
		}
	}
	if t.cfg.Network != nil {
		for _, id := range t.networkIDs() {
			s.Networks[id] = t.cfg.Network(id)
		}
	}
	return s
}

// journalSize is how many changes of backends a Table remembers at least.
const journalSize = 2048

// journal has the latest changes of backends, in their order.
type journal struct {
	entries   []journalEntry
	forgotten uint64 // the last generation of which entries may be missing
}

type journalEntry struct {
	gen         uint64
	containerID string
}

func (j *journal) add(gen uint64, containerID string) {
	if len(j.entries) == 2*journalSize {
		j.forgotten, j.entries = j.entries[journalSize-1].gen, slices.Delete(j.entries, 0, journalSize)
	}
	j.entries = append(j.entries, journalEntry{gen, containerID})
}

// since returns the containers that have changed after a generation, if it knows all of them.
func (j *journal) since(gen uint64) (ids []string, ok bool) {
	if gen < j.forgotten {
		return nil, false
	}
	for _, e := range slices.Backward(j.entries) {
		if e.gen <= gen {
			break
		}
		ids = append(ids, e.containerID)
	}
	slices.Sort(ids)
	return slices.Compact(ids), true
}

// WithRemote returns the snapshot with what an earlier one knew of the rest of the cluster.
func (s Snapshot) WithRemote(earlier Snapshot) Snapshot {
	out := Snapshot{
		Backends:  slices.DeleteFunc(slices.Clone(s.Backends), func(b Backend) bool { return b.Remote }),
		Withdrawn: make(map[string]bool), Networks: make(map[string]Network), Services: earlier.Services, VIPs: s.VIPs,
	}
	maps.Copy(out.Withdrawn, s.Withdrawn)
	maps.Copy(out.Networks, earlier.Networks)
	maps.Copy(out.Networks, s.Networks)
	for _, b := range earlier.Backends {
		if b.Remote {
			out.Backends = append(out.Backends, b)
			out.Withdrawn[b.ContainerID] = earlier.Withdrawn[b.ContainerID]
		}
	}
	return out
}

// Table returns a Table that resolves the names of the snapshot. It is not meant to be run.
func (s Snapshot) Table() *Table {
	t := New(Config{
		Network: func(id string) Network {
			n := s.Networks[id]
			n.ID = id
			return n
		},
		Known: func(name string) []Backend { return s.Services[name] },
	})
	t.vips = s.VIPs
	for _, b := range s.Backends {
		records := t.local
		if b.Remote {
			records = t.remote
		}
		standing := b.Standing()
		if s.Withdrawn[b.ContainerID] && standing.Traffic == condition.Starting {
			standing.Traffic = condition.Excluded
		}
		t.put(records, b, standing)
	}
	t.repick()
	t.gen++
	return t
}

// LocalChanged returns a channel that is closed at the next change of a backend of this node.
func (t *Table) LocalChanged() <-chan struct{} { return t.localChanged.Next() }
