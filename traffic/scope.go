// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"cmp"
	"iter"
	"maps"
	"net/netip"
	"slices"
	"strings"

	"satld/internal/model/dockerlabel"
)

// Network is what names depend on: a network's own name, and its place in the order in
// which the networks of a container are searched.
type Network struct {
	ID       string
	Name     string
	App      string // the application that created it, see AppOf
	Overlay  bool   // it spans all nodes
	Internal bool   // it has no route out
	Default  bool   // containers join it if they name no network
	priority int    // Endpoint.Priority of the asker
}

// AppOf returns the application (stack or Compose project) that the labels of a container or a
// network name, or "".
func AppOf(labels map[string]string) string {
	return cmp.Or(labels[dockerlabel.Stack], labels[dockerlabel.ComposeProject])
}

// scope is where an asker's names resolve: the networks that it is in, in this order:
//
//   - networks of its own application
//   - those with the highest priority (gw_priority in Compose)
//   - overlay networks, then those of this node, and last the default network
//   - networks with a route out, then internal ones
//   - by name
//
// All but the first rule are Docker's.
type scope struct {
	app        string    // the asker's
	networks   []Network // with everywhere, only after withNetworks
	everywhere bool      // the asker is in no network: it sees all of them at once
}

// scopeOf returns the scope of the backend with an address, or that of any other asker.
func (t *Table) scopeOf(asker netip.Addr) scope {
	s := scope{everywhere: true}
	networks := make(map[string]int)
	for _, r := range t.at(asker) {
		if !r.has(asker) {
			continue
		}
		s.app, s.everywhere = r.App, false
		for _, e := range r.Endpoints {
			if !e.Nameless {
				networks[e.NetworkID] = e.Priority
			}
		}
	}
	return t.describe(s, networks)
}

// withNetworks lists the networks of a scope that has all of them, which only their names need.
func (t *Table) withNetworks(s scope) scope {
	if !s.everywhere {
		return s
	}
	networks := make(map[string]int)
	for _, id := range t.networkIDs() {
		networks[id] = 0
	}
	return t.describe(s, networks)
}

// networkIDs returns the networks of all backends.
func (t *Table) networkIDs() []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Collect(maps.Keys(t.catalogue.networks))
}

// describe gives a scope the networks with some IDs and priorities.
func (t *Table) describe(s scope, networks map[string]int) scope {
	for id, priority := range networks {
		n := Network{ID: id}
		if t.cfg.Network != nil {
			n = t.cfg.Network(id)
		}
		n.priority = priority
		s.networks = append(s.networks, n)
	}
	slices.SortFunc(s.networks, s.compare)
	return s
}

func (s scope) compare(a, b Network) int {
	own := func(n Network) bool { return s.app != "" && n.App == s.app }
	return cmp.Or(
		compareBool(own(b), own(a)),
		cmp.Compare(b.priority, a.priority),
		compareBool(a.Default, b.Default),
		compareBool(b.Overlay, a.Overlay),
		compareBool(a.Internal, b.Internal),
		cmp.Compare(a.Name, b.Name),
		cmp.Compare(a.ID, b.ID),
	)
}

// named returns the part of the scope that is in networks of that name.
func (s scope) named(name string) scope {
	s.everywhere = false
	s.networks = slices.DeleteFunc(slices.Clone(s.networks), func(n Network) bool { return !strings.EqualFold(n.Name, name) })
	return s
}

// rank returns the place of a network in the order, and whether it is in the scope.
func (s scope) rank(id string) (rank int, in bool) {
	if s.everywhere {
		return 0, true
	}
	rank = slices.IndexFunc(s.networks, func(n Network) bool { return n.ID == id })
	return rank, rank >= 0
}

// readings returns the ways to read an asker's name: as it is, and as NAME.NETWORK. In a.b.c, the network
// can be c or b.c.
func (t *Table) readings(asker netip.Addr, name string) iter.Seq2[string, scope] {
	return func(yield func(string, scope) bool) {
		s := t.scopeOf(asker)
		if !yield(name, s) || !strings.Contains(name, ".") {
			return
		}
		s = t.withNetworks(s)
		for i := strings.LastIndexByte(name, '.'); i > 0; i = strings.LastIndexByte(name[:i], '.') {
			if in := s.named(name[i+1:]); len(in.networks) > 0 && !yield(name[:i], in) {
				return
			}
		}
	}
}
