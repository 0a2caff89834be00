// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"net/netip"
	"slices"

	"satld/internal/model/condition"
)

// lookup resolves one reading of a name.
func (t *Table) lookup(q query) (addrs []netip.Addr, known bool) {
	m := t.find(q)
	switch m.best.kind {
	case byService, byAlias:
		addrs = t.serviceAddrs(&m)
	case byTasks, byTasksAlias:
		addrs = append(m.addrs(target.serves), m.addrs(target.listedUnready)...)
		addrs = append(addrs, m.addrs(q.isStartingPeer)...)
	case byContainer:
		addrs = m.addrs(target.alive)
	case byCanary, byCanaryAlias:
		addrs = m.addrs(target.fitCanary)
	default:
		// Tasks share a slot during a start-first update, and replicas can share a host name.
		addrs = m.addrs(q.isAsker, target.serves, target.stays, target.runs)
	}
	slices.SortFunc(addrs, netip.Addr.Compare)
	return slices.Compact(addrs), len(m.targets) > 0
}

// addrs returns the addresses of the targets that pass the first of the tests that any target passes.
func (m *matches) addrs(tests ...func(target) bool) (addrs []netip.Addr) {
	for _, passes := range tests {
		for _, to := range m.targets {
			if passes(to) {
				addrs = to.at.appendAddrs(addrs)
			}
		}
		if addrs != nil {
			break
		}
	}
	return addrs
}

func (q query) isAsker(to target) bool {
	return q.asker != nil && q.asker.ContainerID == to.ContainerID && to.alive()
}

// isStartingPeer reports whether a task of the asker's own service has yet to listen. It may have to find itself
// among its peers first.
func (q query) isStartingPeer(to target) bool { return q.fromService(to.record) && to.yetToListen() }

// isJoiningPeer reports whether such a task has no predecessor to stand for it. Members may count each other before they listen.
func (q query) isJoiningPeer(to target) bool {
	return q.isStartingPeer(to) && to.choice.Closed.Extent == condition.NoServer
}

// yetToListen reports whether a task is only left out until it listens.
func (to target) yetToListen() bool {
	return to.choice.Reason == condition.ReasonPortClosed && to.choice.Closed.Has(to.at.pool()) && !to.at.Nameless
}

func (to target) alive() bool { return to.choice.Alive() }

// runs reports whether the task has a process, and is no canary without traffic.
func (to target) runs() bool { return to.alive() && !to.Standby }

func (to target) hasPassed() bool { return to.runs() && to.choice.Traffic.Passed() }

// leaves reports whether the task is stopping or out of reach.
func (r *record) leaves() bool { return r.choice.Address != condition.Live }

func (to target) stays() bool { return to.runs() && !to.leaves() }

func (to target) serves() bool { return !to.Standby && to.choice.In(to.at.pool()) }

func (to target) fitCanary() bool {
	return to.choice.Serves() || to.choice.Reason == condition.ReasonStandby
}

// listedUnready reports whether NotReadyNames lists a task that does not serve.
func (to target) listedUnready() bool {
	unready := to.choice.Reason == condition.ReasonStarting || to.yetToListen() || to.choice.Broken()
	return to.NotReadyNames && unready && to.stays() && !to.at.Nameless
}

func (e Endpoint) appendAddrs(addrs []netip.Addr) []netip.Addr {
	if e.Addr6.IsValid() {
		return append(addrs, e.Addr, e.Addr6)
	}
	return append(addrs, e.Addr)
}
