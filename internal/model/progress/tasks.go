// SPDX-License-Identifier: BSD-2-Clause

package progress

import (
	"slices"
	"time"

	gogotypes "github.com/gogo/protobuf/types"
	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/reason"
)

// Exhausted returns the first slot whose last task will not be replaced, and that task's
// error. It returns 0 if there is none, and until every other slot has a running task.
// never means that the restart policy is "none".
func Exhausted(tasks []*api.Task, replicas uint64, never bool) (slot uint64, why string) {
	last := map[uint64]*api.Task{}
	for _, t := range tasks {
		if old, ok := last[t.Slot]; !ok || created(t).After(created(old)) {
			last[t.Slot] = t
		}
	}
	if uint64(len(last)) < replicas {
		return 0, ""
	}
	for n, t := range last {
		switch {
		case t.DesiredState == api.TaskStateShutdown && reason.BudgetExhausted.In(t.Status.Err), never && (failed(t) || interrupted(t)):
			if slot == 0 || n < slot {
				slot, why = n, t.Status.Err
			}
		case t.Status.State == api.TaskStateCompleted && never:
		case t.Status.State != api.TaskStateRunning || t.DesiredState != api.TaskStateRunning:
			return 0, ""
		}
	}
	return slot, why
}

// Completed reports whether every replica has a completed task, and no task is running
// or about to run.
func Completed(tasks []*api.Task, replicas uint64) bool {
	done := map[uint64]bool{}
	for _, t := range tasks {
		switch t.Status.State {
		case api.TaskStateCompleted:
			if t.DesiredState == api.TaskStateRunning {
				return false // the leader has yet to decide whether it gets a successor
			}
			repeated := func(o *api.Task) bool {
				return o.Slot == t.Slot && created(o).After(created(t)) && (failed(o) || interrupted(o))
			}
			if t.Slot == 0 || !slices.ContainsFunc(tasks, repeated) {
				done[t.Slot] = true
			}
		case api.TaskStateFailed, api.TaskStateShutdown, api.TaskStateRejected, api.TaskStateOrphaned, api.TaskStateRemove:
		default:
			return false
		}
	}
	return uint64(len(done)) >= max(replicas, 1)
}

func created(t *api.Task) time.Time { return timeOf(t.Meta.CreatedAt) }

// entered returns when a task reached its status.
func entered(t *api.Task) time.Time { return timeOf(t.Status.Timestamp) }

func timeOf(ts *gogotypes.Timestamp) time.Time {
	return time.Unix(ts.GetSeconds(), int64(ts.GetNanos()))
}

func durationOf(d *gogotypes.Duration) time.Duration {
	return time.Duration(d.GetSeconds())*time.Second + time.Duration(d.GetNanos())
}

func failed(t *api.Task) bool {
	return t.Status.State == api.TaskStateFailed || t.Status.State == api.TaskStateRejected
}

// interrupted reports whether a run was cut short, as at the deadline of a drain.
func interrupted(t *api.Task) bool {
	return t.Status.State == api.TaskStateShutdown && t.Status.Err != ""
}
