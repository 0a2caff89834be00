// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import (
	"context"
	"fmt"
	"time"

	"satld/healthcheck/internal/judge"
	"satld/healthcheck/probe"
	"satld/internal/model/taskhealth"
)

// attempt is a probe in flight. Only the loop uses it, except for ended.
type attempt struct {
	judge.Attempt
	place     // in Monitor.deadlines
	on        *track
	lane      *lane // whose slot it has; nil once it has given that back
	kill      context.CancelFunc
	ended     chan struct{} // closed when nothing it started still runs
	begun     time.Time
	overdue   time.Time // when it counts as impossible to kill
	abandoned bool      // its result does not count
	stuck     bool      // it could not be killed
}

// attemptKey names the attempts that must not overlap, even across two watches of the same container.
type attemptKey struct {
	id      string
	purpose judge.Purpose
}

func (t *track) key() attemptKey { return attemptKey{t.of.ID, t.Purpose} }

// ended is an attempt with its result, on its way back to the loop.
type ended struct {
	attempt *attempt
	event   judge.Ended
}

// done reports whether the loop only has to wait for the attempt to end.
func (a *attempt) done() bool { return a.stuck && (a.abandoned || !a.on.judged()) }

// releaseSlot frees the attempt's slot, if it still has it.
func (a *attempt) releaseSlot() {
	if a.lane != nil {
		a.lane.release(a.on)
		a.lane = nil
	}
}

// deadline returns when the loop has to act on the attempt, unless it is done.
func (a *attempt) deadline() time.Time {
	if a.lane != nil {
		return a.begun.Add(SlotLimit)
	}
	return a.overdue
}

// start makes one attempt in another goroutine. Its context is not Run's: only
// the loop abandons attempts, so that none is killed by the daemon's end and
// then counted as a failure.
func (m *Monitor) start(t *track, now time.Time) {
	c := t.of
	if t.judged() {
		m.amend(c, now)
		c.shown.next = time.Time{}
		c.publish()
	}
	ctx, kill := context.WithCancel(context.Background())
	a := &attempt{Attempt: c.task.state.Attempt(t.Track, now), on: t, lane: t.lane, kill: kill, ended: make(chan struct{}), begun: now}
	a.overdue = now.Add(probe.SetupLimit).Add(a.Timeout).Add(KillLimit)
	m.attempts[t.key()] = a
	m.deadlines.put(a, a.deadline())
	p := c.task.watches[a.With].Probe
	m.workers.run(func() {
		e := a.make(ctx, p, func() { m.noteStarted(a) })
		close(a.ended)
		select {
		case m.results <- ended{a, e}:
		case <-m.stopped:
		}
	})
}

// amend gives the judge the current settings of a probe.
func (m *Monitor) amend(c *watched, now time.Time) {
	if c.Current == nil {
		return
	}
	if rules := c.Current().rules(); rules != c.shown.probe.Rules {
		m.step(c, judge.Amend{Role: c.Role, Rules: rules}, now)
	}
}

// make runs outside the loop. It calls started when the probe runs.
func (a *attempt) make(ctx context.Context, p probe.Probe, started func()) judge.Ended {
	c, e := a.on.of, judge.Ended{Track: a.on.Track, Attempt: a.Attempt, Argv: a.on.of.Settings.Argv}
	if a.on.Purpose == judge.Look {
		e.Ports = c.Node.Ports(ctx)
		return e
	}
	if c.Around != nil && a.on.judged() {
		e.Result = c.Around(ctx, a.Timeout, func() Result { return a.probe(ctx, p, started) })
	} else {
		e.Result = a.probe(ctx, p, started)
	}
	if c.Node == nil || ctx.Err() != nil {
		return e
	}
	failed := !e.Result.Passed()
	if failed && a.Vitals.AfterFailure || !failed && a.Vitals.AfterPass {
		e.Vitals = c.Node.Vitals(ctx)
	}
	if a.on.Role == taskhealth.Checks || a.on.judged() && failed {
		e.Seen = c.Node.Observe(ctx, failed)
	}
	return e
}

func (a *attempt) probe(ctx context.Context, p probe.Probe, started func()) Result {
	do := p.Attempt
	if gated, ok := p.(probe.Gated); ok && a.Method != judge.Plain {
		if do = gated.AttemptGate; a.Method == judge.Control {
			do = gated.AttemptControl
		}
	} else if staged, ok := p.(probe.Staged); ok {
		return staged.AttemptStaged(ctx, a.Timeout, started)
	}
	started()
	return do(ctx, a.Timeout)
}

// noteStarted tells the loop that an attempt's probe runs.
func (m *Monitor) noteStarted(a *attempt) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.enqueue(func(now time.Time) {
		if m.attempts[a.on.key()] == a { // else its result came first
			m.endSetup(a, now)
		}
	})
}

// endSetup records that an attempt's probe runs, or has ended without running.
func (m *Monitor) endSetup(a *attempt, now time.Time) {
	a.releaseSlot()
	if c := a.on.of; a.on.judged() && !a.abandoned && !c.shown.dueSince.IsZero() {
		m.metrics.delay.Observe(now.Sub(c.shown.dueSince).Seconds())
		c.shown.dueSince = time.Time{}
		c.publish()
	}
}

// finish handles the end of an attempt. The result of an abandoned one is dropped,
// and so is that of a stuck one, which has already counted as a failure.
func (m *Monitor) finish(e ended, now time.Time) {
	a, t := e.attempt, e.attempt.on
	a.kill()
	delete(m.attempts, t.key())
	m.deadlines.remove(a)
	m.endSetup(a, now)
	switch {
	case a.abandoned:
	case a.stuck:
		m.step(t.of, judge.Skipped{Track: t.Track}, now)
	case e.event.Counts():
		m.stepResult(t.of, e.event, e.event.Result, now)
	default:
		m.step(t.of, e.event, now)
	}
}

// expireAttempts takes back the slots that have reached SlotLimit, and handles attempts that are
// overdue. A deadline only ever moves to a later time, so the queue learns of that here.
func (m *Monitor) expireAttempts(now time.Time) {
	for a, ok := m.deadlines.takeDue(now); ok; a, ok = m.deadlines.takeDue(now) {
		a.releaseSlot()
		if !a.overdue.After(now) {
			m.countStuck(a, now)
		}
		if !a.done() {
			m.deadlines.put(a, a.deadline())
		}
	}
}

// countStuck handles an attempt that has not ended although it was killed, because a process is
// stuck in the kernel. It counts as a failure. While it lasts, the container is not
// probed again. Instead another failure counts each time that a probe would have timed
// out, so that the container turns unhealthy as usual.
func (m *Monitor) countStuck(a *attempt, now time.Time) {
	c := a.on.of
	if !a.stuck {
		a.stuck = true
		m.log.Warn("cannot kill probe", "task_id", c.TaskID, "container", short(c.ID), "begun", a.begun)
	}
	if a.done() {
		return
	}
	r := Result{
		Start: a.begun, End: now, ExitCode: -1, Phase: probe.PhaseRun,
		Output: fmt.Sprintf("Health check has not ended after %v and cannot be killed", now.Sub(a.begun).Round(time.Millisecond)),
	}
	m.stepResult(c, judge.Stuck{Role: c.Role, Result: r}, r, now)
	w := &c.task.state.Probes[c.Role]
	a.overdue = now.Add(max(w.Wait(c.facts())+w.Rules.Timeout, MinDuration))
}

// inFlight returns a channel for each attempt of a watch that is in flight. It is closed when that has ended.
func (m *Monitor) inFlight(id string) (ends []<-chan struct{}) {
	for purpose := range judge.Purposes {
		if a := m.attempts[attemptKey{id, purpose}]; a != nil {
			ends = append(ends, a.ended)
		}
	}
	return ends
}
