// SPDX-License-Identifier: BSD-2-Clause

package world

import (
	"net/netip"
	"slices"
	"time"

	"satld/internal/loop"
	"satld/internal/sockets"
	"satld/test/internal/promise"
	"satld/test/internal/schedule"
	"satld/test/internal/sim"
)

const (
	// backlog is how long a task still works off its queue after its last request of a spike.
	backlog = 4 * time.Second
	// overloadMemory is how long a task counts as overloaded after a sign of it. See docs/reference/health/overload.md.
	overloadMemory = 10 * time.Second
	crowdPort      = 60000
)

// spike begins to overload a service.
func (w *world) spike(step schedule.Step) {
	if s := w.serviceNamed(step.Service); s != nil {
		s.spikeEnds = loop.Later(s.spikeEnds, time.Now().Add(step.For))
		w.lasts(step, func() {})
	}
}

// serveCrowd plays the clients of a spike for one tick. They are patient, so they are not counted.
func (p *process) serveCrowd() {
	if p.routed && within(0, p.service.spikeEnds) {
		p.crowded = time.Now()
	}
	if p.swamped() || p.routed && within(0, p.failingSlowly) { // an error is an answer too
		p.crowdAnswers++
	}
}

// swamped reports whether the process answers clients, but has a longer queue than a probe waits for.
func (p *process) swamped() bool { return within(backlog, p.crowded) && p.answers() }

// crowdSockets returns a connection that stands for those of the spike. It does not prolong a drain.
func (p *process) crowdSockets() []sockets.Conn {
	if !within(overloadMemory, p.crowded) && !within(0, p.failingSlowly) {
		return nil
	}
	return []sockets.Conn{{
		Remote: netip.AddrPortFrom(p.m.addr, crowdPort), Inbound: true, Idle: time.Hour, Asked: time.Hour,
		Received: 100 * p.crowdAnswers, Sent: 1000 * p.crowdAnswers,
	}}
}

// checkJustBusy judges the first signal to a process that has never failed, and that nothing else has to stop.
func (p *process) checkJustBusy() {
	if !within(time.Minute, p.crowded) || !p.recovers().IsZero() {
		return
	}
	leaves := !p.ordered.IsZero() || !p.m.leaving.IsZero() || p.m.outside
	if !leaves && !p.released && !p.service.removing {
		p.m.w.broken(sim.JustBusy, "%v is stopped, although it has only been busy", p)
	}
}

// strained reports whether a process may count as overloaded.
func (p *process) strained() bool {
	last := loop.Later(p.crowded.Add(backlog), p.recovers())
	return within(overloadMemory+recovery, last)
}

// watchOverload records until when the client's node may have needed tasks that fail: with the preset, it
// keeps half of the tasks in traffic, and all if none is calm.
func (c *client) watchOverload() {
	if !c.s.spec.Has(schedule.Preset) {
		return
	}
	running := slices.DeleteFunc(c.s.running(), func(p *process) bool { return !p.passed() })
	calm := count(running, func(p *process) bool { return !p.strained() && c.countsOn(p) })
	if 2*calm < len(running) {
		c.shortOfTasks = time.Now()
	}
}

// needs reports whether the node may keep a failing process in traffic, because it looks overloaded.
func (c *client) needs(p *process) bool {
	if !p.listening() || !pending(promise.AtOnce, c.shortOfTasks) {
		return false
	}
	if within(0, p.hanging) {
		return within(overloadMemory+promise.Withdrawal(p.revision, promise.Hangs).Allowed(), loop.Later(p.harmed, p.m.asleep))
	}
	return true // it answers 503
}
