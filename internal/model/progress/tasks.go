// SPDX-License-Identifier: BSD-2-Clause

package progress

import (
	"slices"

	"github.com/docker/docker/api/types/swarm"

	"satld/internal/model/reason"
)

// Exhausted returns the first slot whose last task will not be replaced, and that task's
// error. It returns 0 if there is none, and until every other slot has a running task.
// never means that the restart policy is "none".
func Exhausted(tasks []swarm.Task, replicas *uint64, never bool) (slot int, why string) {
	last := map[int]swarm.Task{}
	for _, t := range tasks {
		if old, ok := last[t.Slot]; !ok || t.CreatedAt.After(old.CreatedAt) {
			last[t.Slot] = t
		}
	}
	if replicas == nil || uint64(len(last)) < *replicas {
		return 0, ""
	}
	for n, t := range last {
		switch {
		case t.DesiredState == swarm.TaskStateShutdown && reason.BudgetExhausted.In(t.Status.Err), never && (failed(t) || interrupted(t)):
			if slot == 0 || n < slot {
				slot, why = n, t.Status.Err
			}
		case t.Status.State == swarm.TaskStateComplete && never:
		case t.Status.State != swarm.TaskStateRunning || t.DesiredState != swarm.TaskStateRunning:
			return 0, ""
		}
	}
	return slot, why
}

// Completed reports whether every replica has a completed task, and no task is running
// or about to run.
func Completed(tasks []swarm.Task, replicas *uint64) bool {
	done := map[int]bool{}
	for _, t := range tasks {
		switch t.Status.State {
		case swarm.TaskStateComplete:
			if t.DesiredState == swarm.TaskStateRunning {
				return false // the leader has yet to decide whether it gets a successor
			}
			repeated := func(o swarm.Task) bool {
				return o.Slot == t.Slot && o.CreatedAt.After(t.CreatedAt) && (failed(o) || interrupted(o))
			}
			if t.Slot == 0 || !slices.ContainsFunc(tasks, repeated) {
				done[t.Slot] = true
			}
		case swarm.TaskStateFailed, swarm.TaskStateShutdown, swarm.TaskStateRejected, swarm.TaskStateOrphaned, swarm.TaskStateRemove:
		default:
			return false
		}
	}
	return replicas != nil && len(done) > 0 && uint64(len(done)) >= *replicas
}

func failed(t swarm.Task) bool {
	return t.Status.State == swarm.TaskStateFailed || t.Status.State == swarm.TaskStateRejected
}

// interrupted reports whether a run was cut short, as at the deadline of a drain.
func interrupted(t swarm.Task) bool {
	return t.Status.State == swarm.TaskStateShutdown && t.Status.Err != ""
}
