// SPDX-License-Identifier: BSD-2-Clause

package converge

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/docker/docker/api/types/filters"
	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/docker/client"

	"satld/internal/model/progress"
	"satld/internal/util/loop"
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
		tasks, err := CurrentTasks(ctx, docker, service.ID)
		if err != nil {
			continue
		}
		replicas := service.Spec.Mode.Replicated.Replicas
		restart := swarm.RestartPolicyConditionAny
		if p := service.Spec.TaskTemplate.RestartPolicy; p != nil && p.Condition != "" {
			restart = p.Condition
		}
		if restart != swarm.RestartPolicyConditionAny && progress.Completed(tasks, replicas) {
			return errCompleted
		}
		// docker's progress bar knows when a rollout ends.
		if s := service.UpdateStatus; s == nil || s.State == swarm.UpdateStateCompleted || s.State == swarm.UpdateStateRollbackCompleted {
			if slot, why := progress.Exhausted(tasks, replicas, restart == swarm.RestartPolicyConditionNone); slot > 0 {
				return exhaustedError(fmt.Sprintf("service %s does not converge: slot %d: %s", service.Spec.Name, slot, why))
			}
		}
	}
	return nil
}

// CurrentTasks returns the tasks that have a service's current spec.
func CurrentTasks(ctx context.Context, docker client.APIClient, serviceID string) ([]swarm.Task, error) {
	return docker.TaskList(ctx, swarm.TaskListOptions{Filters: filters.NewArgs(filters.Arg("service", serviceID), filters.Arg("_up-to-date", "true"))})
}
