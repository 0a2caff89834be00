// SPDX-License-Identifier: BSD-2-Clause

package resolver

import (
	"fmt"
	"maps"
	"net"
	"net/netip"
	"reflect"
	"slices"

	"satld/traffic"
)

// changes leads from one state to the next.
type changes struct {
	Backends  []traffic.Backend // added or replaced
	Withdrawn map[string]bool   // of these
	Gone      []string          // container IDs
	Networks  mapChanges[string, traffic.Network]
	Services  mapChanges[string, []traffic.Backend]
	VIPs      mapChanges[string, netip.Addr]
	Listeners mapChanges[key, listenerState]
}

// mapChanges leads from one map to the next.
type mapChanges[K comparable, V any] struct {
	Set  map[K]V
	Gone []K
}

func compareMaps[K comparable, V any](old, now map[K]V, equal func(a, b V) bool) mapChanges[K, V] {
	c := mapChanges[K, V]{Set: make(map[K]V)}
	for k, v := range now {
		if was, had := old[k]; !had || !equal(was, v) {
			c.Set[k] = v
		}
	}
	for k := range old {
		if _, has := now[k]; !has {
			c.Gone = append(c.Gone, k)
		}
	}
	return c
}

func (c mapChanges[K, V]) len() int { return len(c.Set) + len(c.Gone) }

// apply changes a map, which may be nil, and returns it.
func (c mapChanges[K, V]) apply(m map[K]V) map[K]V {
	if m == nil {
		m = make(map[K]V)
	}
	for _, k := range c.Gone {
		delete(m, k)
	}
	maps.Copy(m, c.Set)
	return m
}

// compareStates returns the changes from old to now, which has only the backends that have changed, and
// nil for its listeners if none has.
func compareStates(old, now state, gone []string) changes {
	c := changes{
		Backends: now.Names.Backends, Withdrawn: now.Names.Withdrawn, Gone: gone,
		Networks: compareMaps(old.Names.Networks, now.Names.Networks, func(a, b traffic.Network) bool { return a == b }),
		Services: compareMaps(old.Names.Services, now.Names.Services, func(a, b []traffic.Backend) bool { return reflect.DeepEqual(a, b) }),
		VIPs:     compareMaps(old.Names.VIPs, now.Names.VIPs, func(a, b netip.Addr) bool { return a == b }),
	}
	if now.Listeners != nil {
		c.Listeners = compareMaps(old.Listeners, now.Listeners, func(a, b listenerState) bool { return a.Addr == b.Addr && a.Client.Equal(b.Client) })
	}
	return c
}

func (c changes) empty() bool {
	return len(c.Backends)+len(c.Gone)+c.Networks.len()+c.Services.len()+c.VIPs.len()+c.Listeners.len() == 0
}

// replica is what a standby has received: the body of a kindState, and those of the kindChanges since.
// It is decoded only when it is needed.
type replica struct {
	from    *net.UnixConn
	state   []byte
	changes [][]byte
}

// decode returns the state after all changes.
func (r replica) decode() (state, error) {
	s, err := decode[state](r.state)
	if err != nil || len(r.changes) == 0 {
		return s, err
	}
	backends := make(map[string]traffic.Backend, len(s.Names.Backends))
	for _, b := range s.Names.Backends {
		backends[b.ContainerID] = b
	}
	withdrawn := mapChanges[string, bool]{Set: s.Names.Withdrawn}.apply(nil)
	for _, body := range r.changes {
		c, err := decode[changes](body)
		if err != nil {
			return state{}, fmt.Errorf("changes: %w", err)
		}
		for _, id := range c.Gone {
			delete(backends, id)
			delete(withdrawn, id)
		}
		for _, b := range c.Backends {
			backends[b.ContainerID] = b
			delete(withdrawn, b.ContainerID)
		}
		maps.Copy(withdrawn, c.Withdrawn)
		s.Names.Networks, s.Names.Services = c.Networks.apply(s.Names.Networks), c.Services.apply(s.Names.Services)
		s.Names.VIPs, s.Listeners = c.VIPs.apply(s.Names.VIPs), c.Listeners.apply(s.Listeners)
	}
	s.Names.Backends, s.Names.Withdrawn = slices.Collect(maps.Values(backends)), withdrawn
	return s, nil
}

// whole returns the state after all changes as the body of a kindState, which every release reads.
func (r replica) whole() ([]byte, error) {
	if len(r.changes) == 0 {
		return r.state, nil
	}
	s, err := r.decode()
	if err != nil {
		return nil, err
	}
	return encode(s)
}

// maxChanges bounds the messages that a standby must decode before it answers.
const maxChanges = 256

// copied is what a daemon knows of a standby's replica.
type copied struct {
	table    *traffic.Table // that its names are of; nil if it has none
	version  version
	state    state // without the backends
	messages int   // of kindChanges
	credit   int   // how many more bytes these may have before a whole state is cheaper
}

// next returns the message that brings the replica up to date, and counts it as sent. listeners is nil
// if they are those of the last call.
func (c *copied) next(n *names, listeners map[key]listenerState) (m message, err error) {
	version, table := n.version(), n.current()
	now, gone, partial := state{Listeners: listeners}, []string(nil), false
	if listeners == nil {
		listeners = c.state.Listeners
	}
	if table == c.table && table == n.Table && c.messages < maxChanges && c.credit > 0 {
		now.Names, gone, partial = table.SnapshotSince(c.version.table)
	}
	if !partial {
		now.Names = table.Snapshot()
	}
	now.Names.Services = n.services.known()
	if !partial {
		m.kind, now.Listeners = kindState, listeners
		m.body, err = encode(now)
		c.messages, c.credit = 0, len(m.body)
	} else if d := compareStates(c.state, now, gone); d.empty() {
		m.kind = kindAlive
	} else {
		m.kind = kindChanges
		m.body, err = encode(d)
		c.messages, c.credit = c.messages+1, c.credit-len(m.body)
	}
	now.Names.Backends, now.Names.Withdrawn, now.Listeners = nil, nil, listeners
	c.table, c.version, c.state = table, version, now
	return m, err
}
