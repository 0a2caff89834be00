// SPDX-License-Identifier: BSD-2-Clause

package progress

import (
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/satl"
	"satld/internal/util/loop"
)

// settleTime is how long a service may take for what no evidence shows: to get ready without a probe, or to get
// what a stopping task or a lost node still holds.
const settleTime = time.Minute

// GiveUp fails the broken services of a deploy when waiting can help none of the pending ones, and reports whether it has.
// needed has the diagnoses of what they depend on outside the deploy. Only the wait ends: satld keeps restarting their tasks.
//
// No rollout judges a first deploy, so without this a typo would be awaited for ever. A file need not declare what a
// service uses. So the failures of one count only after all others have succeeded, or are broken too.
func GiveUp(services []*Service, needed []satl.Diagnosis) bool {
	hopeless := Hopeless(services, needed)
	for _, s := range hopeless {
		s.Outcome = Outcome{Result: satl.ResultFailed, Text: "it is " + string(s.Seen.Diagnosis.State)}
	}
	return len(hopeless) > 0
}

// Hopeless returns the services that GiveUp would fail.
func Hopeless(services []*Service, needed []satl.Diagnosis) (hopeless []*Service) {
	if slices.ContainsFunc(needed, mayBeStarting) {
		return nil
	}
	var othersReady time.Time
	for _, d := range needed {
		if d.State.Settled() {
			othersReady = loop.Later(othersReady, d.Since)
		}
	}
	for _, s := range services {
		if s.Result.Succeeded() {
			othersReady = loop.Later(othersReady, s.Seen.readyAt())
		}
	}
	for _, s := range services {
		switch {
		case !s.Pending(), s.Held:
		case s.Seen.staysBroken(loop.Later(othersReady, s.Seen.Now.Add(-s.Seen.Waited))):
			hopeless = append(hopeless, s)
		default:
			return nil
		}
	}
	return hopeless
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

// staysBroken reports whether a service is broken although it has had its chance since a time.
func (s Sight) staysBroken(since time.Time) bool {
	d := s.Diagnosis
	if d == nil || d.Problem == nil || d.Problem.Tentative || s.serves() {
		return false
	}
	if d.Rollout.Active() {
		return s.stranded(since) // or else the leader has the verdict
	}
	if s.jobMayEnd() {
		return false
	}
	waited := s.Now.Sub(since)
	switch d.Problem.Kind {
	case satl.Exits, satl.StartFails, satl.OutOfMemory, satl.ImageMissing:
		return s.hasFailed(2, since) // many a program fails only at its first start
	case satl.ProbeFails, satl.ProbePort, satl.ProbeCommand:
		// A task keeps its start limit, although the status names a wrong port or a missing program earlier.
		return s.hasFailed(1, since) || s.outlastsStartLimit() && waited >= Patience || waited >= portWait
	case satl.PortClosed:
		// One that listens nowhere, or only on its loopback, may be slow. See portWait.
		return len(d.Problem.OtherPorts) > 0 && waited >= Patience
	case satl.Constraint, satl.Waiting, satl.RequiredDown:
		return waited >= Patience
	}
	return s.Now.Sub(loop.Later(since, d.Since)) >= settleTime
}

// stranded reports whether a rollout has waited for the node with its data or its address for longer than for any other
// node. The leader sets no deadline for that, because the old version needs that node too.
func (s Sight) stranded(since time.Time) bool {
	if step := s.Diagnosis.Step; step != nil && step.Kind == satl.StepStop {
		return false // its predecessor is about to hand over
	}
	kind := s.Diagnosis.Problem.Kind
	return (kind == satl.Placement || kind == satl.Constraint) && slices.ContainsFunc(s.Tasks, func(t *api.Task) bool {
		unallocated := t.Status.State == api.TaskStateNew && t.DesiredState < api.TaskStateShutdown
		return unallocated && s.Now.Sub(loop.Later(since, created(t))) >= settleTime+Patience
	})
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

// hasFailed reports whether the tasks of a slot have failed a number of times since a time, and once even after Patience.
// So a wait ends with the failure of a task, and never in the middle of a start that may succeed.
//
// With a restart delay of 5 s, a program that crashes at once fails at 0, 5 and 10 s, and the wait ends at 10 s. If its
// third task starts slowly instead, the wait goes on.
func (s Sight) hasFailed(times int, since time.Time) bool {
	type place struct {
		slot uint64
		node string
	}
	failures, last := map[place]int{}, map[place]time.Time{}
	for _, t := range s.Tasks {
		if !failed(t) || !entered(t).After(since) {
			continue
		}
		at := place{slot: t.Slot}
		if spec := &s.Service.Spec; spec.GetGlobal() != nil || spec.GetGlobalJob() != nil {
			at.node = t.NodeID
		}
		failures[at]++
		last[at] = loop.Later(last[at], entered(t))
		if failures[at] >= times && last[at].Sub(since) >= Patience {
			return true
		}
	}
	return false
}

// outlastsStartLimit reports whether a node spares a first task that has used up its time, in case a required service hangs.
func (s Sight) outlastsStartLimit() bool {
	return s.firstTry() && s.Diagnosis.Problem.Kind == satl.ProbeFails
}
