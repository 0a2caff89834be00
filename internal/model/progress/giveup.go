// SPDX-License-Identifier: BSD-2-Clause

package progress

import (
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/satl"
	"satld/internal/model/depends"
	"satld/internal/model/dockerlabel"
	"satld/internal/util/loop"
)

// settleTime is how long a service may take for what no evidence shows: to get ready without a probe, or to get
// what a stopping task or a lost node still holds.
const settleTime = time.Minute

// longestWait ends the wait for tasks that keep failing without a verdict.
const longestWait = 10 * time.Minute

// GiveUp fails the broken services of a deploy when waiting can help none of the pending ones, and reports whether it has.
// needed has the diagnoses of what they depend on outside the deploy. Only the wait ends: satld keeps restarting their tasks.
//
// No rollout judges a first deploy, so without this a typo would be awaited for ever. A file need not declare what a
// service uses. So the failures of one count only after all others have succeeded, or are broken too.
func GiveUp(services []*Service, needed []satl.Diagnosis) bool {
	hopeless := Hopeless(services, needed)
	for _, s := range hopeless {
		s.Outcome = Outcome{Result: satl.ResultFailed, Text: "it cannot start"}
		if state := s.Seen.Diagnosis.State; state.Broken() {
			s.Text = "it is " + string(state)
		}
	}
	return len(hopeless) > 0
}

// Hopeless returns the services that GiveUp would fail.
func Hopeless(services []*Service, needed []satl.Diagnosis) (hopeless []*Service) {
	if slices.ContainsFunc(needed, mayBeStarting) {
		return nil
	}
	var neededReady time.Time
	for _, d := range needed {
		if d.State.Settled() {
			neededReady = loop.Later(neededReady, d.Since)
		}
	}
	for _, s := range services {
		switch {
		case !s.Pending(), s.Held:
		case s.Seen.waitsInVain(), s.Seen.staysBroken(loop.Later(neededReady, s.chanceSince(services))):
			hopeless = append(hopeless, s)
		default:
			return nil
		}
	}
	return hopeless
}

// chanceSince returns since when a service has had all that it may need from its deploy. It cannot need one that depends on it.
func (s *Service) chanceSince(all []*Service) time.Time {
	since := s.Seen.Now.Add(-s.Seen.Waited)
	for _, o := range all {
		if o.Result.Succeeded() && !o.Seen.dependsOn(s.Name) {
			since = loop.Later(since, o.Seen.readyAt())
		}
	}
	return since
}

func (s Sight) dependsOn(service string) bool {
	labels := s.labels()
	return slices.ContainsFunc(depends.Names(labels), func(name string) bool {
		return name == service || labels[dockerlabel.Stack]+"_"+name == service
	})
}

// waitsInVain reports whether a service waits for a broken one, perhaps through a migration that only waits too.
func (s Sight) waitsInVain() bool {
	return s.Waits() && s.brokenAfter(s.Now.Add(-s.Waited))
}

// brokenAfter reports whether the leader has found the service broken, well after a time.
func (s Sight) brokenAfter(since time.Time) bool {
	v := s.Diagnosis.Verdict
	return v != nil && v.BrokenAt.Sub(since) >= Patience
}

func mayBeStarting(d satl.Diagnosis) bool {
	return d.State == satl.Updating || d.Problem != nil && d.Problem.Tentative
}

// readyAt returns when a service that has succeeded became usable. Without a probe that is a guess.
func (s Sight) readyAt() (at time.Time) {
	for _, t := range s.Tasks {
		switch {
		case t.Status.State == api.TaskStateCompleted, t.Status.State == api.TaskStateRunning && s.Diagnosis != nil && s.Diagnosis.Probed:
			at = loop.Later(at, entered(t))
		case t.Status.State == api.TaskStateRunning:
			at = loop.Later(at, entered(t).Add(settleTime))
		}
	}
	return at
}

// staysBroken reports whether a service is broken although it has had its chance since a time. The leader's verdict
// says whether tasks work. If none has been able to try, the wait ends when the status has named the cause for long enough.
//
// With a restart delay of 5 s, a program that crashes at once fails at 0, 5 and 10 s, and the wait ends at 10 s. If its
// third task starts slowly instead, the wait goes on.
func (s Sight) staysBroken(since time.Time) bool {
	d := s.Diagnosis
	if d == nil || d.Problem == nil || d.Problem.Tentative || s.serves() || s.jobMayEnd() {
		return false
	}
	waited, broken := s.Now.Sub(since), s.brokenAfter(since)
	if d.Rollout.Active() {
		return broken
	}
	unjudged := d.Verdict == nil && waited >= longestWait // a manager of 0.7.0 sends no verdict
	switch d.Problem.Kind {
	case satl.Exits, satl.StartFails, satl.OutOfMemory, satl.ImageMissing:
		// An older task may have failed only for lack of the others.
		return broken && slices.ContainsFunc(s.Tasks, func(t *api.Task) bool { return failed(t) && created(t).After(since) }) || unjudged
	case satl.PortClosed:
		return broken || unjudged
	case satl.ProbeFails, satl.ProbePort, satl.ProbeCommand:
		// A task keeps its start limit, although the status names a wrong port or a missing program earlier.
		return broken || s.outlastsStartLimit() && waited >= Patience || waited >= longestWait
	case satl.Constraint, satl.Waiting, satl.RequiredDown:
		return waited >= Patience
	}
	return s.Now.Sub(loop.Later(since, d.Since)) >= settleTime
}

// jobMayEnd reports whether a job still makes progress, or will use up its attempts.
func (s Sight) jobMayEnd() bool {
	if s.Service.JobStatus == nil {
		return false
	}
	p := s.Service.Spec.Task.Restart
	limited := p != nil && p.MaxAttempts > 0 && durationOf(p.Window) == 0
	return s.Diagnosis.State != satl.Down || limited && slices.ContainsFunc(s.Tasks, failed)
}

// outlastsStartLimit reports whether a node spares a first task that has used up its time, in case a required service hangs.
func (s Sight) outlastsStartLimit() bool {
	return s.firstTry() && s.Diagnosis.Problem.Kind == satl.ProbeFails
}
