// SPDX-License-Identifier: BSD-2-Clause

package world

import (
	"slices"

	"satld/test/internal/schedule"
	"satld/test/internal/sim"
)

// hasMembers reports whether each slot of the service has its own data.
func (s *service) hasMembers() bool {
	data := s.spec[schedule.Volume]
	return !s.spec.Has(schedule.Global) && (data == schedule.NamedVolume || data == schedule.Directory)
}

// majority returns how many members must keep serving, or 0.
func (s *service) majority() int {
	if !s.hasMembers() || !s.spec.HasRolloutRules() || s.replicas() < 3 {
		return 0
	}
	return s.replicas()/2 + 1
}

// checkQuorum judges a new order to stop a process.
func (s *service) checkQuorum(p *process) {
	if !p.healthy() || !p.served() || p.unready() || s.overrulesQuorum(p) {
		return
	}
	var slots []int
	for _, o := range s.processes {
		if o.seemsToServe() && !slices.Contains(slots, o.slot) {
			slots = append(slots, o.slot)
		}
	}
	if len(slots) < s.majority() {
		s.w.broken(sim.Quorum, "%v is told to stop, and only the slots %v of %d serve", p, slots, s.replicas())
	}
}

// seemsToServe reports whether a member serves its peers, or has failed too recently for the leader to know.
func (p *process) seemsToServe() bool {
	if !p.ordered.IsZero() && p.running() {
		return false
	}
	connected := !p.m.isolated() || p.m.leads()
	return within(0, p.trusted) || connected && p.answers() && p.passed()
}

// overrulesQuorum reports whether the operator has asked for a member's stop, whatever becomes of the majority.
func (s *service) overrulesQuorum(p *process) bool {
	node := p.m.spec
	switch {
	case s.removing, p.backup != nil, p.surplus, p.m.outside, !p.m.leaving.IsZero():
		return true
	case p.slot == 1 && within(patience, s.moved):
		return true
	case p.outdated && s.spec.AllAtOnce(s.replicas()):
		return true
	}
	return !node.drained.IsZero() && node.deadline == 0
}

// checkRemovedSlot judges a new order to stop a process: a scale-down removes only the members above the new number.
func (s *service) checkRemovedSlot(p *process) {
	if s.hasMembers() && p.surplus && !s.removing && p.slot <= s.fewestReplicasFor(p) {
		s.w.broken(sim.HighestSlot, "%v is removed, although the service keeps %d replicas", p, s.replicas())
	}
}

// fewestReplicasFor returns the lowest number of replicas since the task of a process was created.
func (s *service) fewestReplicasFor(p *process) int {
	fewest := s.replicas()
	for i, spec := range s.specs {
		if !s.specTimes[i].Before(p.planned) {
			fewest = min(fewest, spec[schedule.Replicas])
		}
	}
	for _, asked := range s.scalings {
		if !asked.sent.Before(p.planned) {
			fewest = min(fewest, asked.replicas)
		}
	}
	return fewest
}
