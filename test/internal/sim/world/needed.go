// SPDX-License-Identifier: BSD-2-Clause

package world

import (
	"slices"

	"satld/test/internal/promise"
	"satld/test/internal/schedule"
)

// strandedBy reports whether a process had to stop, and a task remains that serves only other clients.
func (c *client) strandedBy(p *process) bool {
	leaves := !p.ordered.IsZero() || !p.m.leaving.IsZero()
	if !leaves || p.wronglyChosen {
		return false
	}
	return slices.ContainsFunc(c.s.processes, func(o *process) bool {
		serves := o != p && o.routed && o.answers() && c.m.reaches(o.m)
		return serves && !c.canReach(o)
	})
}

// canReach reports whether a process has the client's port or network, and a data path to its machine.
func (c *client) canReach(p *process) bool { return c.m.carries(p.m) && c.servedBy(p) }

// hadAlternative reports whether clients depend on a process that was just told to stop, while the leader
// could have waited, or chosen one on which none depends.
func (s *service) hadAlternative(p *process) bool {
	if s.hasData(s.spec) || s.spec.Has(schedule.Canaries) || !s.pathsKnown() {
		return false
	}
	tasks := slices.DeleteFunc(s.running(), func(o *process) bool { return o != p && (!o.ordered.IsZero() || !o.routed) })
	if slices.ContainsFunc(tasks, (*process).inDoubt) || !s.dependsOn(p, tasks) {
		return false
	}
	if s.couldWait(p, tasks) {
		return true
	}
	return slices.ContainsFunc(tasks, func(o *process) bool { return s.couldStopInstead(o, p) && !s.dependsOn(o, tasks) })
}

// couldWait reports whether a scale-down has stopped the only one of some tasks to which a client has a data path, before its time.
func (s *service) couldWait(p *process, tasks []*process) bool {
	emptiesSlot := p.surplus && count(s.running(), func(o *process) bool { return o.slot == p.slot }) == 1
	upToDate := !p.outdated && p.revision == s.spec.Revision()
	if !emptiesSlot || !upToDate || !within(promise.ScaleDownWait.Promised-tick, s.changed) {
		return false
	}
	return slices.ContainsFunc(s.clients, func(c *client) bool {
		return c.canReach(p) && count(tasks, func(o *process) bool { return c.m.carries(o.m) }) == 1
	})
}

// inDoubt reports whether the leader may rank a process by more than who reaches it.
func (p *process) inDoubt() bool {
	return p.refuses() || within(reconnection, p.troubled) || !p.m.takes(p.service.spec) || !p.m.leaving.IsZero()
}

// couldStopInstead reports whether the scale-down or the update that stops p could have taken o.
func (s *service) couldStopInstead(o, p *process) bool {
	if o.slot == p.slot {
		return false
	}
	if p.surplus {
		return o.revision == p.revision || s.replicas() > 1 // a sole survivor must be proven
	}
	oneByOne := s.spec.Has(schedule.StopFirst) && s.spec[schedule.Parallelism] == 1
	lacksNetwork := func(t *process) bool { return t.revision[schedule.Network] != s.spec[schedule.Network] }
	return oneByOne && s.spec.Has(schedule.Network) && lacksNetwork(o) && !lacksNetwork(p)
}

// dependsOn reports whether a client reaches only p of some tasks.
func (s *service) dependsOn(p *process, tasks []*process) bool {
	return slices.ContainsFunc(s.clients, func(c *client) bool { return c.canReach(p) && count(tasks, c.canReach) == 1 })
}

// pathsKnown reports whether the leader must know the state of all data paths to the service's tasks.
func (s *service) pathsKnown() bool {
	for _, m := range s.w.machines {
		for _, o := range s.running() {
			justBroken := !m.carries(o.m) && pending(promise.PathLoss, m.carried[o.m], o.returned, m.unled)
			justRepaired := m.carries(o.m) && pending(promise.Repair, m.separated[o.m])
			if justBroken || justRepaired {
				return false
			}
		}
	}
	return true
}
