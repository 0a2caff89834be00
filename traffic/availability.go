// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"slices"
	"strings"
	"time"

	"satld/internal/util/loop"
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
	complete bool
	byName   map[string]Availability
	stale    map[string]bool // the names whose backends have changed since
}

// Availability returns how many tasks of the service with that name serve, besides the local container except.
func (t *Table) Availability(service, except string) Availability {
	t.mu.Lock()
	defer t.mu.Unlock()
	a := t.services()[strings.ToLower(service)]
	if r := t.local[except]; r != nil && r.choice.Available() && service != "" && strings.EqualFold(r.ServiceName, service) {
		a.Local--
	}
	a.Complete = t.availability.complete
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

// services brings the index of services up to date, and returns it; the caller holds the lock.
// Run calls it at each change, so that it sees outages while no task asks.
func (t *Table) services() map[string]Availability {
	x := &t.availability
	for name := range x.stale {
		old, records := x.byName[name], t.catalogue.byService[name]
		var a Availability
		for _, r := range records {
			if !r.choice.Available() {
				continue
			}
			if a.Detection = max(a.Detection, r.Detection); r.Remote {
				a.Remote++
			} else {
				a.Local++
			}
		}
		switch {
		case !a.Serves():
		case x.complete && !old.Serves():
			a.Back = time.Now()
		default:
			a.Back = old.Back
		}
		if x.byName[name] = a; len(records) == 0 {
			delete(x.byName, name)
		}
	}
	if len(x.stale) > 0 {
		x.stale = make(map[string]bool) // a cleared one would stay as slow to walk as at its largest
	}
	x.complete = loop.Closed(t.settled) && loop.Closed(t.remoteKnown)
	return x.byName
}
