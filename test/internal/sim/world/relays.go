// SPDX-License-Identifier: BSD-2-Clause

package world

import (
	"net/netip"
	"slices"
	"time"

	"satld/test/internal/operator"
	"satld/test/internal/sim"
	"satld/traffic/redirect"
)

// unnoticed is how long a node may be without its daemon until all others know, if none of them stops a task.
const unnoticed = time.Minute

// relaysOf returns where a packet filter leads the connections of other nodes to each relayed address.
func relaysOf(v redirect.Virtual) map[netip.Addr][]netip.Addr {
	relays := make(map[netip.Addr][]netip.Addr)
	for _, p := range v.Pools {
		for _, a := range p.Addrs {
			if slices.Contains(v.Relayed, a) && len(relays[a]) == 0 {
				relays[a] = p.Endpoints
			}
		}
	}
	return relays
}

// checkRelays judges what the clients of a machine without a daemon get from the tasks that have stopped since.
func (s *service) checkRelays(m *machine) {
	before := m.woken.Add(-reconnection)
	for _, e := range m.pools[operator.Port(s.name)] {
		p := m.processAt(e.Addr())
		if p == nil || p.service != s || p.m == m || p.knownTo[m].IsZero() || p.started.After(m.woken) || p.running() && p.signalled.IsZero() {
			continue
		}
		relay := p.m.relays[e.Addr()]
		for _, a := range relay {
			if o := p.m.processAt(a); o != nil && o.service != s && !p.m.stale(o) && p.m.awake() {
				s.w.broken(sim.Request, "%v relays the address of %v to %v", p.m.name, p, o)
			}
		}
		stopped, noticed := p.signalled, m.daemon == nil && !p.harmed.After(before)
		if stopped.IsZero() {
			stopped, noticed = p.exit.At, false
		}
		switch {
		case len(relay) > 0, len(p.m.pool(s.name)) == 0, slices.Contains(p.m.pool(s.name), p):
		case !stopped.After(m.woken.Add(tick)), within(tick, stopped), !noticed && within(unnoticed, m.woken):
		case p.m.unled.After(before), p.m.apart[m].After(before), m.left.After(before):
		default:
			s.w.broken(sim.Request, "%v routes to %v, which has stopped, and %v does not relay that", m.name, p, p.m.name)
		}
	}
}
