// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import (
	"cmp"
	"math/rand/v2"
	"sync"
	"time"

	"satld/healthcheck/internal/eject"
	"satld/healthcheck/internal/judge"
	"satld/internal/model/taskhealth"
)

// task is the watches that are judged together. Only the loop uses it.
type task struct {
	state   judge.Task
	watches [taskhealth.Checks + 1]*watched // by their roles
}

// watched is a Watch of the Monitor. If Watch is called again for the same ID, it makes a new watched, so that
// a late result of the old one changes nothing. Only the loop uses the fields, except for published.
type watched struct {
	Watch
	task       *task // nil until the loop has seen it
	tracks     [judge.Purposes]track
	warnedFlap time.Time // when the last warning of flapping was logged
	shown      shown

	mu        sync.Mutex
	published shown // what readers see
}

// shown is what a Health is made of.
type shown struct {
	probe          judge.Probe
	evidence       Evidence
	next, dueSince time.Time
}

func (s *shown) health() Health {
	return Health{NextProbe: s.next, DueSince: s.dueSince, Evidence: s.evidence}.with(s.probe)
}

// track is the timer of a judge.Track, and its place in a lane.
type track struct {
	judge.Track
	of    *watched
	due   time.Time
	lane  *lane // in which it waits, or has waited last
	place       // in Monitor.scheduled
}

// judged reports whether all its results count toward a verdict. Only such attempts show in the health's schedule.
func (t *track) judged() bool { return t.Purpose == judge.Regular && t.Role != taskhealth.Checks }

// newWatched returns a watch without results. nth counts the adopted ones.
func newWatched(w Watch, now time.Time, nth uint64) *watched {
	w.Started, w.Service = monotonicStart(w.Started, now), cmp.Or(w.Service, w.ID)
	c := &watched{Watch: w}
	for purpose := range judge.Purposes {
		c.tracks[purpose] = track{Track: judge.Track{Role: w.Role, Purpose: purpose}, of: c}
	}
	p, first := judge.Probe{Rules: w.Settings.rules(), Started: w.Started, Log: []Result{}}, firstDue(w, now, nth)
	if w.Adopted {
		probed := w.Started.Add(p.Delay())
		p.Start.Proved, p.Withdrawn, p.Waived, p.Run.FastestPass = w.Proved, w.Withdrawn, w.Waived, w.FastestPass
		if !w.Proved && probed.Before(first) {
			p.Start.FirstProbe = probed // by the earlier daemon: a restart does not extend the limit on the start
		}
	}
	c.shown = shown{probe: p, evidence: NoEvidence(), next: first}
	c.shown.evidence.Readiness = w.Settings.Readiness
	c.publish()
	return c
}

// publish shows the current health to readers. A probe does that four times, so it allocates nothing.
func (c *watched) publish() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.published = c.shown
}

// read returns the published health.
func (c *watched) read() Health {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.published.health()
}

// facts returns what is true now of the container and its probe.
func (c *watched) facts() (f judge.Facts) {
	if c.Node != nil {
		f.Facts = c.Node.Facts()
	}
	if c.Required != nil {
		f.Required = judge.Requirements(c.Required())
	}
	f.InRollout = c.Proof != nil && c.Proof.Active()
	return f
}

// monotonicStart returns a main process's start on the monotonic clock, so that
// setting the wall clock later changes nothing. A start in the future, because
// the clock was set back, is now.
func monotonicStart(started, now time.Time) time.Time {
	if started.IsZero() || started.After(now) {
		return now
	}
	return now.Add(-now.Sub(started))
}

// firstDue returns when a container is first probed: StartInterval or Settings.First
// after its main process started. Adopted containers would all be due at once, so
// they are spread over the next StartInterval: the nth one gets the nth point of a
// sequence. One whose Settings.First is not over yet keeps its time.
func firstDue(w Watch, now time.Time, nth uint64) time.Time {
	if w.Role == taskhealth.Checks {
		return now.Add(rand.N(eject.Every)) //nolint:gosec // only spreads load
	}
	first := w.Started.Add(NextDelay(Health{}, w.Settings))
	if !w.Adopted {
		return first
	}
	spread := max(w.Settings.StartInterval, MinDuration)
	due := now.Add(time.Duration(float64(spread) * (1 - radicalInverse(nth))))
	if w.Settings.First != 0 && !w.Proved && first.After(due) {
		return first
	}
	return due
}

// radicalInverse returns the nth point, in [0, 1), of the van der Corput
// sequence to base 5, any part of which is spread evenly. With a hash of the ID
// instead, 27 of 100 first probes fall into the fullest fifth; with this, 20.
func radicalInverse(n uint64) float64 {
	x, digit := 0.0, 1.0
	for ; n > 0; n /= 5 {
		digit /= 5
		x += digit * float64(n%5)
	}
	return x
}
