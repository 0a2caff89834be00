// SPDX-License-Identifier: BSD-2-Clause

package world

import (
	"net/netip"
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/cluster/peers"
	"satld/internal/store/storepeek"
	"satld/test/internal/promise"
	"satld/test/internal/schedule"
	"satld/test/internal/sim"
)

// move is a change of address that the cluster may not have followed yet.
type move struct {
	m         *machine
	disturbed time.Time // when a fault last kept nodes from finding each other
}

// readdress plays schedule.Readdress. One machine moves at a time: nodes that all move cannot find each other.
func (w *world) readdress(m *machine, step schedule.Step) {
	if w.move != nil || w.replacing() {
		w.logf("  another node is moving")
		return
	}
	w.move = &move{m: m, disturbed: time.Now()}
	next, plug := netip.AddrFrom4([4]byte{198, 51, 100, byte(w.step)}), m.unplug()
	w.net.SetAddr(m.addr, netip.Addr{})
	w.lasts(step, func() {
		w.net.SetAddr(m.addr, next)
		plug()
	})
}

// currentAddr returns the address that the machine has now. It is invalid if it has none.
func (m *machine) currentAddr() netip.Addr { return m.w.net.Addr(m.addr) }

// moving reports whether other nodes may still look for the machine at an earlier address.
func (m *machine) moving() bool { return m.w.move != nil && m.w.move.m == m }

// observeMove treats the links of a moving machine as just repaired, until the cluster must have followed.
func (w *world) observeMove() {
	if w.move == nil {
		return
	}
	m, now := w.move.m, time.Now()
	for _, o := range w.machines {
		cutOff := count(w.machines, o.reaches) < len(w.machines) || !o.currentAddr().IsValid()
		if cutOff || !o.awake() || !o.leaving.IsZero() {
			w.move.disturbed = now
		}
		if o != m {
			m.apart[o], o.apart[m], m.separated[o], o.separated[m] = now, now, now, now
		}
	}
	if !pending(promise.NewAddress, w.move.disturbed, w.rolesChanged) {
		w.move = nil
		m.checkFollowed()
	}
}

// seeksLeader reports whether a move may keep the machine from its leader.
func (m *machine) seeksLeader() bool {
	return m.moving() || m.w.move != nil && m.w.move.m.wasManager
}

// checkFollowed requires that the leader and all tunnels have the machine's address.
func (m *machine) checkFollowed() {
	w, id, want := m.w, m.daemon.node.NodeID(), m.currentAddr().String()
	leader := w.leader()
	if leader == nil {
		w.broken(sim.Follows, "there is no leader since %v has moved", m.name)
		return
	}
	leader.daemon.node.Store().View(func(tx store.ReadTx) {
		if n := storepeek.Node(tx, id); n.Status.State != api.NodeStatus_READY || n.Status.Addr != want {
			w.broken(sim.Follows, "%v has moved to %s, and is %v at %s", m.name, want, n.Status.State, n.Status.Addr)
		}
	})
	for _, o := range w.machines {
		if i := slices.IndexFunc(o.tunnels, func(e peers.Entry) bool { return e.NodeID == id && e.Host != want }); i >= 0 {
			w.broken(sim.Follows, "%v has moved to %s, and the tunnels of %v lead to %s", m.name, want, o.name, o.tunnels[i].Host)
		}
	}
}
