// SPDX-License-Identifier: BSD-2-Clause

package world

import (
	"net/netip"
	"slices"
	"time"

	"satld/internal/host/sockets"
	"satld/test/internal/schedule"
	"satld/test/internal/sim"
	"satld/traffic"
)

const (
	closing  = 4 * time.Second // of an idle connection, from its task's withdrawal
	silence  = 3 * time.Second // that a task which is ejected for a timeout has left until then
	idlePort = 1               // its client's
)

// keepConnection plays a client of a machine that keeps an idle connection to one task, and judges whether that ends in time.
func (s *service) keepConnection(m *machine) {
	pool := slices.DeleteFunc(m.pool(s.name), func(p *process) bool { return p == nil || !p.answers() || !m.carries(p.m) })
	for _, p := range s.running() {
		if p.m == m && m.reachesLeader() {
			p.toldUnready = p.unready()
		}
		if p.m == m && !s.coveredOnItsNode(p) {
			p.alone = time.Now()
		}
	}
	i := slices.IndexFunc(s.processes, func(p *process) bool { _, connected := p.clients[m]; return connected })
	if i < 0 {
		if len(pool) > 0 {
			p := pool[int(m.name)%len(pool)]
			if p.clients == nil {
				p.clients = map[*machine]time.Time{}
			}
			p.clients[m] = time.Time{}
		}
		return
	}
	p := s.processes[i]
	if !p.running() && m.reaches(p.m) {
		delete(p.clients, m)
		return
	}
	why, others := "", slices.ContainsFunc(pool, func(o *process) bool { return o != p })
	switch {
	case !others || slices.Contains(m.pool(s.name), p):
	case p.m.isolated() && m.awake() && !m.isolated() && p.m.unpluggedAlone(m) && p.knownTo[m].After(p.m.together[m]):
		why = "its machine is lost"
	case p.backup != nil: // it has left the pool to drain, not for its health
	case p.m.awake() && m == p.m && within(0, p.recovers()) && !within(traffic.RecoveryGrace, p.alone) && p.ordered.IsZero() && !p.unready() && p.m.leaving.IsZero() &&
		!slices.ContainsFunc(s.specs, func(c schedule.Service) bool { return c.Has(schedule.KeepConnections) }):
		why = "it is withdrawn"
	}
	switch since := p.clients[m]; {
	case why == "":
		p.clients[m] = time.Time{}
	case since.IsZero():
		p.clients[m] = time.Now()
	case within(0, p.timesOutUntil()) && within(closing+silence, since):
	case within(0, p.timesOutUntil()) && !p.crowded.IsZero() && within(overloadMemory+closing+silence, since): // it still counts as busy
	case !within(closing, since):
		s.w.broken(sim.Connection, "the connection through %v to %v is still open, although %s", m.name, p, why)
	}
}

// coveredOnItsNode reports whether the node of a process surely knows another task that serves. A task that fails
// open does not serve, and neither does a last resort.
func (s *service) coveredOnItsNode(p *process) bool {
	if s.spec.Has(schedule.FailOpen) {
		return false
	}
	return slices.ContainsFunc(p.m.pool(s.name), func(o *process) bool {
		if o == nil || o == p {
			return false
		}
		lastResort := s.spec.Has(schedule.Preset) && !o.healthy()
		return p.m.carries(o.m) && o.m.awake() && !lastResort
	})
}

// unpluggedAlone reports whether the machine is the only one that another has not reached for a while.
func (m *machine) unpluggedAlone(from *machine) bool {
	return !within(reconnection, from.asleep) && !slices.ContainsFunc(m.w.machines, func(o *machine) bool {
		return o != m && (within(reconnection, from.apart[o]) || within(reconnection, o.asleep))
	})
}

// connections returns the sockets of the process. They are too idle to prolong a drain.
func (p *process) connections() (conns []sockets.Conn) {
	for m := range p.clients {
		conns = append(conns, sockets.Conn{Remote: netip.AddrPortFrom(m.addr, idlePort), Inbound: true, Idle: time.Hour, Asked: time.Hour})
	}
	return conns
}

// reset ends the connection through a machine, and judges that decision of a node.
func (p *process) reset(through, by *machine) {
	if _, connected := p.clients[through]; !connected {
		return
	}
	delete(p.clients, through)
	p.m.w.logf("    %v resets the connection through %v to %v", by.name, through.name, p)
	if within(2*tick, by.asleep) {
		return // it may have decided that before it was frozen
	}
	s := p.service
	routed := func(o *process) bool {
		return o != p && (slices.Contains(by.pool(s.name), o) || within(suspicion, o.knownTo[by]))
	}
	stops := !p.ordered.IsZero() || !p.signalled.IsZero() || p.backup != nil
	wanted := by == p.m || !stops && p.recovers().IsZero() && !p.unready() && !p.toldUnready
	knownToHaveEnded := !p.running() && (p.m.awake() || p.givenUp())
	if wanted && !knownToHaveEnded && !slices.ContainsFunc(s.processes, routed) && !s.removing && !s.removed {
		s.w.broken(sim.Connection, "%v resets a connection to %v, which is the last task", by.name, p)
	}
	keepsUnhealthy := s.spec.Has(schedule.FailOpen) || s.spec.Has(schedule.Preset)
	if by == p.m && p.answers() && within(recovery/2, p.alone) && p.withdrawn.Add(time.Second).Before(p.alone) && !keepsUnhealthy {
		s.w.broken(sim.Connection, "%v resets a connection to %v, which recovers with the rest of its service", by.name, p)
	}
	if p.recovers().IsZero() && p.crowded.IsZero() && p.running() && !within(reconnection, by.separated[p.m]) {
		s.w.broken(sim.Connection, "%v resets a connection to %v, which has never failed", by.name, p)
	}
}

// lose resets the connections through the machine to the tasks that its daemon has lost.
func (d *daemon) lose(addrs []netip.Addr) {
	d.m.w.locked(func() {
		for _, s := range d.m.w.services {
			for _, p := range s.processes { // a restarted task has several
				if !d.dead && slices.ContainsFunc(p.addrs, func(a netip.Addr) bool { return slices.Contains(addrs, a) }) {
					p.reset(d.m, d.m)
				}
			}
		}
	})
}
