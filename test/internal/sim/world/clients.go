// SPDX-License-Identifier: BSD-2-Clause

package world

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"satld/network"
	"satld/test/internal/operator"
	"satld/test/internal/promise"
	"satld/test/internal/schedule"
	"satld/test/internal/sim"
)

// way is how a client finds its service.
type way int

const (
	byPort way = iota // the port that its machine publishes
	byName
	byVirtualIP
	byRoute // see visitor
)

func (w way) String() string {
	return [...]string{byPort: "port", byName: "name", byVirtualIP: "virtual IP", byRoute: "route"}[w]
}

// client sends a request to a service at each tick. Those that use a name or a virtual IP run beside
// a task in the service's overlay network, because only then does their machine have that network.
type client struct {
	s   *service
	m   *machine
	way way

	network network.Network // zero for byPort
	addr    netip.Addr      // its own, in that network
	known   []netip.Addr    // the virtual IP, or the last answer for the name
	expires time.Time       // of that answer
	current []netip.Addr    // what the name resolves to now
	outage  time.Time       // when that last had no serving task

	sent      int
	stopwatch promise.Stopwatch
	logged    promise.Excuse         // the last one in the trace; None while all targets answer
	ejectable map[*process]time.Time // since when each of its targets should be ejected
}

func (c *client) String() string {
	return fmt.Sprintf("the %v of %s on %v", c.way, c.s.name, c.m.name)
}

// placeClients starts and ends the clients of a service.
func (s *service) placeClients() {
	s.clients = slices.DeleteFunc(s.clients, func(c *client) bool { return !c.canRun() })
	for _, m := range s.w.machines {
		for _, way := range []way{byPort, byName, byVirtualIP} {
			if slices.ContainsFunc(s.clients, func(c *client) bool { return c.m == m && c.way == way }) {
				continue
			}
			c := &client{s: s, m: m, way: way, sent: 37*int(m.name) + 12*int(way)} // so that their long requests do not coincide
			if way != byPort {
				c.network, _ = m.networkOf(s.spec)
			}
			if c.canRun() {
				s.clients = append(s.clients, c)
			}
		}
	}
}

// canRun reports whether the client has a place to run in, and gives it an address there.
func (c *client) canRun() bool {
	if c.m.off || c.m.outside || c.s.removed {
		return false
	}
	if c.way == byPort {
		return true
	}
	if n, ok := c.m.networkOf(c.s.spec); !ok || n.ID != c.network.ID {
		return false
	}
	for _, p := range c.m.processes {
		if i := slices.IndexFunc(p.addrs, c.network.Subnet.Contains); i >= 0 && p.listening() {
			c.addr = p.addrs[i]
			return true
		}
	}
	return false
}

// networkOf returns the overlay network of a spec, if the machine has it.
func (m *machine) networkOf(spec schedule.Service) (network.Network, bool) {
	if !spec.Has(schedule.Network) {
		return network.Network{}, false
	}
	for _, n := range m.networks {
		if n.Name == operator.NetworkName(spec) {
			return n, true
		}
	}
	return network.Network{}, false
}

// resolveNames asks the DNS of each node for its clients. The caller must not hold the lock, which the
// traffic table takes through the fakes. Without a daemon, the shim repeats the last answer.
func (w *world) resolveNames() {
	var lookups []func()
	w.locked(func() {
		for _, s := range w.services {
			for _, c := range s.clients {
				if c.way != byName || !c.m.awake() {
					continue
				}
				table, asker, name := c.m.daemon.table, c.addr, c.name()
				lookups = append(lookups, func() {
					addrs, _ := table.Lookup(asker, name)
					w.locked(func() { c.learn(addrs) })
				})
			}
		}
	})
	for _, lookup := range lookups {
		lookup()
	}
}

// name returns what the client asks DNS for. It has only borrowed a task's address, and a task may resolve its own
// service to itself even while it is out of traffic. "tasks." lists the same endpoints without that rule.
func (c *client) name() string {
	name := c.s.name + "." + c.network.Name
	if p := c.m.processAt(c.addr); p != nil && p.service != nil && p.service.name == c.s.name && !p.routed {
		return "tasks." + name
	}
	return name
}

// learn records what the name resolves to. The client keeps an answer with addresses for its whole TTL.
func (c *client) learn(addrs []netip.Addr) {
	c.current = addrs
	serves := func(a netip.Addr) bool {
		p := c.m.processAt(a)
		return p != nil && p.answers() && !p.recovering()
	}
	tasks := addrs
	if vip := c.m.claims.virtualIP(c.s.id, c.network.ID); slices.Contains(addrs, vip) {
		tasks = c.m.redirect(vip)
	}
	if !slices.ContainsFunc(tasks, serves) {
		c.outage = time.Now()
	}
	if len(c.known) == 0 || time.Now().After(c.expires) {
		c.known, c.expires = addrs, time.Now().Add(promise.NameTTL.Promised)
	}
}

// target is where a request can arrive.
type target struct {
	p      *process   // nil if the request is refused
	addr   netip.Addr // to which the client's machine sends it
	cached bool       // DNS no longer returns the address that the client uses
}

// targets returns all places at which the next request can arrive. There is at least one.
func (c *client) targets() (all []target) {
	switch c.way {
	case byPort:
		for _, e := range c.m.pools[operator.Port(c.s.name)] {
			all = append(all, target{p: c.m.processAt(e.Addr()), addr: e.Addr()})
		}
	case byName:
		for _, a := range c.known {
			all = append(all, c.through(a, !slices.Contains(c.current, a))...)
		}
	case byVirtualIP:
		if vip := c.m.claims.virtualIP(c.s.id, c.network.ID); vip.IsValid() {
			all = c.through(vip, false)
		}
	}
	if len(all) == 0 {
		return []target{{}}
	}
	return all
}

// through returns the targets behind an address in the client's network.
func (c *client) through(addr netip.Addr, cached bool) (all []target) {
	for _, a := range c.m.redirect(addr) {
		all = append(all, target{p: c.m.processAt(a), addr: a, cached: cached})
	}
	if len(all) == 0 {
		return []target{{cached: cached}}
	}
	return all
}

// ask sends a request to the next target. It judges all targets, so that a larger pool does not widen an allowance.
func (c *client) ask() {
	if c.way == byName && c.expires.IsZero() {
		return // it has not asked DNS yet
	}
	targets := c.targets()
	c.watchEjection(targets)
	c.watchOverload()
	c.sent++
	c.s.w.tally.Sent++
	failing := false
	for i, t := range targets {
		chosen := i == c.sent%len(targets)
		if p := c.answerer(t); p == nil {
			failing = true
			c.fail(t, chosen)
		} else if chosen {
			p.accept(c)
		}
	}
	if !failing {
		c.logged = promise.None
	}
}

// fail judges a target at which requests fail, and counts the request if it has gone there.
func (c *client) fail(t target, chosen bool) {
	w := c.s.w
	excuse, healthy := c.excuse(t)
	excuse = c.limit(excuse, t)
	if excuse == promise.None {
		w.tally.Failed[excuse]++
		w.broken(sim.Request, "%v %s, although %v is healthy", c, c.describe(t), healthy)
		return
	}
	if !chosen {
		return
	}
	w.tally.Failed[excuse]++
	if excuse.Avoidable() && excuse != c.logged {
		w.logf("    %v %s: %v", c, c.describe(t), excuse)
	}
	c.logged = excuse
}

// answerer returns the process that takes a request to a target, or nil if the request fails.
func (c *client) answerer(t target) *process {
	p, from := t.p, c.m
	if p == nil || !from.carries(p.m) {
		return nil
	}
	if next, relayed := c.relayOf(t); relayed {
		p, from = next, p.m
	}
	if p == nil || p.service.name != c.s.name || !c.servedBy(p) || !from.carries(p.m) {
		return nil
	}
	return p
}

// relayOf reports whether the machine of a target passes the next request on, and returns the process there, or nil.
func (c *client) relayOf(t target) (next *process, relayed bool) {
	relay := t.p.m.relays[t.addr]
	if t.p.m == c.m || len(relay) == 0 {
		return nil, false
	}
	return t.p.m.processAt(relay[c.sent%len(relay)]), true
}

// servedBy reports whether a process would answer the client. Only the published port can be wrong.
func (c *client) servedBy(p *process) bool {
	if c.way == byPort {
		return p.answers() && !p.refuses()
	}
	if c.way == byRoute {
		return p.answers()
	}
	return p.answers() && slices.ContainsFunc(p.addrs, c.network.Subnet.Contains)
}

// describe says why a request to a target fails.
func (c *client) describe(t target) string {
	ago := func(at time.Time) time.Duration { return time.Since(at).Round(100 * time.Millisecond) }
	switch p := t.p; {
	case p == nil:
		return "refuses requests"
	case !c.m.carries(p.m):
		return fmt.Sprintf("leads to %v, which it has not reached for %v", p, ago(c.m.carried[p.m]))
	case !p.signalled.IsZero():
		return fmt.Sprintf("leads to %v, which was stopped %v ago", p, ago(p.signalled))
	case !p.exit.At.IsZero():
		return fmt.Sprintf("leads to %v, which ended %v ago", p, ago(p.exit.At))
	case within(0, p.recovers()):
		return fmt.Sprintf("leads to %v, which has failed for %v", p, ago(p.harmed))
	}
	return fmt.Sprintf("leads to %v, which does not listen", t.p)
}
