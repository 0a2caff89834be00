// SPDX-License-Identifier: BSD-2-Clause

package world

import (
	"net/netip"
	"path/filepath"
	"slices"
	"time"

	"satld/cluster/peers"
	"satld/gateway/proxy"
	"satld/internal/util/loop"
	"satld/network"
	"satld/test/internal/promise"
	"satld/test/internal/schedule"
	"satld/traffic/redirect"
)

// machine is what outlives a daemon.
type machine struct {
	w       *world
	name    schedule.Node
	addr    netip.Addr // its first one, see currentAddr
	dir     string
	daemon  *daemon      // nil while none runs
	gateway *proxy.Proxy // nil while it knows no route
	booted  time.Time    // when it was last off or outside
	off     bool
	outside bool // it has left the cluster, or is a new machine that has not joined
	boots   int
	leaving time.Time // when its shutdown began; zero unless one is under way

	processes  map[string]*process // by container ID
	images     map[string]bool
	pullsStall time.Time // until then
	networks   map[string]network.Network
	leases     map[string][]network.Attachment // by container ID
	lastLease  netip.Addr
	pools      map[uint16][]netip.AddrPort // of the packet filter, by published port
	relays     map[netip.Addr][]netip.Addr // likewise, see relaysOf
	virtual    redirect.Virtual            // likewise
	claims     claims
	tunnels    []peers.Entry
	disk       disk
	waiting    int // how many tasks it has that hold their reservations, and may not start yet

	saved map[*process]time.Time // when they were last in its pools before a boot, which its saved routes outlast

	spec    nodeSpec
	removed time.Time // when the operator last began to remove its node by force

	// When each of these was last the case.
	asleep, woken, led, unled, unready, left, unmanaged time.Time
	informed                                            time.Time              // it did not lack a manager
	hindered                                            time.Time              // see faultHidesLeader
	withoutDetour                                       time.Time              // hindered, and no other node could connect it to the managers
	alone, linked                                       time.Time              // it reached no other machine, or some
	separated, carried                                  map[*machine]time.Time // by the link or the data path, or by neither
	apart, together                                     map[*machine]time.Time

	unledSince time.Time // the start of the last such period

	wasManager  bool // when its daemon last ran
	roleChanges []time.Time

	managers    int       // how many it reaches
	lostManager time.Time // when that number last fell, or the search for a manager could begin
}

func newMachine(w *world, name schedule.Node) *machine {
	own := network.Network{
		ID: network.DefaultID, Name: network.DefaultName, Bridge: network.DefaultName,
		Subnet: netip.MustParsePrefix("10.88.0.0/20"), Gateway: netip.MustParseAddr("10.88.0.1"),
	}
	return &machine{
		w: w, name: name, addr: netip.AddrFrom4([4]byte{192, 0, 2, byte(name)}), dir: filepath.Join(w.Dir, name.String()),
		processes: map[string]*process{}, images: map[string]bool{}, networks: map[string]network.Network{own.ID: own},
		leases: map[string][]network.Attachment{}, lastLease: own.Gateway, saved: map[*process]time.Time{}, together: map[*machine]time.Time{}, apart: map[*machine]time.Time{},
		separated: map[*machine]time.Time{}, carried: map[*machine]time.Time{},
	}
}

func (m *machine) awake() bool             { return m.daemon != nil && m.daemon.thawed == nil && !m.outside }
func (m *machine) leads() bool             { return m.awake() && m.daemon.node.Leader() }
func (m *machine) manages() bool           { return m.awake() && m.daemon.node.Manager() }
func (m *machine) reaches(o *machine) bool { return m.w.net.Linked(m.addr, o.addr) }

func (m *machine) reachesLeader() bool {
	return slices.ContainsFunc(m.w.machines, func(o *machine) bool { return o.leads() && m.reaches(o) })
}

// isolated reports whether the machine reaches no other one.
func (m *machine) isolated() bool { return count(m.w.machines, m.reaches) == 1 }

// changesManager reports whether the machine is a worker that may still wait for a manager that is gone.
func (m *machine) changesManager() bool {
	return !m.manages() && pending(promise.ManagerSwitch, m.lostManager)
}

// lacksManager reports whether the machine has no manager with a leader, or has not had the time to connect to one.
func (m *machine) lacksManager() bool { return pending(promise.Repair, m.unled) || m.changesManager() }

// lacksManagerSince reports whether news of a time may not have passed between the machine and a manager yet.
func (m *machine) lacksManagerSince(t time.Time) bool {
	return m.lacksManager() && m.informed.Before(t.Add(promise.AtOnce.Allowed()))
}

// observe records the machine's condition.
func (m *machine) observe() {
	now := time.Now()
	if m.off || m.outside {
		m.booted = now
	}
	if !m.awake() {
		m.asleep = now
	} else {
		m.woken = now
	}
	if !m.manages() || m.moving() { // it opens its store again
		m.unmanaged = now
	}
	if m.awake() && m.manages() != m.wasManager {
		m.wasManager, m.roleChanges = m.manages(), append(m.roleChanges, now)
	}
	if !m.awake() || !m.reachesLeader() || m.seeksLeader() {
		if !within(reconnection, m.unled) {
			m.unledSince = now
		}
		m.unled = now
	}
	if m.spec.unready || m.unready.After(now.Add(-reconnection)) && m.unled.Equal(now) { // it cannot learn otherwise
		m.unready = now
	}
	managers := count(m.w.machines, func(o *machine) bool { return o.manages() && m.reaches(o) && o.reachesLeader() })
	unreached := slices.ContainsFunc(m.w.machines, func(o *machine) bool { return o.wasManager && !m.reaches(o) })
	leaderReturns := m.managers == 0 && managers > 0
	if managers < m.managers || leaderReturns && unreached {
		m.lostManager = now
	}
	m.managers = managers
	if m.faultHidesLeader() {
		m.hindered = now
		if !m.hasDetour() {
			m.withoutDetour = now
		}
	}
	if !m.lacksManager() {
		m.informed = now
	}
	if m.isolated() {
		m.alone = now
	} else {
		m.linked = now
	}
	for _, p := range m.processes {
		p.observe()
	}
	for _, o := range m.w.machines {
		if m.carries(o) {
			m.carried[o] = now
		} else {
			m.separated[o] = now
		}
		if !m.reaches(o) {
			m.apart[o] = now
			continue
		}
		if m.together[o] = now; o.manages() && o.reachesLeader() {
			m.led = now
		}
	}
}

// inTouch reports whether the daemons of both machines could talk for all of the last d.
func (m *machine) inTouch(o *machine, d time.Duration) bool {
	return !within(d, m.asleep) && !within(d, o.asleep) && !within(d, m.apart[o])
}

// unplug breaks all links of the machine.
func (m *machine) unplug() (repair func()) {
	var repairs []func()
	for _, o := range m.w.machines {
		repairs = append(repairs, m.w.net.Cut(m.addr, o.addr))
	}
	return func() {
		for _, repair := range repairs {
			repair()
		}
	}
}

// losePower drops everything but the disk.
func (m *machine) losePower() {
	m.off, m.pools, m.relays, m.virtual = true, nil, nil, redirect.Virtual{}
	m.gateway = nil
	m.boots++
	for _, p := range m.processes {
		p.dropAll(promise.LostMachine)
		p.end(-1, "loses power")
		p.routed = false
	}
	for _, s := range m.w.services {
		for _, p := range s.processes {
			m.saved[p] = loop.Later(m.saved[p], p.knownTo[m])
			delete(p.knownTo, m)
			delete(p.clients, m)
		}
	}
	clear(m.leases)
}
