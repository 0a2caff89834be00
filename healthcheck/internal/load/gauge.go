// SPDX-License-Identifier: BSD-2-Clause

// Package load tells a busy task from a broken one: a Gauge says whether passes support that load explains the
// failures of a probe. It does no I/O, and reads no clock.
//
// Rules: docs/reference/health/overload.md.
package load

import (
	"time"

	"satld/healthcheck/internal/finding"
	"satld/healthcheck/probe"
	"satld/internal/model/condition"
)

const (
	// LastCall is how long before the end of its patience a task gets a fresh probe. A hang that is over may have swallowed the late one.
	LastCall = 8 * time.Second
	// Memory is how long a busy task must pass in its usual time until it is calm.
	Memory = 10 * time.Second
	// queueing is how much longer than at its best a probe takes in a task that has no capacity to spare.
	queueing = time.Second
)

// Gauge keeps what the results of one probe say about the load of its task.
type Gauge struct {
	Readiness bool          // the task's answers are obeyed
	Timeout   time.Duration // a pass that takes longer is late

	load     condition.Load
	since    time.Time       // of a busy task, its last sign of load; of a failing one, its first unexplained failure
	last     finding.Symptom // of the last result that was judged
	wasLate  bool            // that was the result of a late probe
	wasBusy  bool            // since the task was last calm
	timeouts int             // in a row, for which a late probe still waits
	fastest  time.Duration   // of all passes so far
	passed   time.Time       // when the last one ended
	full     time.Time       // when a probe last found no room in the queue
}

// Add takes a result that no late probe follows.
func (g *Gauge) Add(r finding.Finding) {
	s := r.Symptom
	if s == finding.TurnedAway && g.Readiness {
		s = finding.Broken
	}
	switch {
	case s == finding.Passed:
		g.addPass(r)
	case s != finding.Broken && g.Busy() && r.End.Sub(g.passed) < g.passLasts():
		g.since = r.End
	default:
		g.addFailure(s, r)
	}
	g.last, g.wasLate = s, false
	if s != finding.TimedOut {
		g.timeouts = 0
	}
}

// AddTimeout takes a timeout while a late probe waits. What is known of the task holds until that probe ends.
func (g *Gauge) AddTimeout(r finding.Finding) {
	g.timeouts++
	if r.Phase == probe.PhaseConnect {
		g.full = r.End
	}
	switch {
	case g.load == condition.Busy:
		g.since = r.End
	case g.lateFailed():
	default:
		g.Add(r)
	}
}

// AddLate takes the result of a late probe. A late error leaves a task that was busy in doubt: it may
// have recovered since, and only the next late probe can show that.
func (g *Gauge) AddLate(r finding.Finding) {
	waited := r.Took() >= g.Timeout // or else it says nothing about later timeouts
	if g.wasBusy && r.Symptom == finding.Broken && waited {
		g.addFailure(finding.GaveUp, r)
		g.last = finding.GaveUp
	} else {
		g.Add(r)
	}
	g.wasLate, g.timeouts = waited || r.Symptom.Silent(), 0
}

// passLasts returns how long the last pass is evidence of success. A probe gets into a full queue only by chance.
func (g *Gauge) passLasts() time.Duration {
	if g.full.After(g.passed) {
		return 3 * condition.Patience
	}
	return condition.Patience
}

func (g *Gauge) addPass(r finding.Finding) {
	took := r.Took()
	if g.passed.IsZero() || took < g.fastest {
		g.fastest = took
	}
	g.passed = r.End
	usual := max(g.fastest+queueing, 2*g.fastest) // a slow probe varies more
	queued := took >= min(usual, g.Timeout)
	// The queue of an ejected task empties, and a new probe may then get in before the late one. One timeout is only a hiccup.
	overtookLate := g.load == condition.Stalled && g.timeouts > 1
	switch {
	case queued, overtookLate, g.last.CannotWait():
		g.load, g.since, g.wasBusy = condition.Busy, r.End, true
	case g.load != condition.Busy, r.End.Sub(g.since) >= Memory:
		g.load, g.wasBusy = condition.Calm, false
	}
}

// addFailure records a failure that no pass explains.
func (g *Gauge) addFailure(s finding.Symptom, r finding.Finding) {
	if g.Busy() {
		g.since = r.End
	} else if g.last == finding.Passed {
		g.since = r.Start
	}
	switch s {
	case finding.Broken:
		g.load, g.wasBusy = condition.Calm, false
	case finding.TurnedAway:
		g.load = condition.Shedding
	default:
		g.load = condition.Stalled
	}
}

// Busy reports whether the probe shows both load and success.
func (g *Gauge) Busy() bool { return g.load == condition.Busy }

// lateFailed reports whether the last late probe has failed or timed out, and no answer has followed.
func (g *Gauge) lateFailed() bool { return g.wasLate && g.last != finding.Passed && !g.Busy() }

// RulesOutQueue reports whether a client would wait in vain: the task turns probes away, or has failed the late one.
func (g *Gauge) RulesOutQueue() bool { return g.last == finding.TurnedAway || g.lateFailed() }

// Hopeless reports whether the task is broken, or has given no evidence of success for a time.
func (g *Gauge) Hopeless(now time.Time, patience time.Duration) bool {
	doubted := g.load == condition.Stalled || g.load == condition.Shedding
	return g.last == finding.Broken || doubted && now.Sub(g.since) >= patience
}

// Overload returns what the last result, r, means for the task's status.
func (g *Gauge) Overload(r finding.Finding) condition.Overload {
	switch s := r.Symptom; {
	case !g.Busy():
		return condition.NoOverload
	case s == finding.NotRun:
		return condition.ProbeCannotRun
	case s == finding.GaveUp, r.Took() >= g.Timeout:
		return condition.ProbeTimesOut
	}
	return condition.NoOverload
}

// Of returns the load of a task. It is calm while a probe fails for another reason, so that nothing excuses that.
func Of(gauges ...*Gauge) (l condition.Load) {
	for _, g := range gauges {
		if g.last == finding.Broken {
			return condition.Calm
		}
		l = max(l, g.load)
	}
	return l
}
