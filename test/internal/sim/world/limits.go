// SPDX-License-Identifier: BSD-2-Clause

package world

import (
	"slices"
	"time"

	"satld/internal/util/loop"
	"satld/test/internal/promise"
	"satld/test/internal/schedule"
)

// limit returns the excuse for a target while it is within its time. After that it returns the known issue that prolongs
// it, or promise.None.
func (c *client) limit(e promise.Excuse, t target) promise.Excuse {
	w := c.s.w
	if w.move != nil && (e == promise.Reconnecting || e == promise.NoManager) {
		e = promise.Moving
	}
	event := c.s.lastEvent()
	if e == promise.NoDaemon {
		event = loop.Later(event, c.m.asleep)
	}
	if e == promise.WrongPort && t.p.stillWanted() {
		event = time.Now()
	}
	if !c.stopwatch.Expired(promise.Use{Excuse: e, At: time.Since(w.begun), Event: event.Sub(w.begun), Specs: c.s.specs}) {
		return e
	}
	issue := c.prolongedBy(e, t)
	if issue == promise.None {
		w.logf("    %v has outlasted its excuse: %v", c, e)
	}
	return issue
}

// prolongedBy returns the known issue for which an excuse outlasts its limit, or promise.None. Its fault must be
// on the node of the client, of the target or of a task that could have answered.
func (c *client) prolongedBy(e promise.Excuse, t target) promise.Excuse {
	var hosts []*machine
	for _, p := range c.s.processes {
		if p == t.p || c.couldUse(p) {
			hosts = append(hosts, p.m)
		}
	}
	switch e {
	case promise.SilentNode, promise.Recovering:
		if slices.ContainsFunc(c.s.processes, func(p *process) bool { return c.couldUse(p) && !p.m.awake() }) {
			return promise.NoDaemon
		}
	case promise.NoManager, promise.Moving, promise.Stopping, promise.Stranded, promise.WrongPort:
		cutOff := func(m *machine) bool { return m.lacksManager() && pending(promise.CutOff.Limit(c.s.spec), m.hindered) }
		uninformed := cutOff(c.m) && pending(promise.CutOff.Limit(c.s.spec), c.m.withoutDetour)
		if uninformed || slices.ContainsFunc(hosts, cutOff) {
			return promise.CutOff
		}
	}
	return promise.None
}

// faultHidesLeader reports whether a fault of the schedule can keep the machine from a leader. It does not ask
// whether there is one, so an election that takes too long excuses nothing.
func (m *machine) faultHidesLeader() bool {
	if !m.awake() || m.seeksLeader() {
		return true
	}
	managers := slices.DeleteFunc(slices.Clone(m.w.machines), func(o *machine) bool { return !o.wasManager })
	return slices.ContainsFunc(managers, func(o *machine) bool {
		return !o.awake() || !m.reaches(o) || count(managers, o.reaches) < len(managers)
	})
}

// hasDetour reports whether the machine reaches only workers, each of which reaches the other managers and their leader.
func (m *machine) hasDetour() (found bool) {
	if !m.awake() || m.seeksLeader() {
		return false
	}
	for _, o := range m.w.machines {
		if o == m || !m.reaches(o) {
			continue
		}
		misses := func(manager *machine) bool {
			return manager != m && manager.wasManager && (!o.reaches(manager) || !manager.reachesLeader())
		}
		if o.wasManager || o.lacksManager() || slices.ContainsFunc(m.w.machines, misses) {
			return false
		}
		found = true
	}
	return found
}

// stillWanted reports whether a process with a wrong port runs at the operator's wish, or awaits its turn in a rollout.
func (p *process) stillWanted() bool {
	s := p.service
	if !p.ordered.IsZero() {
		return false
	}
	keptByNode := s.spec.Has(schedule.Global) && !p.m.spec.active
	return s.spec[schedule.App] == schedule.WrongPort || s.unfinished || keptByNode
}

// lastEvent returns the time of the last step, repair, or failure of one of the service's tasks. What satld does
// with a task is no event, or it could renew its own excuses.
func (s *service) lastEvent() time.Time {
	last := s.w.disturbed
	for _, p := range s.processes {
		last = loop.Later(last, p.harmed)
		if p.crashed() {
			last = loop.Later(last, p.exit.At)
		}
	}
	return last
}
