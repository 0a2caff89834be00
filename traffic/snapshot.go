// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"maps"
	"net/netip"
	"slices"

	"satld/internal/loop"
)

// Snapshot holds all that names depend on, so that another process can resolve them.
type Snapshot struct {
	Backends  []Backend
	Withdrawn map[string]bool       // by container ID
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

// NamesComplete reports whether other nodes have reported their backends, or have had the time to.
func (t *Table) NamesComplete() bool { return loop.Closed(t.namesComplete) }

// Snapshot returns the current names.
func (t *Table) Snapshot() Snapshot {
	s := Snapshot{Withdrawn: make(map[string]bool), Networks: make(map[string]Network), VIPs: t.namedVIPs()}
	for _, r := range t.records() {
		b := r.Backend
		b.Ports = nil
		s.Backends = append(s.Backends, b)
		if r.withdrawn {
			s.Withdrawn[b.ContainerID] = true
		}
		for _, e := range b.Endpoints {
			if _, have := s.Networks[e.NetworkID]; !have && t.cfg.Network != nil {
				s.Networks[e.NetworkID] = t.cfg.Network(e.NetworkID)
			}
		}
	}
	return s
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
	t.vips, t.remote = s.VIPs, make(map[string]*record)
	for _, b := range s.Backends {
		records := t.local
		if b.Remote {
			records = t.remote
		}
		records[b.ContainerID] = &record{Backend: b, withdrawn: s.Withdrawn[b.ContainerID]}
	}
	return t
}

// LocalChanged returns a channel that is closed at the next change of a backend of this node.
func (t *Table) LocalChanged() <-chan struct{} { return t.localChanged.Next() }
