// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"reflect"
	"slices"

	"satld/internal/util/loop"
)

// SetRemote replaces the backends of other nodes. They are in pools and names like
// local ones. A container is ignored while it is also local, because it moved here.
// SetRemote does not wait for the packet filter.
func (t *Table) SetRemote(backends []Backend) {
	t.mu.Lock()
	defer t.mu.Unlock()
	next := make(map[string]*Backend, len(backends))
	for id := range t.remote {
		next[id] = nil
	}
	t.setRemote(next, backends)
}

// UpdateRemote is SetRemote for a difference: it removes the backends of other nodes with the
// container IDs in gone, and adds or replaces those in changed, which has precedence.
func (t *Table) UpdateRemote(changed []Backend, gone []string) {
	next := make(map[string]*Backend, len(changed)+len(gone))
	for _, id := range gone {
		next[id] = nil
	}
	for _, b := range changed {
		next[b.ContainerID] = nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	t.setRemote(next, changed)
}

// setRemote puts the valid ones of backends, and removes the other IDs in next; the caller holds the lock.
func (t *Table) setRemote(next map[string]*Backend, backends []Backend) {
	loop.CloseOnce(t.remoteKnown)
	for i, b := range backends {
		if b.Check() == nil {
			next[b.ContainerID] = &backends[i]
		}
	}
	changed := false
	for id, b := range next {
		if t.setOneRemote(id, b) && t.local[id] == nil {
			changed = true
		}
	}
	if changed {
		t.repick()
		t.gen++
		t.Nudge()
	}
}

// setOneRemote puts a backend of another node, or removes it if b is nil, and reports whether that made a difference.
func (t *Table) setOneRemote(id string, b *Backend) bool {
	old := t.remote[id]
	if b == nil && old == nil {
		return false
	}
	if b == nil {
		t.replace(t.remote, id, nil)
		if t.local[id] == nil {
			t.ended = append(t.ended, old.Backend)
		}
		return true
	}
	next := *b
	next.Remote = true
	next = next.With(standingAfter(old, next.Standing()))
	if old != nil && equal(old.Backend, next) {
		return false
	}
	t.put(t.remote, next, next.Standing())
	return true
}

// equal reports whether two backends of other nodes are the same to the traffic system.
func equal(a, b Backend) bool {
	ae, be, ap, bp := a.Endpoints, b.Endpoints, a.Ports, b.Ports
	a.Endpoints, b.Endpoints, a.Ports, b.Ports = nil, nil, nil, nil
	return reflect.DeepEqual(a, b) && slices.Equal(ap, bp) && slices.EqualFunc(ae, be, func(x, y Endpoint) bool {
		return x.NetworkID == y.NetworkID && x.Addr == y.Addr && x.Addr6 == y.Addr6 && x.Nameless == y.Nameless && x.Priority == y.Priority && slices.Equal(x.Aliases, y.Aliases)
	})
}
