// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"reflect"
	"slices"

	"satld/internal/loop"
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
	if !loop.Closed(t.remoteKnown) {
		close(t.remoteKnown)
	}
	for i, b := range backends {
		if b.Check() == nil {
			next[b.ContainerID] = &backends[i]
		}
	}
	changed := false
	for id, b := range next {
		old, shown := t.remote[id], t.local[id] == nil
		switch {
		case b == nil && old == nil, b != nil && old != nil && equal(old.Backend, *b):
			continue
		case b == nil:
			if t.set(t.remote, id, nil); shown {
				t.ended = append(t.ended, old.Backend)
			}
		default:
			r := &record{Backend: *b, withdrawn: old != nil && (old.withdrawn || old.Serving) && !b.Serving}
			r.Remote = true
			t.set(t.remote, id, r)
		}
		changed = changed || shown
	}
	if changed {
		t.gen++
		t.Nudge()
	}
}

// equal reports whether two backends of other nodes are the same to the traffic system.
func equal(a, b Backend) bool {
	ae, be, ap, bp := a.Endpoints, b.Endpoints, a.Ports, b.Ports
	a.Endpoints, b.Endpoints, a.Ports, b.Ports, b.Remote, b.Ejected = nil, nil, nil, nil, a.Remote, a.Ejected
	return reflect.DeepEqual(a, b) && slices.Equal(ap, bp) && slices.EqualFunc(ae, be, func(x, y Endpoint) bool {
		return x.NetworkID == y.NetworkID && x.Addr == y.Addr && x.Addr6 == y.Addr6 && x.Nameless == y.Nameless && x.Priority == y.Priority && slices.Equal(x.Aliases, y.Aliases)
	})
}
