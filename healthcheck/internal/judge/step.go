// SPDX-License-Identifier: BSD-2-Clause

package judge

import (
	"slices"
	"time"

	"satld/healthcheck/internal/eject"
	"satld/healthcheck/internal/finding"
	"satld/healthcheck/internal/load"
	"satld/internal/model/condition"
	"satld/internal/model/taskhealth"
)

// Task is all that is known about the health of one run of a task. The zero value has no probes.
type Task struct {
	Probes   [2]Watched // by their roles, Live and Ready
	Checks   eject.State
	Standing taskhealth.Standing

	overloadAt time.Time // when a probe last showed an overload
	looking    bool      // a timer runs for the next look at a spared task
}

// Watched is a probe of a task, with its schedule and what it says about load.
type Watched struct {
	Probe
	Proof Proof

	active, paused bool
	due            time.Time // of the next regular attempt
	early          early
	vitals         vitals
	gauge          load.Gauge
	late, lastCall bool // these attempts are under way
	retryLate      bool // an error of the late probe is followed by another one
}

// step is one call of Step.
type step struct {
	Task
	facts   Facts
	now     time.Time
	actions []Action
}

// Step returns the task after an event, and what to do, in order.
func Step(t Task, e Event, facts Facts, now time.Time) (Task, []Action) {
	if e, ok := e.(Begin); ok && e.Role == taskhealth.Live {
		t.Standing = e.Standing
	}
	s := step{Task: t, facts: facts, now: now}
	switch e := e.(type) {
	case Begin:
		s.begin(e)
	case End:
		s.end(e.Role)
	case Pause:
		s.pause(e.Role)
	case Resume:
		s.resume(e.Role)
	case Amend:
		s.Probes[e.Role].Rules = e.Rules
	case Due:
		s.due(e.Track)
	case Ended:
		s.ended(e)
	case Stuck:
		s.judge(e.Role, finding.Of(e.Result))
	case Skipped:
		s.skipped(e.Track)
	}
	s.spare()
	if s.Standing != t.Standing { // first, so that a spared task is not stopped for its verdict
		s.actions = slices.Insert(s.actions, 0, Action{Do: Report})
	}
	return s.Task, s.actions
}

// Attempt returns how to make an attempt that begins now.
func (t *Task) Attempt(track Track, now time.Time) Attempt {
	if track.Role == taskhealth.Checks {
		return t.checkAttempt()
	}
	w, a := &t.Probes[track.Role], Attempt{With: track.Role}
	switch track.Purpose {
	case Late:
		a.Timeout = max(condition.Patience, w.gauge.Timeout)
	case LastCall:
		a.Timeout = load.LastCall
	default:
		a.Timeout, a.Vitals = w.TimeoutAt(now), w.vitalsWanted(now)
		if w.Start.Gate.controlDue {
			a.Method = Control
		} else if w.inGate() {
			a.Method = Gated
		}
	}
	return a
}

func (s *step) do(e Effect, role taskhealth.Role, purpose Purpose) {
	s.actions = append(s.actions, Action{Do: e, Track: Track{role, purpose}})
}

func (s *step) wait(role taskhealth.Role, purpose Purpose, until time.Time) {
	s.actions = append(s.actions, Action{Do: Wait, Track: Track{role, purpose}, At: until})
}

func (s *step) begin(e Begin) {
	if e.Role == taskhealth.Checks {
		s.Checks = eject.State{Ejection: e.Ejection}
	} else {
		rules := e.Probe.Rules
		s.Probes[e.Role] = Watched{
			Probe: e.Probe, active: true, due: e.First,
			gauge: load.Gauge{Readiness: rules.Readiness, Timeout: rules.Timeout},
		}
		s.planEarly(e.Role)
	}
	s.wait(e.Role, Regular, e.First)
}

func (s *step) end(role taskhealth.Role) {
	if role == taskhealth.Checks {
		s.do(Abandon, role, Regular)
		return
	}
	s.pause(role)
	s.Probes[role].active = false
}

func (s *step) pause(role taskhealth.Role) {
	w := &s.Probes[role]
	w.paused, w.late, w.lastCall = true, false, false
	w.early = early{}
	s.looking = s.looking && role != taskhealth.Live
	for purpose := range Purposes {
		s.do(Abandon, role, purpose)
	}
}

func (s *step) resume(role taskhealth.Role) {
	if w := &s.Probes[role]; w.paused {
		w.paused = false
		s.schedule(role)
	}
}

func (s *step) due(t Track) {
	switch {
	case t.Role == taskhealth.Checks:
		s.checkDue()
	case t.Purpose == LastCall:
		s.looking = false // spare takes the next look
	case t.Purpose == Look:
		s.do(Try, t.Role, Look)
	default:
		s.regularDue(t.Role)
	}
}

// regularDue starts a probe. But a start that has reached its limit is judged without one, unless a required service may excuse it.
func (s *step) regularDue(role taskhealth.Role) {
	s.abandonEarly(role)
	if s.Probes[role].atBound() && s.facts.Required == (Requirements{}) {
		s.expire(role)
	} else {
		s.do(Try, role, Regular)
	}
}

func (w *Watched) atBound() bool { return w.due.Equal(w.Start.Bound) }

func (s *step) expire(role taskhealth.Role) {
	w := &s.Probes[role]
	before := w.Verdict
	w.Probe = w.Expired()
	s.announce(role, before)
	s.schedule(role)
}

func (s *step) ended(e Ended) {
	role, f := e.Track.Role, finding.OfCommand(e.Result, e.Argv)
	switch {
	case role == taskhealth.Checks:
		s.checked(e.Attempt, f, e.Seen)
	case e.Track.Purpose == Late:
		s.lateEnded(role, f)
	case e.Track.Purpose == LastCall:
		s.lastCallEnded(f)
	case e.Track.Purpose == Look:
		s.looked(role, e.Ports)
	case !e.Counts():
		s.retryEarly(role)
	default:
		f.Dead = s.Probes[role].vitals.examine(e)
		s.judge(role, s.weigh(role, e.Attempt, f, e.Seen))
		s.schedule(role)
	}
}

func (s *step) skipped(t Track) {
	switch {
	case t.Role == taskhealth.Checks:
		s.nextCheck(s.now, eject.Every)
	case t.Purpose == Late:
		s.Probes[t.Role].late = false
	case t.Purpose == LastCall:
		s.Probes[t.Role].lastCall = false
	case t.Purpose == Look, t.Purpose == Early:
		s.retryEarly(t.Role)
	default:
		s.schedule(t.Role)
	}
}

// judge takes a result that counts toward the verdict.
func (s *step) judge(role taskhealth.Role, f finding.Finding) {
	w := &s.Probes[role]
	before, failed := w.Verdict, w.Failing.Count > 0
	w.Probe = w.Judge(f, s.facts.Required)
	if !f.Control && w.prove(f, s.facts) {
		s.do(Prove, role, Regular)
	}
	if failed != (w.Failing.Count > 0) {
		s.do(Flag, role, Regular)
	}
	s.announce(role, before)
}

// announce says what follows from a probe's verdict, if that has changed.
func (s *step) announce(role taskhealth.Role, before Verdict) {
	switch v := s.Probes[role].Verdict; {
	case v == before:
	case v.ReplaceReason != "":
		s.do(Replace, role, Regular)
	case v.Withdrawn:
		s.do(Withdraw, role, Regular)
	case v.Status == Unhealthy && !v.Waived:
		s.do(Show, role, Regular)
	default:
		s.do(Admit, role, Regular)
	}
}

// schedule makes the next probe due after the usual wait, or at the limit on the start if that comes first. A task
// that has failed its gate is not probed again.
func (s *step) schedule(role taskhealth.Role) {
	w := &s.Probes[role]
	if w.Start.Gate.failed {
		return
	}
	w.due = s.now.Add(w.Wait(s.facts))
	if bound := w.Start.Bound; bound.After(s.now) && bound.Before(w.due) {
		w.due = bound
	}
	s.planEarly(role)
	s.wait(role, Regular, w.due)
}
