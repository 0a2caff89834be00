// SPDX-License-Identifier: BSD-2-Clause

package world

import (
	"slices"
	"time"

	"satld/internal/util/loop"
	"satld/test/internal/promise"
	"satld/test/internal/schedule"
	"satld/test/internal/sim"
)

const (
	// backlog is how long a task still works off its queue after its last request of a spike.
	backlog = 4 * time.Second
	// overloadMemory is how long a task counts as overloaded after a sign of it. See docs/reference/health/overload.md.
	overloadMemory = 10 * time.Second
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
}

// swamped reports whether the process answers clients, but has a longer queue than a regular probe waits for.
func (p *process) swamped() bool { return within(backlog, p.crowded) && p.answers() }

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

// seemsBusyUntil returns how long a process that broke under load may still count as busy. It is zero for any other.
func (p *process) seemsBusyUntil() time.Time {
	if !p.harmedInStrain || !p.service.spec.Has(schedule.Preset) {
		return time.Time{}
	}
	nextResult := p.harmed.Add(promise.Return(p.revision).Promised)
	until := nextResult.Add(promise.LateProbe.Promised)
	if within(0, p.failingSlowly) && !p.hanging.After(p.harmed) {
		until = nextResult.Add(slowError) // the late probe gets the error
	}
	if p.revision.Has(schedule.Readiness) {
		until = earlier(until, p.timesOutUntil()) // an answer of that probe is always obeyed
	}
	return until
}

// watchOverload records when the client's node last may have known no calm task.
func (c *client) watchOverload() {
	calm := func(p *process) bool { return !p.strained() && c.countsOn(p) }
	if c.s.spec.Has(schedule.Preset) && !slices.ContainsFunc(c.s.processes, calm) {
		c.s.lackedCalm[c.m] = time.Now()
	}
}

// sparedBy returns until when a node may have overlooked the failures of the process.
func (p *process) sparedBy(m *machine) time.Time {
	return earlier(p.seemsBusyUntil(), p.service.lackedCalm[m])
}

// needs reports whether the node may keep a failing process in traffic. While that seems busy and no task is calm,
// its own node counts none of its failures, and the client's does not eject it. The usual times begin afterwards.
func (c *client) needs(p *process) bool {
	if !p.listening() {
		return false
	}
	if ejectable, ok := c.ejectable[p]; ok && !pending(promise.Ejection(p.symptom()), ejectable, p.sparedBy(c.m)) {
		return false
	}
	return !p.seemsBusyUntil().IsZero() && pending(promise.Withdrawal(p.revision, p.symptom()), p.harmed, p.sparedBy(p.m))
}

func earlier(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}
