// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"satld/healthcheck/probe"
)

// Run probes until ctx ends. Then it abandons the probes in flight and waits
// for their end, at most KillLimit. It returns an error if some still run after
// that. It must be called only once.
func (m *Monitor) Run(ctx context.Context) error {
	defer close(m.stopped)
	m.mu.Lock()
	m.running = true
	m.mu.Unlock()
	timer := time.NewTimer(0)
	defer timer.Stop()
	for ctx.Err() == nil {
		select {
		case <-m.nudge:
			m.runCommands(time.Now())
		case r := <-m.results:
			m.finish(r, time.Now())
			for range len(m.results) {
				m.finish(<-m.results, time.Now())
			}
		case <-timer.C:
		case <-ctx.Done():
			continue
		}
		now := time.Now()
		m.expireAttempts(now)
		m.startDue(now)
		if next, ok := m.next(); ok {
			timer.Reset(next.Sub(now))
		} else {
			timer.Stop()
		}
	}
	m.err = m.abandonAll()
	return m.err
}

// runCommands runs the commands that other goroutines have enqueued.
func (m *Monitor) runCommands(now time.Time) {
	m.mu.Lock()
	commands := m.commands
	m.commands = nil
	m.mu.Unlock()
	for _, command := range commands {
		command(now)
	}
}

// next returns when the loop has to act again: when a probe is due, or at the deadline
// of an attempt. ok is false if there is neither.
func (m *Monitor) next() (at time.Time, ok bool) {
	at, ok = m.scheduled.next()
	if deadline, has := m.deadlines.next(); has && (!ok || deadline.Before(at)) {
		return deadline, true
	}
	return at, ok
}

// startDue hands the probes that are due to their lanes, and starts those that get a
// slot. Waiting for a slot is not a failure, and probes missed meanwhile are skipped.
// A start that has reached its limit is judged without another probe, unless a required
// service may excuse it.
func (m *Monitor) startDue(now time.Time) {
	for c, ok := m.scheduled.takeDue(now); ok; c, ok = m.scheduled.takeDue(now) {
		switch {
		case c.health.NextProbe.Equal(c.health.StartBound) && c.requirements() == Requirements{}:
			before := c.health
			c.health = expire(c.health, c.Settings)
			m.schedule(c, now)
			m.report(c, before)
		case m.attempts[c.ID] != nil:
			// An abandoned attempt has not ended yet: skip this one.
			m.schedule(c, now)
			c.publish()
		default:
			c.lane.add(c)
			c.health.DueSince = c.health.NextProbe
			c.publish()
		}
	}
	for _, l := range []*lane{m.execs, m.lights} {
		for c := l.take(); c != nil; c = l.take() {
			m.start(c, now)
		}
	}
}

// start makes one attempt in another goroutine. Its context is not Run's: only
// the loop abandons attempts, so that none is killed by the daemon's end and
// then counted as a failure.
func (m *Monitor) start(c *watched, now time.Time) {
	c.health.NextProbe = time.Time{}
	c.publish()
	ctx, kill := context.WithCancel(context.Background())
	if c.Current != nil {
		c.Settings = c.Current()
	}
	timeout := attemptTimeout(c.health, c.Settings, c.Started, now)
	a := &attempt{
		of: c, kill: kill, ended: make(chan struct{}), begun: now, hasSlot: true,
		overdue: now.Add(probe.SetupLimit).Add(timeout).Add(KillLimit),
	}
	m.attempts[c.ID] = a
	m.deadlines.put(a, a.deadline())
	do := c.nextAttempt()
	m.workers.run(func() {
		r := do(ctx, timeout, func() {
			m.mu.Lock()
			defer m.mu.Unlock()
			m.enqueue(func(now time.Time) {
				if m.attempts[c.ID] == a { // else its result came first
					m.endSetup(a, now)
					c.publish()
				}
			})
		})
		close(a.ended)
		select {
		case m.results <- ended{a, r}:
		case <-m.stopped:
		}
	})
}

// endSetup records that an attempt's probe runs, or has ended without running.
func (m *Monitor) endSetup(a *attempt, now time.Time) {
	a.releaseSlot()
	if h := &a.of.health; !a.abandoned && !h.DueSince.IsZero() {
		m.metrics.delay.Observe(now.Sub(h.DueSince).Seconds())
		h.DueSince = time.Time{}
	}
}

// finish handles the end of an attempt. The result of an abandoned one is dropped,
// and so is that of a stuck one, which has already counted as a failure.
func (m *Monitor) finish(r ended, now time.Time) {
	a, c := r.attempt, r.attempt.of
	a.kill()
	delete(m.attempts, c.ID)
	m.deadlines.remove(a)
	m.endSetup(a, now)
	if a.abandoned {
		return
	}
	before := c.health
	if !a.stuck {
		m.fold(c, r.result)
	}
	m.schedule(c, now)
	m.report(c, before)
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
	if !a.stuck {
		a.stuck = true
		m.log.Warn("cannot kill probe", "task_id", a.of.TaskID, "container", short(a.of.ID), "begun", a.begun)
	}
	if a.abandoned {
		return
	}
	c, before := a.of, a.of.health
	m.fold(c, Result{
		Start: a.begun, End: now, ExitCode: -1, Phase: probe.PhaseRun,
		Output: fmt.Sprintf("Health check has not ended after %v and cannot be killed", now.Sub(a.begun).Round(time.Millisecond)),
	})
	a.overdue = now.Add(max(c.delay()+c.Settings.Timeout, MinDuration))
	m.report(c, before)
}

// fold updates a container's health with a result.
func (m *Monitor) fold(c *watched, r Result) {
	c.health.Required = c.requirements()
	c.health = Fold(c.health, c.Settings, c.Started, r)
	if r.Control {
		m.log.Debug("health gate: control probe answered", "task_id", c.TaskID, "container", short(c.ID), "answered_by", string(c.health.Evidence.AnsweredBy))
		return
	}
	c.foldProof(r)
	m.metrics.probed(r)
	if c.health.Excused {
		m.metrics.excused.Inc()
	}
	if m.probed != nil && c.Service != c.ID { // see newWatched
		m.probed(c.Service, r)
	}
	if !r.Passed() {
		m.log.Debug("probe failed", "task_id", c.TaskID, "container", short(c.ID),
			"failing_streak", c.health.FailingStreak, "exit_code", r.ExitCode, "output", excerpt(r.Output))
	}
}

// report publishes a container's health, and logs and reports what has changed
// since before.
func (m *Monitor) report(c *watched, before Health) {
	c.publish()
	h := c.health
	last := h.Log[len(h.Log)-1]
	if len(h.Dips) > 0 && !slices.Equal(h.Dips, before.Dips) {
		m.warnFlapping(c, last.End)
	}
	if failing := h.FailingStreak > 0; failing != (before.FailingStreak > 0) && c.Failing != nil {
		c.Failing(failing)
	}
	if h.Waived && !before.Waived {
		m.log.Warn("the image's HEALTHCHECK has never passed: task runs without it", "task_id", c.TaskID, "container", short(c.ID), "output", excerpt(last.Output))
	}
	sameTraffic := h.Withdrawn == before.Withdrawn && h.Waived == before.Waived
	if h.Status == before.Status && sameTraffic && h.ReplaceReason == before.ReplaceReason {
		return
	}
	t := Transition{
		ID: c.ID, From: before.Status, To: h.Status,
		Streak: h.FailingStreak, Retries: c.Settings.Retries, Last: last, Health: h, Readiness: c.Settings.Readiness,
	}
	if t.From != t.To {
		level := slog.LevelInfo
		if t.To == Unhealthy {
			level = slog.LevelWarn
		}
		message := "health changed"
		if t.Readiness {
			message = "readiness changed"
		}
		m.log.Log(context.Background(), level, message, "task_id", c.TaskID, "container", short(c.ID),
			"from", t.From.String(), "to", t.To.String(), "failing_streak", t.Streak, "retries", t.Retries,
			"exit_code", last.ExitCode, "output", excerpt(last.Output))
		m.metrics.verdicts.WithLabelValues(t.To.String()).Inc()
	}
	if h.ReplaceReason != before.ReplaceReason && h.ReplaceReason != "" && (t.From == t.To || h.FailingStreak < c.Settings.Retries) {
		// Only if the message above does not say it already.
		m.log.Warn("container will be replaced", "task_id", c.TaskID, "container", short(c.ID), "reason", h.ReplaceReason)
	}
	if c.Changed != nil {
		c.Changed(t)
	}
}

// warnFlapping warns of a container that fails and passes by turns, at most once
// per flapWindow.
func (m *Monitor) warnFlapping(c *watched, now time.Time) {
	warning := Flap{Dips: c.health.Dips}.Warning(now)
	if warning == "" || now.Sub(c.warnedFlap) < flapWindow {
		return
	}
	c.warnedFlap = now
	m.log.Warn("health is flapping", "task_id", c.TaskID, "container", short(c.ID), "warning", warning)
}

// schedule makes the next probe due after the usual delay, or at the limit on the
// start if that comes first. A container that failed its gate is not probed again.
func (m *Monitor) schedule(c *watched, now time.Time) {
	if c.health.final {
		m.unschedule(c)
		return
	}
	c.health.NextProbe = now.Add(c.delay())
	if bound := c.health.StartBound; bound.After(now) && bound.Before(c.health.NextProbe) {
		c.health.NextProbe = bound
	}
	m.scheduled.put(c, c.health.NextProbe)
}

// unschedule removes a container's next probe.
func (m *Monitor) unschedule(c *watched) {
	m.scheduled.remove(c)
	c.lane.remove(c)
	c.health.NextProbe, c.health.DueSince = time.Time{}, time.Time{}
}

// suspend removes a container's next probe and abandons one in flight.
func (m *Monitor) suspend(c *watched) {
	m.unschedule(c)
	c.publish()
	if a := m.attempts[c.ID]; a != nil {
		a.abandoned = true
		a.kill()
	}
}

// inFlight returns a channel that is closed when a container's attempt in
// flight has ended, or nil if there is none.
func (m *Monitor) inFlight(id string) <-chan struct{} {
	if a := m.attempts[id]; a != nil {
		return a.ended
	}
	return nil
}

// abandonAll kills the attempts in flight and waits for their end.
func (m *Monitor) abandonAll() error {
	for _, a := range m.attempts {
		a.kill()
	}
	limit := time.NewTimer(KillLimit)
	defer limit.Stop()
	for len(m.attempts) > 0 {
		select {
		case r := <-m.results:
			delete(m.attempts, r.attempt.of.ID)
		case <-limit.C:
			return fmt.Errorf("stop the health monitor: %d probes still running %v after they were killed", len(m.attempts), KillLimit)
		}
	}
	return nil
}

// short shortens a container ID as Docker does.
func short(id string) string { return id[:min(len(id), 12)] }
