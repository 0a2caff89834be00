// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import (
	"cmp"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"satld/healthcheck/internal/eject"
	"satld/healthcheck/internal/judge"
	"satld/healthcheck/probe"
	"satld/healthcheck/taskhealth"
)

// watched is a Watch of the Monitor. If Watch is called again for the same ID, it makes a new watched, so that
// a late result of the old one changes nothing. Only the loop uses the fields, except for published.
type watched struct {
	Watch
	state  judge.Task
	probes []watchedProbe // by their roles
	begun  [taskhealth.Roles]bool
	tracks [taskhealth.Roles][judge.Purposes]track

	mu sync.Mutex // guards what the probes have published
}

// watchedProbe is a probe that leads to a verdict, with what its Health has beside the judge's state.
type watchedProbe struct {
	Settings
	probe          probe.Probe
	evidence       Evidence
	next, dueSince time.Time
	warnedFlap     time.Time // when the last warning of flapping was logged

	published Health // what readers see
}

// track is the timer of a judge.Track, and its place in a lane.
type track struct {
	judge.Track
	of    *watched
	due   time.Time
	lane  *lane // in which it waits, or has waited last
	place       // in Monitor.scheduled
}

// shown returns the probe in whose schedule the attempts of a Judged track show.
func (t *track) shown() *watchedProbe { return &t.of.probes[t.Role] }

// newWatched returns a watch without results. adopted counts the adopted probes.
func newWatched(w Watch, now time.Time, adopted *atomic.Uint64) *watched {
	w.Started, w.Service = monotonicStart(w.Started, now), cmp.Or(w.Service, w.ID)
	c := &watched{Watch: w, state: judge.NewTask(w.Setup, w.Recorded, w.Condemned)}
	for role := range taskhealth.Roles {
		for purpose := range judge.Purposes {
			c.tracks[role][purpose] = track{Role: role, Purpose: purpose, of: c}
		}
	}
	for i, s := range w.Policy.All() {
		p := judge.Probe{Rules: s.rules(), Started: w.Started, Log: []Result{}}
		first := w.Started.Add(p.Delay())
		if w.Adopted {
			first = adopt(&p, taskhealth.Role(i), w.Recorded.Verdicts, now, adopted.Add(1)-1)
		}
		evidence := NoEvidence()
		evidence.Readiness = s.Readiness
		c.state.Probes[i].Probe = p
		c.probes = append(c.probes, watchedProbe{Settings: s, probe: w.NewProbe(s), evidence: evidence, next: first})
	}
	c.publish()
	return c
}

// adopt gives a probe what an earlier daemon knew, and returns when it is first due.
//
// Adopted containers would all be due at once, so they are spread over the next StartInterval: the nth one gets the
// nth point of a sequence. One whose Settings.First is not over yet keeps its time.
func adopt(p *judge.Probe, role taskhealth.Role, recorded taskhealth.Verdicts, now time.Time, nth uint64) (due time.Time) {
	first, v := p.Started.Add(p.Delay()), recorded.Of(role)
	proved := !v.Pending && !v.Waived && !p.Rules.KeepsTraffic
	p.Start.Proved, p.Withdrawn, p.Waived = proved, v.Reason != "", v.Waived
	if role == taskhealth.Live {
		p.Run.FastestPass = recorded.FastestPass
	}
	spread := max(p.Rules.StartInterval, MinDuration)
	due = now.Add(time.Duration(float64(spread) * (1 - radicalInverse(nth))))
	switch {
	case proved:
	case first.Before(due):
		p.Start.FirstProbe = first // by the earlier daemon: a restart does not extend the limit on the start
	case p.Rules.First != 0:
		return first
	}
	return due
}

// publish shows the current health to readers. A probe does that four times, so it allocates nothing.
func (c *watched) publish() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for role := range c.probes {
		p := &c.probes[role]
		p.published = Health{Probe: c.state.Probes[role].Probe, NextProbe: p.next, DueSince: p.dueSince, Evidence: p.evidence}
	}
}

// read returns the published health of a probe. ok is false if the container has none with that role.
func (c *watched) read(role taskhealth.Role) (_ Health, ok bool) {
	if int(role) >= len(c.probes) {
		return Health{}, false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.probes[role].published, true
}

// runsCommand reports whether the probe that a role has starts a process.
func (c *watched) runsCommand(role taskhealth.Role) bool {
	if role < taskhealth.Probes {
		return c.probes[role].Kind == Exec
	}
	return role == taskhealth.Label && c.Setup.Label.Command != ""
}

// probeOf returns the probe that a role has, or nil. It may block.
func (c *watched) probeOf(role taskhealth.Role) probe.Probe {
	switch {
	case role < taskhealth.Probes:
		return c.probes[role].probe
	case role == taskhealth.Label:
		return c.NewProbe(labelSettings(c.Setup.Label))
	}
	return nil
}

// beginning returns the event that begins a role.
func (c *watched) beginning(role taskhealth.Role, now time.Time) judge.Begin {
	switch {
	case role < taskhealth.Probes:
		return judge.Begin{Role: role, Probe: c.state.Probes[role].Probe, First: c.probes[role].next}
	case role == taskhealth.Checks:
		return judge.Begin{Role: role, First: now.Add(rand.N(eject.Every))} //nolint:gosec // only spreads load
	}
	return judge.Begin{Role: role}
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
