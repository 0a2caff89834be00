// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import (
	"context"
	"fmt"
	"time"

	"satld/healthcheck/internal/judge"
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

// startDue tells the judge which timers have run out, and starts the attempts that get a slot. Waiting for a slot is
// not a failure, and probes missed meanwhile are skipped.
func (m *Monitor) startDue(now time.Time) {
	for t, ok := m.scheduled.takeDue(now); ok; t, ok = m.scheduled.takeDue(now) {
		if t.Judged() {
			t.shown().next = time.Time{}
		}
		m.step(t.of, judge.Due{Track: t.Track}, now)
	}
	for _, l := range []*lane{m.execs, m.lights} {
		for t := l.take(); t != nil; t = l.take() {
			m.start(t, now)
		}
	}
}

// schedule carries out an order of the judge. skipped is set if an attempt cannot be made, because an
// abandoned one has not ended yet.
func (m *Monitor) schedule(t *track, o judge.Order, now time.Time) (skipped bool) {
	running := m.attempts[t.key()]
	var next, dueSince time.Time
	switch {
	case o.Do == judge.Wait:
		t.due, next = o.At, o.At
		m.scheduled.put(t, o.At)
	case o.Do == judge.Abandon:
		m.scheduled.remove(t)
		if t.lane != nil {
			t.lane.remove(t)
		}
		if running != nil {
			running.abandoned = true
			running.kill()
		}
	case running != nil:
		return true
	default:
		t.lane = m.laneFor(t, now)
		t.lane.add(t)
		next, dueSince = t.due, t.due
	}
	if t.Judged() {
		t.shown().next, t.shown().dueSince = next, dueSince
	}
	return false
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
			delete(m.attempts, r.attempt.on.key())
		case <-limit.C:
			return fmt.Errorf("stop the health monitor: %d probes still running %v after they were killed", len(m.attempts), KillLimit)
		}
	}
	return nil
}

// short shortens a container ID as Docker does.
func short(id string) string { return id[:min(len(id), 12)] }
