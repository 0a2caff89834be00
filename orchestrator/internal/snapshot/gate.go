// SPDX-License-Identifier: BSD-2-Clause

package snapshot

import (
	"fmt"
	"slices"
	"time"

	"satld/internal/model/depends"
	"satld/internal/model/rolloutstate"
	"satld/internal/util/loop"
	"satld/orchestrator/internal/specs"
	"satld/orchestrator/internal/view"
	"satld/orchestrator/task"
)

// Gate says which job keeps an update from starting tasks. It is zero if none does. Rules: docs/reference/jobs.md.
type Gate struct {
	Job    string    // as the service's label names it
	Why    string    // for the status of the update
	Pauses bool      // waiting does not help
	Until  time.Time // when the wait for the deploy ends; may be zero
}

// Closed reports whether a job holds the update back.
func (g Gate) Closed() bool { return g.Job != "" }

func waitFor(job, why string, until time.Time) Gate { return Gate{Job: job, Why: why, Until: until} }

func pauseFor(job, why string) Gate { return Gate{Job: job, Why: why, Pauses: true} }

// gateOf returns the gate of a service's update. A rollback waits for no job.
func gateOf(s *Snapshot) (gate Gate) {
	if len(s.Jobs) == 0 || s.Rollout.IsRollback() {
		return Gate{}
	}
	if s.Rollout.Paused() {
		// A job that has paused the update does so until it is deployed again.
		run, isJob := s.Jobs[s.Rollout.Job]
		if isJob && !run.Retried(s.Rollout.StartedAt) {
			return pauseFor(s.Rollout.Job, s.Rollout.Detail)
		}
		return Gate{}
	}
	old, begun := nextToReplace(s)
	canariesRun := begun && s.Canaries.Holds
	if old == nil || canariesRun {
		return Gate{}
	}
	for _, name := range depends.After(s.Service.Spec.Annotations.Labels) {
		run, isJob := s.Jobs[name]
		if !isJob || view.NeverStarted(s.View, name) { // its tasks wait instead
			continue
		}
		own := gateOfJob(name, run, old, begun)
		if own.Pauses {
			return own
		}
		if !gate.Closed() {
			gate = own
		}
	}
	return gate
}

// nextToReplace returns an old task of a slot that the update has not reached, or nil. begun reports
// whether a task has the new spec.
func nextToReplace(s *Snapshot) (old *Task, begun bool) {
	for _, sl := range s.Slots {
		if s.ScaledToZero() || !sl.InScope() {
			continue
		}
		p := sl.Progress()
		if p.New != nil {
			begun = true
		}
		if old != nil || !p.NotStarted() {
			continue
		}
		old = sl.Last()
		if len(p.Old) > 0 {
			old = p.Old[len(p.Old)-1]
		}
	}
	if old == nil && !begun {
		old = leavingForOtherNodes(s)
	}
	return old, begun
}

// leavingForOtherNodes returns an old task of a global service that its update moves to other nodes, or nil.
func leavingForOtherNodes(s *Snapshot) *Task {
	updates := s.Rollout.Phase == rolloutstate.NotBegun || s.Rollout.Active()
	if !updates || !s.Global || s.Stopped() {
		return nil
	}
	return s.Tasks.First(func(t *Task) bool { return t.Outdated && t.Live && isIneligible(t) })
}

// gateOfJob returns how one job affects an update that has yet to replace old.
func gateOfJob(name string, run view.JobRun, old *Task, begun bool) Gate {
	s, start := old.s, old.s.Now
	if s.Rollout.Active() {
		start = s.Rollout.StartedAt
	}
	waited := loop.Later(start, loop.Later(s.Stepped, s.Elected)) // no deploy could write without a leader
	expect := func(why string) Gate {
		until := waited.Add(view.DeployTime)
		if until.After(s.Now) {
			return waitFor(name, why, until)
		}
		return pauseFor(name, why)
	}
	if run.Job == nil {
		addedByDeploy := specs.Stacked(s.Service) && !slices.Contains(depends.After(old.ServiceAnnotations.Labels), name)
		mayBeCreated := addedByDeploy && !begun
		if mayBeCreated || s.Rollout.Job == name {
			return expect("it does not exist")
		}
		return Gate{}
	}
	if run.GivenUpAfter(start) {
		return pauseFor(name, "it was rolled back before it had completed")
	}
	recent := run.Written().After(start.Add(-view.DeployTime))
	if !begun && !run.Written().After(start) {
		// The deploy that has updated the service may not have reached the job yet.
		ofEarlierDeploy := !recent || run.Written().Before(task.Since(old.Task))
		if ofEarlierDeploy && run.LeftBehind(s.Service, old.ServiceAnnotations) {
			return expect("it still has the image of the previous deploy")
		}
		until := waited.Add(view.WriteGap)
		if until.After(s.Now) {
			return waitFor(name, "the same deploy may update it", until)
		}
	}
	if run.Complete {
		return Gate{}
	}
	if !run.Failed() {
		return waitFor(name, "its run has not completed", time.Time{})
	}
	if !recent && specs.SameImage(&old.Spec, &s.Service.Spec.Task) {
		// An earlier deploy's failure only holds back new code, so that the old version can be maintained.
		return Gate{}
	}
	return pauseFor(name, fmt.Sprintf("task %s has failed: %s", run.Failure.ID, task.Describe(run.Failure)))
}
