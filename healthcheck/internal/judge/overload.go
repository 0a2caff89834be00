// SPDX-License-Identifier: BSD-2-Clause

package judge

import (
	"time"

	"satld/healthcheck/internal/durations"
	"satld/healthcheck/internal/finding"
	"satld/healthcheck/internal/load"
	"satld/healthcheck/probe"
	"satld/healthcheck/taskhealth"
	"satld/internal/model/condition"
)

// This file finds out whether a task is busy when its probes fail.
//
// Rules: docs/reference/health/overload.md.

const (
	// overloadShown is how long the status keeps an overload, so that it does not change with each probe.
	overloadShown = 30 * time.Second
	// lookInterval is the time between two looks at a task that waits for its replacement.
	lookInterval = time.Second
)

// weigh gives a regular result to the gauge, and returns it with what the task's load makes of a failure.
func (s *step) weigh(role taskhealth.Role, a Attempt, f finding.Finding, seen taskhealth.Observation) finding.Finding {
	w := &s.Probes[role]
	neverPassed := !s.facts.Admitted || s.Probes[taskhealth.Live].Waived
	if !s.facts.OfService || w.Rules.KeepsTraffic || neverPassed && !f.Passed() {
		return f
	}
	w.gauge.Timeout = a.Timeout
	s.gauge(role, f)
	willFailOpen := s.facts.FailOpen && !seen.OthersServe
	switch {
	case f.Passed():
	case s.facts.Rules.Probe.WeighsLoad && w.gauge.Busy():
		// Beside a calm task its failures count, so that it is withdrawn.
		f.Busy, f.Patience = !seen.BesideCalm, durations.Forever
	case willFailOpen && w.Rules.ReplaceAfter == 0 && f.Phase != probe.PhaseConnect:
		f.Patience = condition.Patience // it may still serve, and nothing else does
	}
	return f
}

// gauge takes a result of a probe or of a check that repeats it, and follows a timeout with a late probe.
func (s *step) gauge(role taskhealth.Role, f finding.Finding) {
	w := &s.Probes[role]
	if !w.active || w.paused || s.facts.Paused {
		return
	}
	if f.Passed() && w.late {
		w.late = false
		s.do(Abandon, role, Late)
	}
	// By the specification, commands run one at a time.
	mayOverlap := w.Rules.Connects || s.facts.Rules.Probe.WeighsLoad || s.facts.FailOpen
	if f.Symptom == finding.TimedOut && mayOverlap {
		w.gauge.AddTimeout(f)
		s.probeLate(role, s.facts.Rules.Probe.WeighsLoad)
	} else {
		w.gauge.Add(f)
	}
	s.updateLoad(role, f)
}

// probeLate starts the late probe, unless it runs. With retry, another one follows an error at once: only a late probe
// can show a recovery during a spike, and it needs long enough in the queue.
func (s *step) probeLate(role taskhealth.Role, retry bool) {
	if w := &s.Probes[role]; !w.late {
		w.late, w.retryLate = true, retry
		s.do(Try, role, Late)
	}
}

func (s *step) lateEnded(role taskhealth.Role, f finding.Finding) {
	w := &s.Probes[role]
	w.late = false
	w.gauge.AddLate(f)
	s.updateLoad(role, f)
	if w.retryLate && !f.Passed() && !f.Symptom.Silent() {
		s.probeLate(role, false)
	}
}

// updateLoad brings the task's standing up to date after a gauge has taken a result.
func (s *step) updateLoad(role taskhealth.Role, f finding.Finding) {
	live, ready := &s.Probes[taskhealth.Live].gauge, &s.Probes[taskhealth.Ready].gauge
	now, overload := load.Of(live, ready), s.Probes[role].gauge.Overload(f)
	if works := f.Passed() || now == condition.Busy; overload != condition.NoOverload {
		s.overloadAt = s.now
	} else if works && s.now.Sub(s.overloadAt) < overloadShown {
		overload = s.Standing.Overload
	}
	if !s.facts.Rules.Probe.WeighsLoad && now.Overloaded() {
		now = condition.Calm // nothing follows from it, so it is not worth a write
	}
	s.Standing.Load, s.Standing.Overload = now, overload
	s.Standing.NoQueue = live.RulesOutQueue() || ready.RulesOutQueue()
}

// spare decides whether the task keeps running in spite of a verdict. Only time ends a doubt, so it keeps looking.
func (s *step) spare() {
	w := &s.Probes[taskhealth.Live]
	if !w.active {
		return
	}
	switch {
	case s.inDoubt(s.now):
		s.Standing.Spared = taskhealth.InDoubt
	case s.facts.Outage:
		s.Standing.Spared = taskhealth.Excused
	default:
		s.Standing.Spared = taskhealth.NotSpared
	}
	if condemned := w.ReplaceReason != "" || s.facts.Replaceable; condemned && !s.looking {
		s.looking = true
		s.lookAtSpared()
	}
}

// inDoubt reports whether the task may still turn out to be busy at a time, even if no probe passes until then.
func (s *step) inDoubt(at time.Time) bool {
	w, patience := &s.Probes[taskhealth.Live], condition.Patience
	if w.Run.recovery == taskhealth.Idle && w.gauge.RulesOutQueue() {
		return false // it turns its probes away, and does no other work either
	}
	if r := w.Rules; r.ReplaceAfter > 0 {
		patience = min(patience, time.Duration(r.ReplaceAfter-1)*r.Interval)
	}
	return s.facts.Rules.Probe.WeighsLoad && s.facts.Admitted && !w.gauge.Hopeless(at, patience)
}

// lookAtSpared probes a task afresh if it is about to be given up, and plans the next look.
func (s *step) lookAtSpared() {
	w := &s.Probes[taskhealth.Live]
	if w.late && !w.lastCall && s.inDoubt(s.now) && !s.inDoubt(s.now.Add(load.LastCall)) {
		w.lastCall = true
		s.do(Try, taskhealth.Live, LastCall)
	}
	s.wait(taskhealth.Live, LastCall, s.now.Add(lookInterval))
}

func (s *step) lastCallEnded(f finding.Finding) {
	s.Probes[taskhealth.Live].lastCall = false
	if f.Passed() {
		s.gauge(taskhealth.Live, f)
	}
}
