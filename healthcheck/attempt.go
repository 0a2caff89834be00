// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import (
	"context"
	"fmt"
	"time"

	"satld/healthcheck/internal/judge"
	"satld/healthcheck/probe"
	"satld/healthcheck/taskhealth"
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
	id    string
	track judge.Track
}

func (t *track) key() attemptKey { return attemptKey{t.of.ID, t.Track} }

// ended is an attempt with its result, on its way back to the loop.
type ended struct {
	attempt *attempt
	event   judge.Ended
}

// done reports whether the loop only has to wait for the attempt to end.
func (a *attempt) done() bool { return a.stuck && (a.abandoned || !a.on.Judged()) }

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
	if t.Judged() {
		m.amend(t, now)
		t.shown().next = time.Time{}
		c.publish()
	}
	ctx, kill := context.WithCancel(context.Background())
	a := &attempt{Attempt: c.state.Attempt(t.Track, now), on: t, lane: t.lane, kill: kill, ended: make(chan struct{}), begun: now}
	a.overdue = now.Add(probe.SetupLimit).Add(a.Timeout).Add(KillLimit)
	m.attempts[t.key()] = a
	m.deadlines.put(a, a.deadline())
	m.workers.run(func() {
		e := a.make(ctx, func() { m.noteStarted(a) })
		close(a.ended)
		select {
		case m.results <- ended{a, e}:
		case <-m.stopped:
		}
	})
}

// amend gives the judge the current settings of the first probe.
func (m *Monitor) amend(t *track, now time.Time) {
	c := t.of
	if t.Role != taskhealth.Live || c.Current == nil {
		return
	}
	if rules := c.Current().rules(); rules != c.state.Probes[t.Role].Rules {
		m.step(c, judge.Amend{Role: t.Role, Rules: rules}, now)
	}
}

// make runs outside the loop. It calls started when the probe runs.
func (a *attempt) make(ctx context.Context, started func()) judge.Ended {
	c, e := a.on.of, judge.Ended{Track: a.on.Track, Attempt: a.Attempt}
	if a.on.Role < taskhealth.Probes {
		e.Argv = a.on.shown().Argv
	}
	if p := c.probeOf(a.With); p != nil {
		e.Result = p.Attempt(ctx, probe.Order{Timeout: a.Timeout, Method: a.Method, Started: started})
	} else {
		started()
		now := time.Now()
		e.Result = Result{Start: now, End: now}
	}
	if ctx.Err() != nil {
		return e
	}
	look, failed := a.AfterPass, !e.Result.Passed()
	if failed {
		look = a.AfterFailure
	}
	if look.At != taskhealth.Nothing {
		e.Sight = c.Node.Look(ctx, look)
	}
	if a.on.Role == taskhealth.Checks || a.on.Judged() && failed {
		e.Seen = c.Node.Observe(ctx, failed)
	}
	return e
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
	if t := a.on; t.Judged() && !a.abandoned && !t.shown().dueSince.IsZero() {
		m.metrics.delay.Observe(now.Sub(t.shown().dueSince).Seconds())
		t.shown().dueSince = time.Time{}
		t.of.publish()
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
		m.stepResult(t, e.event, e.event.Result, now)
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
	m.stepResult(a.on, judge.Stuck{Role: a.on.Role, Result: r}, r, now)
	w := &c.state.Probes[a.on.Role]
	a.overdue = now.Add(max(w.Wait(c.Node.Facts())+w.Rules.Timeout, MinDuration))
}

// inFlight returns a channel for each attempt of a container's first roles that is in flight. It is closed when that has ended.
func (m *Monitor) inFlight(id string, roles taskhealth.Role) (ends []<-chan struct{}) {
	for role := range roles {
		for purpose := range judge.Purposes {
			if a := m.attempts[attemptKey{id, judge.Track{Role: role, Purpose: purpose}}]; a != nil {
				ends = append(ends, a.ended)
			}
		}
	}
	return ends
}
