// SPDX-License-Identifier: BSD-2-Clause

package world

import (
	"net/netip"
	"slices"
	"time"

	"satld/internal/host/sockets"
	"satld/internal/util/loop"
	"satld/test/internal/promise"
	"satld/test/internal/schedule"
	"satld/test/internal/sim"
)

// How a task works. Requests wait for a worker in the order of their arrival.
const (
	workers      = 12
	longestQueue = 2 * time.Second // it refuses a request that would wait longer
	shortRequest = 100 * time.Millisecond

	// With schedule.LongRequests, one in longEvery takes longer than a drain waits, but not than the default grace period after that.
	longRequest = 12 * time.Second
	longEvery   = 149
)

// request is one that a task has taken, and has not answered yet.
type request struct {
	from               netip.AddrPort
	m                  *machine  // of the client
	sent, begins, ends time.Time // it has a worker from begins
}

// accept takes a request, unless the task is overloaded.
func (p *process) accept(c *client) {
	now, takes := time.Now(), shortRequest
	if c.s.spec.Has(schedule.LongRequests) && c.sent%longEvery == 0 {
		takes = longRequest
	}
	first := slices.MinFunc(p.workers[:], time.Time.Compare)
	begins := loop.Later(now, first)
	if begins.Sub(now) > longestQueue {
		c.overflow(p)
		return
	}
	p.workers[slices.Index(p.workers[:], first)] = begins.Add(takes)
	p.accepted++
	from := netip.AddrPortFrom(c.m.addr, idlePort+1+uint16(p.accepted%50000))
	p.requests = append(p.inFlight(), request{from: from, m: c.m, sent: now, begins: begins, ends: begins.Add(takes)})
}

// overflow judges a request for which the queue of a process is too long.
func (c *client) overflow(p *process) {
	excuse := promise.NoHealthyTask
	if slices.ContainsFunc(c.s.processes, func(o *process) bool { return o != p && c.countsOn(o) }) {
		excuse = c.limit(promise.Overload, target{p: p})
	}
	c.s.w.tally.Failed[excuse]++
	if excuse == promise.None {
		c.s.w.broken(sim.Request, "%v keeps overloading %v, although another task is healthy", c, p)
	}
}

// inFlight returns the requests that await their answers.
func (p *process) inFlight() []request {
	p.requests = slices.DeleteFunc(p.requests, func(r request) bool { return !within(0, r.ends) })
	return p.requests
}

// drop fails the selected requests in flight, and returns how many these were.
func (p *process) drop(e promise.Excuse, selects func(request) bool) int {
	before := len(p.inFlight())
	p.requests = slices.DeleteFunc(p.requests, selects)
	dropped := before - len(p.requests)
	if dropped == 0 {
		return 0
	}
	others := slices.ContainsFunc(p.service.processes, func(o *process) bool { return o != p && o.routed && o.answers() })
	if e != promise.None && !others {
		e = promise.NoHealthyTask
	}
	p.m.w.tally.Failed[e] += dropped
	return dropped
}

// dropAll fails all requests in flight, and frees the workers.
func (p *process) dropAll(e promise.Excuse) int {
	clear(p.workers[:])
	return p.drop(e, func(request) bool { return true })
}

// dropCutOff fails the requests whose clients the process no longer reaches.
func (p *process) dropCutOff() {
	p.drop(promise.NodeOff, func(r request) bool { return r.m.off })
	p.drop(promise.BrokenLink, func(r request) bool { return !r.m.reaches(p.m) })
	p.drop(promise.BrokenPath, func(r request) bool { return !r.m.carries(p.m) })
}

// closeListener fails the requests that wait for a worker, and returns how long the others still take.
func (p *process) closeListener() (left time.Duration) {
	p.drop(promise.LongRequest, func(r request) bool { return within(0, r.begins) })
	for _, r := range p.inFlight() {
		left = max(left, time.Until(r.ends))
	}
	return left
}

// requestSockets returns the connections of the requests in flight.
func (p *process) requestSockets() (conns []sockets.Conn) {
	for _, r := range p.inFlight() {
		age := time.Since(r.sent)
		conns = append(conns, sockets.Conn{Remote: r.from, Inbound: true, Unanswered: true, Idle: age, Asked: age})
	}
	return conns
}

// answerLimit is how long a request that awaits its answer keeps a task in use.
const answerLimit = 10 * time.Second

// checkDrained judges the first signal to a process. A healthy task drains while it is in use, if another one serves.
func (p *process) checkDrained() {
	s := p.service
	if !p.recovers().IsZero() || p.m.outside || s.removing {
		return
	}
	if slices.ContainsFunc(s.specs, func(c schedule.Service) bool { return c.Has(schedule.DrainTime) }) {
		return // the drain has a fixed time
	}
	if p.backup != nil {
		return // so has that of a client's stop
	}
	withdrawn := p.withdrawn
	if p.routed {
		withdrawn = time.Now()
	}
	alone := p.alone.After(withdrawn.Add(-tick)) || !s.coveredOnItsNode(p) // also since the last tick
	if !within(promise.Drain.Promised, withdrawn) || alone {
		return
	}
	for _, r := range p.inFlight() {
		if r.sent.Before(withdrawn) && within(answerLimit, r.sent) {
			s.w.broken(sim.Drained, "%v is stopped %v after a request that it has not answered", p, time.Since(r.sent).Round(time.Millisecond))
		}
	}
}

// checkKill judges SIGKILL, and fails the requests that it ends.
func (p *process) checkKill() {
	grace := promise.Grace(p.revision).Promised
	if !within(grace-tick, p.signalled) {
		p.dropAll(promise.LongRequest)
		return
	}
	if n := p.dropAll(promise.None); n > 0 {
		p.m.w.broken(sim.Graceful, "%v is killed before its grace period of %v is over, with %d open requests", p, grace, n)
	}
}
