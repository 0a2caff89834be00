// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"slices"
	"strings"
	"time"

	"satld/internal/loop"
)

// Availability is what this node knows about the tasks of a service.
type Availability struct {
	Local, Remote int           // how many serve on this node and on others
	Detection     time.Duration // the longest Backend.Detection of those
	Back          time.Time     // when it last began to serve after an outage that this table saw; else zero
	Complete      bool          // the table has been told the backends of this node and of the others
}

// Serves reports whether a task of the service serves.
func (a Availability) Serves() bool { return a.Local+a.Remote > 0 }

// serviceIndex has the Availability of each service with a backend, by its name in lower case.
type serviceIndex struct {
	gen      uint64
	complete bool
	byName   map[string]Availability
}

// Availability returns how many tasks of the service with that name serve, besides the local container except.
func (t *Table) Availability(service, except string) Availability {
	t.mu.Lock()
	defer t.mu.Unlock()
	a := t.services()[strings.ToLower(service)]
	if r := t.local[except]; r != nil && r.serves() && strings.EqualFold(r.ServiceName, service) {
		a.Local--
	}
	a.Complete = t.index.complete
	return a
}

// HasService reports whether there is a service with that name, with or without tasks.
func (t *Table) HasService(name string) bool {
	t.mu.Lock()
	_, ok := t.services()[strings.ToLower(name)]
	t.mu.Unlock()
	return ok || t.cfg.Known != nil && slices.ContainsFunc(t.cfg.Known(strings.ToLower(name)), func(b Backend) bool {
		return strings.EqualFold(b.ServiceName, name) // not an alias
	})
}

// services returns the index of services, which it computes once for each generation; the caller holds the lock.
// Run calls it at each change, so that it sees outages while no task asks.
func (t *Table) services() map[string]Availability {
	old, complete := t.index, !t.settling && loop.Closed(t.remoteKnown)
	if old.gen == t.gen && old.complete == complete {
		return old.byName
	}
	t.index = serviceIndex{t.gen, complete, make(map[string]Availability, len(old.byName))}
	for r := range t.all() {
		name := strings.ToLower(r.ServiceName)
		a := t.index.byName[name]
		if r.serves() {
			if a.Detection = max(a.Detection, r.Detection); r.Remote {
				a.Remote++
			} else {
				a.Local++
			}
			if a.Back = old.byName[name].Back; old.complete && !old.byName[name].Serves() {
				a.Back = time.Now()
			}
		}
		t.index.byName[name] = a
	}
	return t.index.byName
}
