// SPDX-License-Identifier: BSD-2-Clause

package resolver

import (
	"maps"
	"net/netip"
	"sync"
	"sync/atomic"

	"satld/traffic"
)

// names resolves from a table. Until that has heard from the other nodes, it takes their
// backends from the last daemon's snapshot.
type names struct {
	*traffic.Table
	services *Services

	mu         sync.Mutex
	inherited  *traffic.Snapshot
	merged     *traffic.Table // of the table and inherited
	generation uint64         // of the table in merged
}

func (n *names) inherit(s traffic.Snapshot) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.inherited, n.merged = &s, nil
	n.services.inherit(s.Services)
}

func (n *names) current() *traffic.Table {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.inherited == nil || n.NamesComplete() {
		n.inherited, n.merged = nil, nil
		return n.Table
	}
	if generation := n.Generation(); n.merged == nil || generation != n.generation {
		n.merged, n.generation = n.Snapshot().WithRemote(*n.inherited).Table(), generation
	}
	return n.merged
}

// Lookup implements dns.Names.
func (n *names) Lookup(asker netip.Addr, name string) ([]netip.Addr, bool) {
	return n.current().Lookup(asker, name)
}

// LookupExternal implements dns.Names.
func (n *names) LookupExternal(asker netip.Addr, name string) ([]netip.Addr, bool) {
	return n.current().LookupExternal(asker, name)
}

// Reverse implements dns.Names.
func (n *names) Reverse(asker, addr netip.Addr) (string, bool) {
	return n.current().Reverse(asker, addr)
}

// version changes with the backends and the services that names have.
type version struct {
	table, services uint64
	complete        bool
}

func (n *names) version() version {
	return version{table: n.Generation(), services: n.services.changes.Load(), complete: n.NamesComplete()}
}

// maxServices bounds what Services keeps of services that have been removed since.
const maxServices = 4096

// Services remembers the services that were found by name, so that those without tasks keep their
// names while no daemon runs.
type Services struct {
	Find func(name string) []traffic.Backend

	changes atomic.Uint64 // of the set of names
	mu      sync.Mutex
	found   map[string][]traffic.Backend
}

// Named returns the result of Find. It is meant for traffic.Config.Known.
func (s *Services) Named(name string) []traffic.Backend {
	found := s.Find(name)
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(found) != len(s.found[name]) {
		s.changes.Add(1)
	}
	if len(found) == 0 {
		delete(s.found, name)
		return nil
	}
	if s.found == nil || len(s.found) > maxServices {
		s.found = make(map[string][]traffic.Backend)
	}
	s.found[name] = found
	return found
}

func (s *Services) known() map[string][]traffic.Backend {
	s.mu.Lock()
	defer s.mu.Unlock()
	return maps.Clone(s.found)
}

func (s *Services) inherit(found map[string][]traffic.Backend) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.found = maps.Clone(found)
}
