// SPDX-License-Identifier: BSD-2-Clause

package judge

import (
	"time"

	"satld/healthcheck/internal/eject"
	"satld/healthcheck/internal/finding"
	"satld/healthcheck/internal/load"
	"satld/healthcheck/taskhealth"
)

// step is one call of Step.
type step struct {
	Task
	facts   taskhealth.Facts
	now     time.Time
	orders  []Order
	actions []taskhealth.Action
}

// Step returns the task after an event, with what its scheduler and its node have to do, each in order.
func Step(t Task, e Event, facts taskhealth.Facts, now time.Time) (Task, []Order, []taskhealth.Action) {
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
	case Reconsider:
		s.followRoute()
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
	s.weighEvidence()
	return s.Task, s.orders, s.actionsSince(&t)
}

// actionsSince returns the actions of the step. Changed findings come first: a spared task must not be stopped for its
// verdict, and one that is admitted may take over at once.
func (s *step) actionsSince(before *Task) (all []taskhealth.Action) {
	note := func(e taskhealth.Effect, changed bool) {
		if changed {
			all = append(all, taskhealth.Action{Do: e})
		}
	}
	note(taskhealth.Report, s.Standing != before.Standing)
	note(taskhealth.Advise, s.label.State != before.label.State)
	note(taskhealth.Prove, s.proof != before.proof)
	note(taskhealth.Attest, s.evidence != before.evidence)
	all = append(all, s.actions...)
	for i := range all {
		all[i].Findings = s.findings()
	}
	return all
}

func (s *step) do(c Command, role taskhealth.Role, purpose Purpose) {
	s.orders = append(s.orders, Order{Do: c, Track: Track{role, purpose}})
}

func (s *step) wait(role taskhealth.Role, purpose Purpose, until time.Time) {
	s.orders = append(s.orders, Order{Do: Wait, Track: Track{role, purpose}, At: until})
}

func (s *step) tell(a taskhealth.Action) { s.actions = append(s.actions, a) }

func (s *step) begin(e Begin) {
	switch e.Role {
	case taskhealth.Checks:
		s.beginChecks(e.First)
	case taskhealth.Label:
		s.beginLabel()
	case taskhealth.Sockets:
		s.beginSockets()
	default:
		rules := e.Probe.Rules
		s.Probes[e.Role] = Watched{
			Probe: e.Probe, active: true, due: e.First,
			gauge: load.Gauge{Readiness: rules.Readiness, Timeout: rules.Timeout},
		}
		s.planEarly(e.Role)
		s.wait(e.Role, Regular, e.First)
	}
}

func (s *step) end(role taskhealth.Role) {
	if role < taskhealth.Probes {
		s.pause(role)
		s.Probes[role].active = false
		return
	}
	s.do(Abandon, role, Regular)
	if role == taskhealth.Checks {
		s.Checks = eject.State{}
	}
}

func (s *step) pause(role taskhealth.Role) {
	w := &s.Probes[role]
	w.paused, w.late, w.lastCall = true, false, false
	w.early, w.effort = early{}, effort{}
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
	case !t.Judged():
		s.do(Try, t.Role, t.Purpose)
	default:
		s.regularDue(t.Role)
	}
}

// regularDue starts a probe. But a start that has reached its limit is judged without one, unless a required service may excuse it.
func (s *step) regularDue(role taskhealth.Role) {
	s.abandonEarly(role)
	if s.Probes[role].atBound() && s.required(role) == (taskhealth.Requirements{}) {
		s.expire(role)
	} else {
		s.do(Try, role, Regular)
	}
}

// required returns the requirements that may excuse a probe. Nothing excuses a task that is not ready.
func (s *step) required(role taskhealth.Role) taskhealth.Requirements {
	if role != taskhealth.Live {
		return taskhealth.Requirements{}
	}
	return s.facts.Required
}

func (w *Watched) atBound() bool { return w.due.Equal(w.Start.Bound) }

func (s *step) expire(role taskhealth.Role) {
	w := &s.Probes[role]
	before := w.Verdict
	w.expire()
	s.conclude(role, before)
	s.schedule(role)
}

func (s *step) ended(e Ended) {
	role, f := e.Track.Role, finding.OfCommand(e.Result, e.Argv)
	switch {
	case role == taskhealth.Checks:
		s.checked(e)
	case role == taskhealth.Label:
		s.labelChecked(e)
	case role == taskhealth.Sockets:
		s.socketsSeen(e.Sight)
	case e.Track.Purpose == Late:
		s.lateEnded(role, f)
	case e.Track.Purpose == LastCall:
		s.lastCallEnded(f)
	case e.Track.Purpose == Look:
		s.looked(role, e.Sight)
	case !e.Counts():
		s.retryEarly(role)
	default:
		w := &s.Probes[role]
		f.Dead = w.vitals.examine(e)
		f.Recovery = w.effort.weigh(f, e.Sight, w.vitals.serving != nil)
		f.Premature = e.Track.Purpose == Regular && w.isPremature(f, e.Sight) // an early probe has followed a look
		s.judge(role, s.weigh(role, e.Attempt, f, e.Seen))
		s.schedule(role)
	}
}

func (s *step) skipped(t Track) {
	switch {
	case t.Role == taskhealth.Checks:
		s.nextCheck(s.now, eject.Every)
	case t.Role == taskhealth.Label:
		s.nextLabelCheck()
	case t.Role == taskhealth.Sockets:
		s.sockets.pause = max(s.sockets.pause, quickPortCheck)
		s.nextSocketLook()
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
	before := w.Verdict
	w.judge(f, s.required(role))
	s.prove(role, f)
	s.conclude(role, before)
}

// schedule makes the next probe due after the usual wait, or earlier at the limit on the start or with Docker's first
// probe. A task that has failed its gate is not probed again.
func (s *step) schedule(role taskhealth.Role) {
	w := &s.Probes[role]
	if w.Start.Gate.failed {
		return
	}
	w.due = s.now.Add(w.Wait(s.facts))
	if bound := w.Start.Bound; bound.After(s.now) && bound.Before(w.due) {
		w.due = bound
	}
	if w.aheadOfDocker(s.now) && w.dockerFirst().Before(w.due) {
		w.due = w.dockerFirst()
	}
	s.planEarly(role)
	s.wait(role, Regular, w.due)
}
