// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/docker/docker/api/types/swarm"

	"satld/api/satl"
	"satld/internal/preset"
	"satld/internal/rolloutstate"
)

// defaultMonitor is the monitor time of a service without one.
const defaultMonitor = 5 * time.Second

// portWait is how long a deploy lets a task run before it must listen on a published port. The status reports a
// closed port much earlier, but without a probe nothing tells a wrong port from a slow start.
const portWait = 10 * time.Minute

// labelSchedule is the service label of a cron job.
const labelSchedule = "satl.schedule"

// result is how far the deploy of a service has come.
type result int

const (
	skipped result = iota // it was not written
	pending
	timedOut
	broken
	// The rest are successes.
	serving
	holding // at its canaries
	finished
	scheduled // a cron job that this deploy did not start
)

func (r result) String() string {
	return [...]string{"skipped", "pending", "timed out", "failed", "serving", "holding", "completed", "scheduled"}[r]
}

func (r result) succeeded() bool { return r >= serving }

// outcome is the state of a service's deploy. Its text changes only if that state does.
type outcome struct {
	result result
	text   string
	steady bool // all tasks serve, though perhaps not for long enough
	whole  bool // the text is the whole cause of a failure, whatever problem the service has
	raw    bool // the text is an error of the daemon, which a diagnosis says better
}

// sight is what a deploy sees of one of its services.
type sight struct {
	before    *swarm.Service // nil if it is new
	service   swarm.Service
	tasks     []swarm.Task    // of its current spec
	diagnosis *satl.Diagnosis // nil with an older daemon
	now       time.Time       // the daemon's clock; zero without a diagnosis
	waited    time.Duration   // since the deploy began to write it
	steadyFor time.Duration   // how long all outcomes have been steady
	toEnd     bool            // it must complete
}

func updateOf(s *swarm.Service) swarm.UpdateStatus {
	if s == nil || s.UpdateStatus == nil {
		return swarm.UpdateStatus{}
	}
	return *s.UpdateStatus
}

// phaseOf returns the phase of a service's rollout.
func phaseOf(s *swarm.Service) rolloutstate.Phase {
	if s.UpdateStatus == nil {
		return rolloutstate.NotBegun
	}
	return rolloutstate.Parse(string(s.UpdateStatus.State), s.UpdateStatus.Message).Phase
}

func rollsBack(u swarm.UpdateStatus) bool {
	return u.State == swarm.UpdateStateRollbackStarted || u.State == swarm.UpdateStateRollbackPaused || u.State == swarm.UpdateStateRollbackCompleted
}

// rolledBack reports whether a rollback has begun since the deploy did. An unchanged service keeps the status of an earlier one.
func (s sight) rolledBack() bool {
	now, before := updateOf(&s.service), updateOf(s.before)
	return rollsBack(now) && (!rollsBack(before) || !timeOf(now.StartedAt).Equal(timeOf(before.StartedAt)))
}

func timeOf(t *time.Time) time.Time { return *cmp.Or(t, &time.Time{}) }

// judge decides whether the deploy of a service has succeeded, has failed, or goes on.
func (s sight) judge() outcome {
	if s.service.JobStatus != nil {
		return s.judgeJob()
	}
	u, restart := updateOf(&s.service), restartCondition(s.service)
	tasks, desired := s.slots()
	switch {
	case s.rolledBack() && u.State == swarm.UpdateStateRollbackStarted: // the next step of a pipeline should find the old version
		return outcome{result: pending, text: "rolling back"}
	case s.rolledBack() && u.State == swarm.UpdateStateRollbackCompleted:
		return outcome{result: broken, text: "rolled back"}
	case restart != swarm.RestartPolicyConditionAny && !s.rolledBack() && completed(tasks, &desired):
		return outcome{result: finished, text: count(desired, desired)}
	case u.State == swarm.UpdateStateRollbackPaused:
		return outcome{result: broken, text: "rollback paused"}
	case u.State == swarm.UpdateStatePaused && phaseOf(&s.service) != rolloutstate.AwaitingPromotion:
		return outcome{result: broken, text: "update paused"}
	case u.State == swarm.UpdateStatePaused && (s.diagnosis == nil || s.diagnosis.Canaries == nil || s.diagnosis.Canaries.Healthy >= s.diagnosis.Canaries.Wanted):
		return outcome{result: holding, text: u.Message}
	}
	running := slices.DeleteFunc(slices.Clone(tasks), func(t swarm.Task) bool {
		return t.Status.State != swarm.TaskStateRunning || t.DesiredState != swarm.TaskStateRunning
	})
	n := min(uint64(len(running)), desired)
	progress := outcome{result: pending, text: count(n, desired) + " running"}
	if u.State != "" && u.State != swarm.UpdateStateCompleted && u.State != swarm.UpdateStateRollbackCompleted {
		progress.text = u.Message + "; new: " + progress.text
		return progress
	}
	if slot, why := exhausted(tasks, &desired, restart == swarm.RestartPolicyConditionNone); slot > 0 && !s.awaitsRetry() {
		return outcome{result: broken, text: why, raw: true}
	}
	switch d := s.diagnosis; {
	case d == nil || d.Problem == nil:
	case s.acceptedWorker(d.Problem):
		return outcome{result: serving, text: count(n, desired) + ", restarted after exit code 0"}
	case d.State.Broken() && restart == swarm.RestartPolicyConditionAny && s.keepsCompleting():
		return outcome{result: broken, text: "it does not keep running"}
	case d.Problem.Kind == satl.PortClosed && d.Serving < d.Desired:
		mayStillOpen := n < desired || s.startedWithin(portWait, running)
		if d.State.Broken() && !mayStillOpen {
			return outcome{result: broken, text: d.Problem.Cause, raw: true}
		}
		progress.text += ", waiting for a published port to open"
		return progress
	}
	if progress.steady = n == desired && !s.toEnd && s.serves(); progress.steady && s.proven(running) {
		return outcome{result: serving, text: count(n, desired), steady: true}
	}
	return progress
}

// startedWithin reports whether any of the running tasks has run for less than d.
func (s sight) startedWithin(d time.Duration, running []swarm.Task) bool {
	return slices.ContainsFunc(running, func(t swarm.Task) bool { return s.now.Sub(t.Status.Timestamp) < d })
}

// acceptedWorker reports whether a problem is only the exit with 0 of a worker whose update has completed with the preset.
// That update takes long enough for its first tasks to exit several times.
func (s sight) acceptedWorker(p *satl.Problem) bool {
	accepted := updateOf(&s.service).State == swarm.UpdateStateCompleted && preset.Filled(s.service.Spec.Labels, preset.FailureAction)
	if !accepted || p.Kind != satl.Exits || restartCondition(s.service) != swarm.RestartPolicyConditionAny {
		return false
	}
	return s.hasExited() && !slices.ContainsFunc(s.tasks, failed)
}

// hasExited reports whether any task has exited with 0.
func (s sight) hasExited() bool {
	return slices.ContainsFunc(s.tasks, func(t swarm.Task) bool { return t.Status.State == swarm.TaskStateComplete })
}

// keepsCompleting reports whether the tasks of a slot have exited with code 0 several times during the deploy, as a
// migration does that is restarted.
func (s sight) keepsCompleting() bool {
	const several = 3
	runs := map[int]int{}
	for _, t := range s.tasks {
		if t.Status.State == swarm.TaskStateComplete && t.Status.Timestamp.After(s.now.Add(-s.waited)) && t.Slot > 0 {
			if runs[t.Slot]++; runs[t.Slot] == several {
				return true
			}
		}
	}
	return false
}

// awaitsRetry reports whether all tasks are from before the deploy, which gives those that have failed another try.
func (s sight) awaitsRetry() bool {
	return s.waited < patience && !slices.ContainsFunc(s.tasks, func(t swarm.Task) bool { return t.CreatedAt.After(s.now.Add(-s.waited)) })
}

func restartCondition(s swarm.Service) swarm.RestartPolicyCondition {
	return cmp.Or(cmp.Or(s.Spec.TaskTemplate.RestartPolicy, &swarm.RestartPolicy{}).Condition, swarm.RestartPolicyConditionAny)
}

func count(n, of uint64) string { return fmt.Sprintf("%d/%d tasks", n, of) }

// slots returns the tasks, with a slot for each node of a global service, and how many slots there should be.
func (s sight) slots() (tasks []swarm.Task, desired uint64) {
	if r := s.service.Spec.Mode.Replicated; r != nil {
		return s.tasks, *cmp.Or(r.Replicas, new(uint64))
	}
	slots := map[string]int{}
	for _, t := range s.tasks {
		slots[t.NodeID] = cmp.Or(slots[t.NodeID], len(slots)+1)
		t.Slot = slots[t.NodeID]
		tasks = append(tasks, t)
	}
	desired = max(uint64(len(slots)), 1)
	switch d := s.diagnosis; {
	case d == nil, d.Desired == 0 && completed(tasks, new(uint64)):
		return tasks, desired
	case updateOf(&s.service).CompletedAt != nil: // the rollout has left out paused nodes
		return tasks, min(desired, d.Desired)
	default:
		return tasks, d.Desired
	}
}

// serves reports whether the diagnosis has nothing against the new version. A lost node, a task that an
// operator has withdrawn, an application's status file, overload, and one closed port among several are no reasons to wait.
func (s sight) serves() bool {
	d := s.diagnosis
	return d == nil || !d.State.Broken() || d.State == satl.Degraded && d.Problem != nil &&
		slices.Contains([]satl.ProblemKind{satl.NodeLost, satl.Withdrawn, satl.PortClosed, satl.PortTaken, satl.AppUnhealthy, satl.Overloaded}, d.Problem.Kind)
}

// proven reports whether tasks have run for the monitor time, or a rollout has accepted them. Without a probe,
// a program that crashes also runs for a moment.
func (s sight) proven(running []swarm.Task) bool {
	monitor := cmp.Or(cmp.Or(s.service.Spec.UpdateConfig, &swarm.UpdateConfig{}).Monitor, defaultMonitor)
	if s.hasExited() && preset.Filled(s.service.Spec.Labels, preset.UpdateMonitor) {
		monitor = defaultMonitor // a worker that exits by design may never run for the preset's time
	}
	if s.steadyFor >= monitor {
		return true
	}
	if len(running) == 0 {
		return s.service.Spec.Mode.Global == nil // its tasks may not exist yet
	}
	return !slices.ContainsFunc(running, func(t swarm.Task) bool {
		return t.Status.Timestamp.After(timeOf(updateOf(&s.service).CompletedAt)) && t.Status.Timestamp.Add(monitor).After(s.now)
	})
}
