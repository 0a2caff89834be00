// SPDX-License-Identifier: BSD-2-Clause

package world

import (
	"slices"
	"time"

	"satld/test/internal/promise"
	"satld/test/internal/schedule"
)

// watchEjection records since when each failing target should have been ejected.
func (c *client) watchEjection(targets []target) {
	before := c.ejectable
	c.ejectable = nil
	if !c.s.ejects() {
		return
	}
	var failing []*process
	for _, t := range targets {
		if t.p != nil && c.seesFail(t.p) && !slices.Contains(failing, t.p) {
			failing = append(failing, t.p)
		}
	}
	if len(failing) == 0 || len(failing) <= c.beyondEjection() {
		return
	}
	c.ejectable = map[*process]time.Time{}
	for _, p := range failing {
		c.ejectable[p] = time.Now()
		if since, ok := before[p]; ok {
			c.ejectable[p] = since
		}
	}
}

// ejects reports whether the service has ejection, and all nodes know that.
func (s *service) ejects() bool {
	if !s.spec.Has(schedule.Eject) {
		return false
	}
	if s.ejectsSince.IsZero() {
		return true // since its creation
	}
	uninformed := func(m *machine) bool { return m.lacksManagerSince(s.ejectsSince) }
	return !pending(promise.AtOnce, s.ejectsSince) && !slices.ContainsFunc(s.w.machines, uninformed)
}

// seesFail reports whether a process fails its checks, and its node can tell the client's.
func (c *client) seesFail(p *process) bool {
	return p.listening() && within(0, p.recovers()) && p.m.awake() && c.m.carries(p.m)
}

// beyondEjection returns how many failing tasks may keep their traffic, because "satld ejects at most half of a
// service's serving tasks". A doubtful task counts as failing, and not as good.
func (c *client) beyondEjection() int {
	var good, failing int
	for _, p := range c.s.processes {
		switch {
		case p.entered.IsZero():
		case c.countsOn(p):
			good++
		case slices.Contains(c.m.pool(c.s.name), p), p.mayBeEjected():
			failing++
		}
	}
	return max(0, failing-(good+failing)/2)
}

// mayBeEjected reports whether a process has failed, and other nodes may not know it as unhealthy.
func (p *process) mayBeEjected() bool {
	if !p.running() || p.recovers().IsZero() {
		return false
	}
	if p.answers() {
		return true
	}
	known := promise.Withdrawal(p.revision, p.symptom()).Allowed()
	return within(known, p.harmed) || within(known, p.m.asleep) || within(known, p.sparedBy(p.m))
}

// countsOn reports whether the client's node must know that a process serves, even if that is still ejected.
func (c *client) countsOn(p *process) bool {
	if !c.couldUse(p) || !p.ordered.IsZero() || !p.m.leaving.IsZero() {
		return false
	}
	return p.m.awake() && !pending(promise.Repair, p.m.asleep) && c.excuseOmission(p, target{}) == promise.None
}
