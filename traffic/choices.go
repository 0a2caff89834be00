// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"net/netip"

	"satld/internal/model/condition"
	"satld/traffic/redirect"
)

// record is a backend with what condition.Pick has decided about it. It never changes.
type record struct {
	Backend
	choice condition.Choice
}

// absent is the choice for a container that does not exist.
var absent = condition.Choice{Standing: condition.Standing{Traffic: condition.NoProcess}, Reason: condition.ReasonNotRunning}

// Pools implements condition.Member.
func (r *record) Pools() []condition.Pool {
	pools := make([]condition.Pool, 0, len(r.Endpoints)+len(r.Ports))
	for _, e := range r.Endpoints {
		pools = append(pools, e.pool())
	}
	for _, p := range r.Ports {
		pools = append(pools, poolOfPort(p))
	}
	return pools
}

func (e Endpoint) pool() condition.Pool { return condition.Pool{NetworkID: e.NetworkID} }

func poolOfPort(p redirect.Port) condition.Pool {
	k := p.Key()
	return condition.Pool{Proto: k.Proto, Port: netip.AddrPortFrom(k.HostIP, k.Published)}
}

// pick returns the choices for the records of one group.
func pick(group []*record) []condition.Choice {
	tasks := make([]condition.Candidate, len(group))
	for i, r := range group {
		tasks[i] = condition.Candidate{Standing: r.choice.Standing, ID: r.ContainerID, FailOpen: r.FailOpen, Member: r}
	}
	return condition.Pick(tasks)
}

// pickAll returns the records of backends of any groups, in their order.
func pickAll(backends []Backend) []*record {
	records, groups := make([]*record, len(backends)), index[string, *record]{}
	for i, b := range backends {
		records[i] = &record{b, condition.Choice{Standing: b.Standing()}}
		groups.edit(b.group(), records[i], 1)
	}
	for _, group := range groups {
		for i, c := range pick(group) {
			group[i].choice = c
		}
	}
	return records
}

// standingAfter returns the standing of a backend that had a record before, which may be nil. Reports and flags
// do not tell a starting task from a withdrawn one, but no process starts twice.
func standingAfter(old *record, s condition.Standing) condition.Standing {
	hasPassed := old != nil && old.choice.Traffic.Passed()
	if hasPassed && s.Traffic == condition.Starting {
		s.Traffic = condition.Excluded
	}
	return s
}

// put stores a backend with a standing in t.local or t.remote. The caller holds the lock, and then calls repick.
func (t *Table) put(records map[string]*record, b Backend, s condition.Standing) {
	var reason condition.Reason // until repick
	old := records[b.ContainerID]
	if old != nil {
		reason = old.choice.Reason
	}
	b = b.With(standingAfter(old, s))
	s = b.Standing()
	t.replace(records, b.ContainerID, &record{b, condition.Choice{Standing: s, Reason: reason, Address: s.Stop}})
}

// repick decides again about the groups that have changed. The caller holds the lock, and then begins the next generation.
func (t *Table) repick() {
	for name := range t.unpicked {
		group := t.catalogue.byGroup[name]
		var changed []*record
		for i, c := range pick(group) {
			if !c.Equal(group[i].choice) {
				changed = append(changed, &record{group[i].Backend, c})
			}
		}
		for _, r := range changed {
			t.setChoice(r)
		}
	}
	t.unpicked = make(map[string]bool) // a cleared one would stay as slow to walk as at its largest
}

// setChoice replaces the record that counts for a container by one with another choice.
func (t *Table) setChoice(r *record) {
	old := t.local[r.ContainerID]
	if old == nil {
		t.replace(t.remote, r.ContainerID, r)
		return
	}
	t.replace(t.local, r.ContainerID, r)
	was, is := old.choice.Reason == condition.ReasonEjected, r.choice.Reason == condition.ReasonEjected
	if is && !was {
		t.metrics.ejections.Inc()
	}
	if is != was {
		t.localChanged.Notify()
	}
}

// Choice returns whether a container of any node gets traffic from this one, and why not.
func (t *Table) Choice(containerID string) (c condition.Choice, known bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	r := t.shown(containerID)
	if r == nil {
		return absent, false
	}
	return r.choice, true
}
