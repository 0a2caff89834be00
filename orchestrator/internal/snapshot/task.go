// SPDX-License-Identifier: BSD-2-Clause

package snapshot

import (
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/condition"
	"satld/internal/model/restart"
	"satld/internal/model/taskstate"
	"satld/internal/model/traits"
	"satld/internal/util/loop"
	"satld/orchestrator/internal/cause"
	"satld/orchestrator/internal/specs"
	"satld/orchestrator/internal/view"
	"satld/orchestrator/task"
	"satld/swarmspec"
)

// Task is a stored task, and what the snapshot has concluded about it. It must not be modified: see Edit.
type Task struct {
	*api.Task
	State *taskstate.State
	Slot  *Slot
	Node  *api.Node // nil if it has none, or that was removed

	Role     Role
	Reported Role        // its role if its status were all that counts: Ended, Pending, Starting, Withdrawn or Serving
	Causes   cause.Set   // why it has to go, now or in its turn
	Lost     cause.Cause // why it must leave its node now, or cause.None

	Live     bool // it should run, whether or not it does, and is not absent
	Outdated bool // it runs an older spec; never set on stand-ins, or on stopped tasks that have a successor
	Lingers  bool // it keeps running for now, although its node is drained
	Attempt  bool // it belongs to a migration, was told to start, and is still wanted

	s *Snapshot
}

// blankState is shared by all tasks about which nothing is recorded.
var blankState taskstate.State

func (s *Snapshot) wrap(stored *api.Task) Task {
	t := Task{Task: stored, State: &blankState, Node: s.Nodes[stored.NodeID], Reported: ReportedRole(stored), Live: task.Live(stored), s: s}
	if len(stored.Annotations.Labels) > 0 {
		t.State = new(taskstate.Of(stored))
	}
	return t
}

// Has reports whether a task has to go for a cause of the table departures.
func (t *Task) Has(c cause.Cause) bool { return t.Causes.Has(c) }

// Runs reports whether a task is RUNNING, with or without traffic.
func (t *Task) Runs() bool { return t.Reported >= Withdrawn }

// Completed reports whether a task has exited with 0. Its role is Ended, as after a failure.
func (t *Task) Completed() bool { return t.Status.State == api.TaskStateCompleted }

// Failed reports whether a task has ended with an error after its node had accepted it.
func (t *Task) Failed() bool { return t.Status.State == api.TaskStateFailed }

// RanToItsEnd reports whether a task has completed, and is not restarted.
func (t *Task) RanToItsEnd() bool { return t.Completed() && !task.RestartsCompleted(t.Task) }

// ToldToRun reports whether a task of a service was told to start, and not to stop. It may have any role.
func (t *Task) ToldToRun() bool { return t.DesiredState == api.TaskStateRunning }

// Sound reports whether a task serves, or would if it were not a canary.
func (t *Task) Sound() bool {
	return t.Reported == Serving || t.Runs() && t.IsCanary() && condition.Of(t.Task).Traffic() == condition.Standby
}

// Unproven reports whether a task comes from a rollout and is not proven yet.
func (t *Task) Unproven() bool { return t.State.Rollout.Unproven() }

// IsCanary reports whether a task is a canary that was not promoted.
func (t *Task) IsCanary() bool { return t.State.Rollout.Canary != taskstate.NoCanary }

// StandsIn reports whether a task is to take over from one that is unhealthy or on a draining node.
func (t *Task) StandsIn() bool { return t.State.Drain.StandsInFor != "" }

// Moves reports whether a task is to take over from one on a busier node.
func (t *Task) Moves() bool { return t.State.Rebalance.Replaces != "" }

func (t *Task) replacesAnother() bool { return t.StandsIn() || t.Moves() }

// Absent is liveness.Absent.
func (t *Task) Absent() bool { return t.State.Absent && !task.ToldToStop(t.Task) }

// Stopping reports whether a task was told to stop and may still run. Nothing waits for a task whose node is down or gone.
func (t *Task) Stopping() bool {
	return task.ToldToStop(t.Task) && task.Occupies(t.Task) && t.Node != nil && !view.IsDown(t.Node)
}

// MustFinish reports whether a task is an attempt that has not ended. Only the rules of jobs may stop it.
func (t *Task) MustFinish() bool { return t.Attempt && t.Role != Ended }

// ForcedOut reports whether a forced update has followed an attempt. In a stack, no other update stops it.
func (t *Task) ForcedOut() bool { return t.s.Service.Spec.Task.ForceUpdate > t.Spec.ForceUpdate }

// WaitsInPlace reports whether a task starts only after the others of its slot, because it needs their room.
func (t *Task) WaitsInPlace() bool { return t.State.Placement.Waits(t.Task) }

// WaitsForVolume reports whether the allocator holds a task back because of its volumes.
func (t *Task) WaitsForVolume() bool {
	return t.Status.State == api.TaskStateNew && t.Status.Err != "" && t.State.Volume.Name != ""
}

// Version returns the version of the service's spec that a task was made from, or nil.
func (t *Task) Version() *api.Version { return specs.VersionOf(t.Task, t.State) }

// HasCurrentVersion reports whether that is the service's version.
func (t *Task) HasCurrentVersion() bool {
	return specs.SameVersion(t.Version(), t.s.Service.SpecVersion)
}

// OwnSpec returns the spec that a task was made from.
func (t *Task) OwnSpec() *api.TaskSpec { return specs.Of(t.Task, t.State) }

// HasOlderSpec is Outdated for any task.
func (t *Task) HasOlderSpec() bool { return specs.Differs(t.Task, t.State, t.s.Service, t.Node) }

// HeldBack reports whether an operator has withdrawn a task or its node.
func (t *Task) HeldBack() bool {
	return !swarmspec.Ready(t.Annotations) || t.Node != nil && !swarmspec.Ready(t.Node.Spec.Annotations)
}

// Reachable reports whether the leader has no doubt that a task is there.
func (t *Task) Reachable() bool { return !view.IsDown(t.Node) && !t.s.Unreachable[t.ID] }

// ReportTime is how long a node that has returned may take to report what has become of its tasks.
const ReportTime = 3 * time.Second

// unreported reports whether the status of a task may be out of date: its node is out of touch, as all are for
// a new leader, or has only just registered.
func (t *Task) unreported() bool {
	if t.Node.Status.State != api.NodeStatus_READY {
		return true
	}
	changed := swarmspec.Time(t.Node.Meta.UpdatedAt)
	known := loop.Later(task.CreatedAt(t.Task), swarmspec.Time(t.Status.AppliedAt)) // the leader's own writes are no report
	return known.Before(changed) && t.s.Now.Sub(changed).Abs() < ReportTime
}

// AwaitsReport reports whether the status of a task may be out of date, and its node is about to report.
func (t *Task) AwaitsReport() bool {
	return task.Occupies(t.Task) && t.Node != nil && !view.IsDown(t.Node) && t.unreported()
}

// MayHaveStarted reports whether a starting task, whose node exists, may have begun to serve since that last reported.
func (t *Task) MayHaveStarted() bool {
	if !task.Occupies(t.Task) || t.Runs() || t.replacesAnother() {
		return false
	}
	return t.unreported() || t.Absent() || !t.Reachable()
}

// MayLinger reports whether a task runs on a draining node, and has not reached the deadline.
func (t *Task) MayLinger() bool {
	if !t.Has(cause.Drain) || !t.ToldToRun() {
		return false
	}
	started := t.Runs() || condition.Held(t.Task)
	return started && !t.replacesAnother() && t.DrainEnd().After(t.s.Now)
}

// StaysHeld reports whether a task on a draining node gets no successor before the deadline, because a client has stopped its
// container. A backup tool may be copying its data. And a shutdown need not replace what does not run.
func (t *Task) StaysHeld() bool {
	if !condition.Held(t.Task) {
		return false
	}
	return t.Has(cause.Shutdown) || slices.ContainsFunc(traits.OfTask(t.Task).Data, traits.Data.Writable)
}

// Tally returns what is used of a task's budget: by its predecessors, and by its node without a leader.
func (t *Task) Tally() restart.Tally { return t.State.Restart.Used.And(condition.Of(t.Task).Restarts) }

// Used returns what counts against the budget of a task's successor. A new spec
// starts with a full budget, less the restarts of a node without a leader since then.
func (t *Task) Used() restart.Tally {
	if !t.Outdated && !t.HasCurrentVersion() {
		if own := condition.Of(t.Task).Restarts; own.Last.After(swarmspec.Time(t.s.Service.Meta.UpdatedAt)) {
			return own
		}
		return restart.Tally{}
	}
	used, until := t.Tally(), t.s.Now
	if t.Role == Ended {
		until = task.Since(t.Task)
	}
	if task.Served(t.Task) && until.Sub(task.StartedAt(t.Task)) >= restart.PolicyOf(t.Task).Backoff.ResetAfter {
		used.InRow = 0
	}
	return used
}
