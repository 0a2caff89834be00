// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/docker/docker/api/types/filters"
	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/docker/client"

	"satld/internal/loop"
	"satld/internal/reason"
)

// errCompleted means that all tasks of a service have completed and are not
// restarted.
var errCompleted = errors.New("every task has completed")

// exhaustedError means that a slot of a service has used up its restart budget, so
// that the service never converges.
type exhaustedError string

func (e exhaustedError) Error() string { return string(e) }

// awaitEnd polls a replicated service until it can no longer converge, and returns
// errCompleted or an exhaustedError. It returns nil when ctx ends. It ignores jobs:
// docker's progress bar knows when they end.
func awaitEnd(ctx context.Context, docker client.APIClient, name string) error {
	for loop.Sleep(ctx, 500*time.Millisecond) {
		service, _, err := docker.ServiceInspectWithRaw(ctx, name, swarm.ServiceInspectOptions{})
		if err != nil || service.Spec.Mode.Replicated == nil {
			continue // not created yet
		}
		tasks, err := currentTasks(ctx, docker, service.ID)
		if err != nil {
			continue
		}
		replicas := service.Spec.Mode.Replicated.Replicas
		restart := swarm.RestartPolicyConditionAny
		if p := service.Spec.TaskTemplate.RestartPolicy; p != nil && p.Condition != "" {
			restart = p.Condition
		}
		if restart != swarm.RestartPolicyConditionAny && completed(tasks, replicas) {
			return errCompleted
		}
		// docker's progress bar knows when a rollout ends.
		if s := service.UpdateStatus; s == nil || s.State == swarm.UpdateStateCompleted || s.State == swarm.UpdateStateRollbackCompleted {
			if slot, why := exhausted(tasks, replicas, restart == swarm.RestartPolicyConditionNone); slot > 0 {
				return exhaustedError(fmt.Sprintf("service %s does not converge: slot %d: %s", service.Spec.Name, slot, why))
			}
		}
	}
	return nil
}

// currentTasks returns the tasks that have a service's current spec.
func currentTasks(ctx context.Context, docker client.APIClient, serviceID string) ([]swarm.Task, error) {
	return docker.TaskList(ctx, swarm.TaskListOptions{Filters: filters.NewArgs(filters.Arg("service", serviceID), filters.Arg("_up-to-date", "true"))})
}

// exhausted returns the first slot whose last task will not be replaced, and that task's
// error. It returns 0 if there is none, and until every other slot has a running task.
// never means that the restart policy is "none".
func exhausted(tasks []swarm.Task, replicas *uint64, never bool) (slot int, why string) {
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
		case t.DesiredState == swarm.TaskStateShutdown && reason.BudgetExhausted.In(t.Status.Err), never && failed(t):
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

// completed reports whether every replica has a completed task, and no task is running
// or about to run.
func completed(tasks []swarm.Task, replicas *uint64) bool {
	done := map[int]bool{}
	for _, t := range tasks {
		switch t.Status.State {
		case swarm.TaskStateComplete:
			done[t.Slot] = true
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
