// SPDX-License-Identifier: BSD-2-Clause

package progress

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/swarmkit/v2/api"

	"satld/api/satl"
	"satld/internal/model/depends"
	"satld/internal/model/rolloutstate"
)

// UpToDateFilter selects the tasks that have the spec of their service. Docker's progress bar sends it with "true", and
// then sees a task as running only once its update has proven it. UpToDateValue asks for the tasks as they are.
const (
	UpToDateFilter = "_up-to-date"
	UpToDateValue  = "exact"
)

// Service follows a service from one Sight to the next.
type Service struct {
	Name string
	Outcome
	Seen    Sight
	Problem *satl.Problem // the last one

	steadySince time.Time
}

// Pending reports whether the service has no result yet.
func (s *Service) Pending() bool { return s.Result == satl.ResultPending }

// Meets reports whether others that wait for a condition of the service may go on.
func (s *Service) Meets(c depends.Condition) bool {
	switch {
	case s.Result.Succeeded():
		return true
	case s.Result == satl.ResultFailed:
		return false
	case c == depends.Started:
		return s.Seen.Started()
	}
	return c == depends.Healthy && s.Seen.Healthy()
}

// Judge adds the tasks to Seen, and renews the outcome. list returns all tasks of the service, or those that are up to date.
func (s *Service) Judge(list func(upToDate bool) ([]*api.Task, error)) (err error) {
	rollout := s.Seen.Rollout()
	mayBeRefused := s.Seen.Service.JobStatus != nil || rollout.Undone()
	s.Seen.Tasks, err = list(!mayBeRefused && !s.Seen.emptiedInPause()) // the old tasks must stop too
	switch {
	case errdefs.IsConflict(err) && rollout.Phase == rolloutstate.RollingBack: // it has just ended
		return nil
	case errdefs.IsConflict(err): // it will never converge
		s.Outcome = Outcome{Result: satl.ResultFailed, Text: strings.TrimPrefix(err.Error(), "Error response from daemon: "), Raw: true}
		return nil
	case err != nil:
		return err
	}
	if s.Steady {
		s.Seen.SteadyFor = time.Since(s.steadySince)
	} else {
		s.steadySince = time.Now()
	}
	s.Outcome = s.Seen.judge()
	return nil
}

// FailBlocked ends the wait for a service that only waits for a failed dependency, and for a dependency that is
// retried without end although it has paused the service's update.
func (s *Service) FailBlocked(dependency *Service) {
	job := dependency.Seen.Service.JobStatus != nil
	dead := dependency.Result == satl.ResultFailed && (job || dependency.Seen.servesNothing())
	if dead && s.Pending() && s.Seen.Waits() {
		s.Outcome = Outcome{Result: satl.ResultFailed, Text: "it waits for " + dependency.Name, Whole: true}
		return
	}
	retried := job && dependency.Seen.restarts() != api.RestartOnNone // or else it is about to give up
	failing := dependency.Pending() && dependency.Problem != nil
	paused := s.Result == satl.ResultFailed && s.Seen.Rollout().Phase == rolloutstate.PausedByJob
	if retried && failing && paused {
		dependency.Outcome = Outcome{Result: satl.ResultFailed, Text: "it keeps failing"}
	}
}

func (s Sight) servesNothing() bool { return s.Diagnosis != nil && s.Diagnosis.Serving == 0 }

// Waits reports whether the start order holds back all tasks.
func (s Sight) Waits() bool {
	return s.servesNothing() && s.Diagnosis.Problem != nil && s.Diagnosis.Problem.Kind == satl.Waiting
}

// Started reports whether a process of the deployed version runs, or has ended since the deploy.
func (s Sight) Started() bool {
	return slices.ContainsFunc(s.Tasks, func(t *api.Task) bool {
		switch t.Status.State {
		case api.TaskStateStarting, api.TaskStateRunning:
			wanted := t.DesiredState == api.TaskStateRunning || t.DesiredState == api.TaskStateCompleted
			hasProcess := t.Status.State == api.TaskStateRunning || cmp.Or(t.Status.GetContainer(), &api.ContainerStatus{}).PID != 0
			return wanted && hasProcess
		case api.TaskStateCompleted, api.TaskStateFailed:
			return entered(t).After(s.Now.Add(-s.Waited))
		}
		return false
	})
}

// Healthy reports whether a task of the deployed version serves, and no rollout is about to stop another.
func (s Sight) Healthy() bool {
	if s.Service.JobStatus != nil || s.RolledBack() {
		return false
	}
	tasks, desired := s.slots()
	serving := uint64(len(runningOf(tasks)))
	if s.Rollout().Settled() {
		return serving > 0
	}
	return serving >= max(desired, 1)
}

// Stuck reports whether the service is broken by a problem of its own. It may still recover.
func (s Sight) Stuck() bool {
	if s.Waited < Patience || s.Diagnosis == nil || blameless(*s.Diagnosis) {
		return false
	}
	return s.Diagnosis.State.Broken() && !s.Waits() && !s.firstTry() // a slow start counts as down too
}

// firstTry reports whether a task comes up, and none has failed.
func (s Sight) firstTry() bool {
	return slices.ContainsFunc(s.Tasks, comesUp) && !slices.ContainsFunc(s.Tasks, failed)
}

// comesUp reports whether a node is about to start a task, or probes it for the first time.
func comesUp(t *api.Task) bool {
	return t.Status.State == api.TaskStatePreparing || t.Status.State == api.TaskStateReady || t.Status.State == api.TaskStateStarting
}

// ProblemSince returns what keeps a service from converging, or has since a time, or nil.
func ProblemSince(d satl.Diagnosis, since time.Time) *satl.Problem {
	mayBeCause := HasOwnProblem(d) && !blameless(d) && !HasUnrelatedProblem(d)
	if !mayBeCause && d.LastFailure != nil && d.LastFailure.At.After(since) && !d.LastFailure.Tentative {
		return d.LastFailure
	}
	return d.Problem
}

// HasUnrelatedProblem reports whether a failure has paused or rolled back a service's update, and its present problem is
// another one, such as a lost node.
func HasUnrelatedProblem(d satl.Diagnosis) bool {
	if d.Problem == nil || d.LastFailure == nil {
		return false
	}
	rollout := d.Rollout.Decoded()
	updateFailed := rollout.Trigger == rolloutstate.Automatic || rollout.Phase == rolloutstate.Paused
	now, last := d.Problem, d.LastFailure
	same := now.Kind == last.Kind && now.Reason == last.Reason && now.Facts == last.Facts
	return updateFailed && now.Kind != satl.RolloutPaused && !same
}

// HasOwnProblem reports whether a service is broken, and its problem is more than the consequence of another.
func HasOwnProblem(d satl.Diagnosis) bool {
	return d.Problem != nil && d.State.Broken() && d.Problem.Kind != satl.Waiting && d.Problem.Kind != satl.RolloutPaused
}

// blameless reports whether a service's only problem is a firewall, a gateway or a certificate. No version of the service is to blame
// for that, so a deploy neither waits for it nor is rolled back.
func blameless(d satl.Diagnosis) bool {
	return d.Has(satl.FirewallDrops) || d.Has(satl.RouteFails)
}
