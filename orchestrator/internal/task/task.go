// SPDX-License-Identifier: BSD-2-Clause

// Package task reads what a single stored task says about itself. What also depends on its service or its node is in package snapshot.
package task

import (
	"cmp"
	"strings"
	"time"

	gogotypes "github.com/gogo/protobuf/types"
	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/condition"
	"satld/internal/model/liveness"
	"satld/internal/model/restart"
	"satld/internal/model/taskstate"
	"satld/internal/util/loop"
	"satld/swarmspec"
)

// ClockSkew is how far a node's clock may differ from the leader's before its timestamps are ignored.
const ClockSkew = time.Minute

// StableAfter is how long a task must run after failures for its slot to have recovered.
const StableAfter = time.Minute

// Since returns when a task reached its present status. It prefers the node's
// own timestamp, which stays the same when a new leader hears the status again,
// unless the node's clock is wrong.
func Since(t *api.Task) time.Time {
	own, applied := swarmspec.Time(t.Status.Timestamp), swarmspec.Time(t.Status.AppliedAt)
	if own.IsZero() || !applied.IsZero() && (own.After(applied) || applied.Sub(own) > ClockSkew) {
		return applied
	}
	return own
}

// CreatedAt returns when a task was created.
func CreatedAt(t *api.Task) time.Time { return swarmspec.Time(t.Meta.CreatedAt) }

// StartedAt returns when a task was due to start. Unlike Since, it stays when the daemon of its node restarts.
func StartedAt(t *api.Task) time.Time { return loop.Later(CreatedAt(t), taskstate.Of(t).Restart.DueAt) }

// NewestFirst orders tasks by their creation.
func NewestFirst(a, b *api.Task) int {
	return cmp.Or(CreatedAt(b).Compare(CreatedAt(a)), strings.Compare(b.ID, a.ID))
}

// Timestamp converts a time for the store.
func Timestamp(t time.Time) *gogotypes.Timestamp {
	return &gogotypes.Timestamp{Seconds: t.Unix(), Nanos: int32(t.Nanosecond())}
}

// Ended reports whether a task will never run again.
func Ended(t *api.Task) bool { return t.Status.State > api.TaskStateRunning }

// ToldToStop reports whether a task of a service should no longer run.
func ToldToStop(t *api.Task) bool { return t.DesiredState > api.TaskStateRunning }

// Live reports whether a task should run, whether or not it does, and is not absent.
func Live(t *api.Task) bool { return !ToldToStop(t) && !liveness.Absent(t) }

// Occupies reports whether a task of a service may have a container on its node.
func Occupies(t *api.Task) bool {
	return t.ServiceID != "" && t.Status.State >= api.TaskStateAssigned && !Ended(t)
}

// Inert reports whether no node runs or prepares a task.
func Inert(t *api.Task) bool { return Ended(t) || t.Status.State < api.TaskStateAssigned }

// StoppedByItself reports whether a task has ended, also on a signal from its node, and neither
// the loss of its machine nor SwarmKit's constraint enforcer was the cause.
func StoppedByItself(t *api.Task) bool {
	return t.Status.State == api.TaskStateShutdown || EndedByItself(t)
}

// EndedByItself reports whether a task has failed or completed, and neither its node nor the cluster was the cause.
func EndedByItself(t *api.Task) bool {
	switch t.Status.State {
	case api.TaskStateCompleted:
		return true
	case api.TaskStateFailed:
		return condition.Of(t).Cause != condition.MachineRestarted
	case api.TaskStateRejected:
		return condition.Of(t).Cause != condition.Evicted
	}
	return false
}

// Served reports whether a task that has ended by itself was RUNNING before, so that it had passed its probe.
func Served(t *api.Task) bool {
	return t.Status.State == api.TaskStateCompleted || condition.Of(t).Passed()
}

// FailingSince returns when the series of failures began that a task ends or follows. It returns the
// zero time for a task that has not failed and replaces none that has.
func FailingSince(t *api.Task) time.Time {
	began := taskstate.Of(t).Restart.FailingSince
	if !EndedByItself(t) {
		return began
	}
	if began.IsZero() {
		// It is the first to fail.
		if Served(t) {
			return Since(t)
		}
		return CreatedAt(t)
	}
	hadRecovered := Served(t) && Since(t).Sub(StartedAt(t)) >= StableAfter
	if hadRecovered {
		return Since(t)
	}
	return began
}

// RestartsCompleted reports whether a task's policy replaces it even after exit code 0.
func RestartsCompleted(t *api.Task) bool {
	return restart.PolicyOf(t).After(condition.Of(t).Ran).Allows(true)
}

// End returns why the restart policy gives a task that has ended no successor, or NoEnd if it
// allows one. It does not look at the budget.
func End(t *api.Task) taskstate.End {
	p := restart.PolicyOf(t)
	switch {
	case p.After(condition.Of(t).Ran).Allows(t.Status.State == api.TaskStateCompleted):
		return taskstate.NoEnd
	case p.Condition == api.RestartOnNone:
		return taskstate.NeverRestarted
	}
	return taskstate.Completed
}

// FindsNoNode reports whether the allocator or the scheduler has said why it cannot place a task.
func FindsNoNode(t *api.Task) bool {
	return t.Status.State < api.TaskStateAssigned && t.Status.Err != ""
}

// PendingFor reports whether the scheduler finds no node for a task, for one of some reasons among others.
func PendingFor(t *api.Task, kinds taskstate.Refusals) bool {
	return t.Status.State == api.TaskStatePending && taskstate.Of(t).Placement.Refusals.Has(kinds)
}

// LacksRoom reports whether other tasks have what a task needs to get a node.
func LacksRoom(t *api.Task) bool {
	return PendingFor(t, taskstate.PortInUse|taskstate.NoResources|taskstate.NodeLimitReached)
}
