// SPDX-License-Identifier: BSD-2-Clause

package world

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"satld/internal/util/loop"
	"satld/jail"
	"satld/network"
	"satld/test/internal/operator"
	"satld/test/internal/schedule"
	"satld/test/internal/sim"
)

// How long satld may take to notice a change. See docs/reference/health/healthchecks.md and docs/reference/cluster.md.
const (
	propagation  = time.Second             // of a verdict to other nodes
	suspicion    = 2500 * time.Millisecond // of a lost machine
	orderDelay   = time.Second             // from the order to stop until the task leaves its own node's pool
	recovery     = 10 * time.Second        // of a task that passes again: a probe that hangs, and an interval
	lasting      = 25 * time.Second        // of a failure without a leader, until the node may restart the task
	reconnection = 20 * time.Second        // of nodes to each other, with their back-off
)

// checkSpec judges the container that a process gets.
func (p *process) checkSpec(spec jail.Spec) {
	name := operator.NetworkName(p.revision)
	if p.revision.Has(schedule.Network) && !slices.ContainsFunc(p.m.leases[spec.ID], func(a network.Attachment) bool { return p.m.networks[a.NetworkID].Name == name }) {
		p.m.w.broken(sim.AsSpecified, "%v is not in %s", p, name)
	}
	name = fmt.Sprint("file", p.revision[schedule.Files])
	if p.revision.Has(schedule.Files) && count(spec.Files, func(f jail.File) bool { return string(f.Data) == name }) != 2 {
		p.m.w.broken(sim.AsSpecified, "%v lacks the secret or config %s", p, name)
	}
}

// checkAddresses judges a process that may have inherited the addresses of another.
func (p *process) checkAddresses() {
	for _, o := range p.m.processes {
		shared := slices.ContainsFunc(o.addrs, func(a netip.Addr) bool { return slices.Contains(p.addrs, a) })
		if o != p && shared && o.listening() {
			p.m.w.broken(sim.AsSpecified, "%v starts with an address of %v", p, o)
		}
	}
	n, attached := p.m.networkOf(p.revision)
	if !attached || p.service.name != schedule.Members || p.revision[schedule.Volume] != schedule.NamedVolume {
		return
	}
	for _, o := range slices.Backward(p.service.processes) {
		if o == p || o.slot != p.slot {
			continue
		}
		lost := slices.ContainsFunc(o.addrs, func(a netip.Addr) bool { return n.Subnet.Contains(a) && !slices.Contains(p.addrs, a) })
		if lost && o.m == p.m {
			p.m.w.broken(sim.AsSpecified, "%v lacks the address of %v", p, o)
		}
		return
	}
}

// checkPort judges the port at which a probe or a client arrives.
func (p *process) checkPort(port, want uint16) {
	if port != want {
		p.m.w.broken(sim.AsSpecified, "%v is asked on %d instead of %d", p, port, want)
	}
}

// checkStart judges the start of a process.
func (s *service) checkStart(p *process) {
	p.checkWriters()
	p.checkData()
	p.checkCopy()
	p.checkAddresses()
	p.checkHasFixed()
	s.w.readSpecs()
	p.checkReplica()
	p.checkBackups()
	p.checkResumed()
	s.checkBudget(p)
}

// checkBudget counts the crashes in the slot of a process that starts.
func (s *service) checkBudget(p *process) {
	hasDependency := s.spec.Has(schedule.AfterDB) || s.spec.Has(schedule.Migration)
	if s.spec.Has(schedule.RequiresDB) || hasDependency && s.spec.Has(schedule.Preset) {
		return // some of its crashes may be excused
	}
	crashes := 0
	for _, o := range s.processes {
		if o == p || o.demands != p.demands || o.slot != p.slot || p.slot == 0 && o.m != p.m {
			continue
		}
		// A node that is lost or drained costs no attempt, and a new spec has a full budget.
		counted := o.taskID == p.taskID || o.started.After(loop.Later(s.changed, loop.Later(o.m.unled, p.m.unled)))
		drained := o.m.spec.deadline != 0
		if o.crashed() && o.revision == p.revision && counted && !o.released && !drained {
			crashes++
		}
	}
	if most := p.revision[schedule.Attempts]; most > 0 && crashes > most && p.revision == s.spec.Revision() {
		s.w.broken(sim.Budget, "%v starts after %d crashes, with MaxAttempts %d", p, crashes, most)
	}
}

// checkWriters looks for another process with the data of one that starts, also in a removed service.
func (p *process) checkWriters() {
	for _, s := range p.m.w.services {
		for _, o := range s.running() {
			givenUp := o.m != p.m && o.started.Before(o.m.left) // by the removal of its node
			if o != p && p.sameData(o) && !givenUp {
				s.w.broken(sim.OneWriter, "%v starts while %v runs", p, o)
			}
		}
	}
}

// checkStop judges the first signal to a process.
func (s *service) checkStop(p *process) {
	s.w.readSpecs()
	s.checkShutdown(p)
	s.checkRerouted(p)
	if s.release(); p.released || len(p.knownTo) == 0 {
		return
	}
	decided := p.withdrawn
	if p.routed {
		decided = time.Now()
	}
	if decided.Sub(p.m.led) > 5*time.Second && p.recovers().After(p.m.led) && p.m.asleep.Before(p.m.led) && !p.m.reachesLeader() && p.ordered.IsZero() &&
		(within(lasting, p.harmed) || within(lasting, p.m.led)) {
		s.w.broken(sim.Irreplaceable, "%v is stopped, but its node has had no leader for %v", p, time.Since(p.m.led).Round(tick))
	}
	if s.eligible(p) && !s.seemedCovered(p, decided) && !slices.ContainsFunc(s.processes, func(o *process) bool {
		return o != p && o.answers() && o.routed && (o.m == p.m || !o.m.isolated())
	}) {
		s.w.broken(sim.LastTask, "%v is stopped, and no other task serves", p)
	}
}

// eligible reports whether a process has served, and nothing justifies keeping traffic from it.
func (s *service) eligible(p *process) bool {
	return p.healthy() && p.served() && !p.released && !within(reconnection, loop.Later(p.m.unready, p.wasUnready))
}

// seemedCovered reports whether another task served when p left its pool, or had failed too recently for
// the leader to know. If p's node was out of touch, the order can be that much older.
func (s *service) seemedCovered(p *process, left time.Time) bool {
	decided := left.Add(-orderDelay)
	if p.m.unled.After(left.Add(-reconnection)) && p.m.unledSince.Before(decided) {
		decided = p.m.unledSince.Add(-orderDelay)
	}
	if !p.ordered.IsZero() && p.ordered.Add(-tick).Before(decided) { // its node has waited for others
		decided = p.ordered.Add(-tick)
	}
	return slices.ContainsFunc(s.processes, func(o *process) bool {
		return o != p && o.trusted.After(decided) && (o.released || o.troubled.After(decided))
	})
}

// observe records whether the leader may take the process for a serving one.
func (p *process) observe() {
	now := time.Now()
	if p.routed && p.running() && (!p.m.isolated() || p.m.leads()) {
		p.trusted = now.Add(suspicion)
	}
	if p.unready() {
		p.lastUnready = now
	}
	p.dropCutOff()
	p.serveCrowd()
	if p.heldBack || within(reconnection, p.wasUnready) && p.m.unled.Equal(now) {
		p.wasUnready = now
	}
	if !p.signalled.IsZero() {
		return
	}
	if within(recovery, p.recovers()) || !p.running() || p.unready() || !p.m.awake() || count(p.m.w.machines, p.m.reaches) < len(p.m.w.machines) {
		p.troubled = now
	}
}

// checkPool judges which tasks a machine has behind a published port.
func (s *service) checkPool(m *machine) {
	if !m.awake() {
		s.checkRelays(m)
	}
	pool := m.pool(s.name)
	for i, p := range pool {
		switch {
		case p != nil && m.stale(p):
			continue
		case p == nil || !p.passed():
			s.w.broken(sim.Unproven, "%v routes %s to %v, which has not passed", m.name, s.name, p)
			return
		case p.service.name != s.name:
			s.w.broken(sim.Request, "%v routes %s to %v", m.name, s.name, p)
		case p.service.unpromoted(p) && s.spec.Has(schedule.Standby):
			s.w.broken(sim.Unpromoted, "%v routes to %v before its promotion", m.name, p)
		}
		p.checkListens(m, pool)
		p.checkPort(m.pools[operator.Port(s.name)][i].Port(), operator.TargetPort(p.revision))
		reconnected := m.reaches(p.m) && p.knownTo[m].Before(m.apart[p.m])
		if p.knownTo[m].IsZero() || reconnected {
			p.learnedBy[m] = time.Now()
		}
		p.knownTo[m] = time.Now()
	}
}

// checkListens judges a process in a pool of its own machine. With the preset, one that refuses its clients gives way.
func (p *process) checkListens(m *machine, pool []*process) {
	if p.m != m || !p.refuses() || !p.healthy() || !p.service.spec.HasRolloutRules() {
		return
	}
	listens := func(o *process) bool { return o != nil && o.m == m && !o.refuses() && o.healthy() }
	if i := slices.IndexFunc(pool, listens); i >= 0 {
		m.w.broken(sim.Request, "%v routes to %v, whose port is closed, beside %v", m.name, p, pool[i])
	}
}

// stale reports whether the machine may route to a process only because an earlier one had its address.
func (m *machine) stale(p *process) bool {
	if p.m == m && p.passed() {
		return false // a node needs no leader to know its own tasks
	}
	restarted := slices.ContainsFunc(p.service.processes, func(o *process) bool {
		known := !o.knownTo[m].IsZero() || o.served() // the directory also has tasks that a node avoids
		return o != p && o.taskID == p.taskID && known
	})
	if restarted && !m.inTouch(p.m, reconnection) {
		return true
	}
	return within(reconnection, m.unled) && slices.ContainsFunc(m.w.services, func(s *service) bool {
		return slices.ContainsFunc(s.processes, func(o *process) bool {
			return o != p && loop.Later(o.knownTo[m], m.saved[o]).After(m.unledSince.Add(-propagation)) && slices.ContainsFunc(o.addrs, func(a netip.Addr) bool { return m.processAt(a) == p })
		})
	})
}
