// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/docker/cli/cli/command"
	"github.com/docker/docker/api/types/filters"
	"github.com/docker/docker/api/types/swarm"
	"github.com/spf13/cobra"

	"satld/cmd/satl/compose"
	"satld/cmd/satl/internal/deploy"
	"satld/internal/loop"
	"satld/internal/progress"
	"satld/internal/stopmark"
)

// labelCanaries is the service label that makes updates wait for their promotion.
const labelCanaries = "satl.update.canaries"

// newComposeStop returns `satl compose stop`.
func newComposeStop(docker command.Cli, project inProject) *cobra.Command {
	cmd := &cobra.Command{Use: "stop [OPTIONS] [SERVICE...]", Short: "Stop the tasks of the project, and keep its services and volumes"}
	cmd.RunE = project(func(cmd *cobra.Command, source *compose.Source, args []string) error {
		ctx := cmd.Context()
		services, err := deployedServices(ctx, docker, source.Name, args)
		if err != nil {
			return err
		}
		if services, err = withoutOneTime(ctx, docker, services); err != nil {
			return err
		}
		for _, s := range services {
			if s.Spec.Mode.Global != nil && s.Spec.Labels[labelCanaries] != "" { // its old tasks would wait for a promotion
				return fmt.Errorf("nothing was stopped: service %s is global and has canaries: name the other services, or use 'satl compose down'", s.Spec.Name)
			}
		}
		plan := deploy.NewEdit(newDeployDaemon(docker), source.Name, services)
		for _, group := range plan.StopOrder() {
			if err := stopServices(ctx, docker, plan, group); err != nil {
				return cmp.Or(context.Cause(ctx), err)
			}
		}
		return nil
	})
	return cmd
}

func stopServices(ctx context.Context, docker command.Cli, plan *deploy.Plan, services []*deploy.Service) error {
	if err := plan.Edit(ctx, services, "Stopping", markStopped); err != nil {
		return err
	}
	for _, s := range services {
		if s.Before.JobStatus != nil { // a run that has begun finishes
			continue
		}
		err := awaitToldToStop(ctx, docker, s.ID)
		if err == nil {
			err = awaitTasksEnded(ctx, docker, filters.NewArgs(filters.Arg("service", s.ID)))
		}
		if err != nil {
			return fmt.Errorf("wait for the tasks of service %s: %w", s.Name, err)
		}
	}
	return nil
}

// awaitToldToStop waits until the leader has acted on the stop of a service. Until then, a task may still start.
func awaitToldToStop(ctx context.Context, docker command.Cli, serviceID string) error {
	wanted := filters.NewArgs(filters.Arg("service", serviceID), filters.Arg("desired-state", string(swarm.TaskStateRunning)))
	for start := time.Now(); time.Since(start) < outageLimit; {
		tasks, err := docker.Client().TaskList(ctx, swarm.TaskListOptions{Filters: wanted})
		if err != nil || len(tasks) == 0 {
			return err
		}
		if !loop.Sleep(ctx, removalPoll) {
			return ctx.Err()
		}
	}
	return errors.New("the leader keeps a task running: the service was started again, or it is global and the leader needs an upgrade")
}

// deployedServices is selectServices for a project that must exist.
func deployedServices(ctx context.Context, docker command.Cli, stack string, names []string) ([]swarm.Service, error) {
	services, err := selectServices(ctx, docker, stack, slices.Compact(slices.Sorted(slices.Values(names))))
	if err == nil && len(services) == 0 {
		return nil, fmt.Errorf("project %s has no deployed services: use 'satl compose up'", stack)
	}
	return services, err
}

// withoutOneTime leaves out jobs without a schedule and services that have completed, which a change would run again.
func withoutOneTime(ctx context.Context, docker command.Cli, services []swarm.Service) (lasting []swarm.Service, _ error) {
	for _, s := range services {
		once := s.JobStatus != nil && s.Spec.Labels[labelSchedule] == ""
		if s.JobStatus == nil && progress.RestartCondition(s) != swarm.RestartPolicyConditionAny {
			all, err := docker.Client().TaskList(ctx, swarm.TaskListOptions{Filters: filters.NewArgs(filters.Arg("service", s.ID))})
			if err != nil {
				return nil, err
			}
			tasks, desired := progress.Sight{Service: s, Tasks: all}.Slots()
			once = progress.Completed(tasks, &desired)
		}
		if once {
			printLine(docker.Out(), "Leaving service %s as it is: it runs only once", s.Spec.Name)
		} else {
			lasting = append(lasting, s)
		}
	}
	return lasting, nil
}

func isStopped(spec swarm.ServiceSpec) bool {
	if spec.Mode.Replicated != nil {
		return deploy.IsScaledToZero(spec)
	}
	return stopmark.In(spec.Labels, placementOf(&spec).Constraints)
}

func markStopped(spec *swarm.ServiceSpec) {
	switch {
	case spec.Mode.Replicated != nil:
		spec.Mode.Replicated = &swarm.ReplicatedService{Replicas: new(uint64)}
	case spec.Mode.Global != nil:
		p := placementOf(spec)
		p.Constraints = stopmark.StopGlobal(p.Constraints)
	default:
		spec.Labels = stopmark.StopCron(spec.Labels)
	}
}

func markStarted(spec *swarm.ServiceSpec, replicas uint64) {
	switch {
	case spec.Mode.Replicated != nil:
		spec.Mode.Replicated = &swarm.ReplicatedService{Replicas: &replicas}
	case spec.Mode.Global != nil:
		p := placementOf(spec)
		p.Constraints = stopmark.StartGlobal(p.Constraints)
	default:
		spec.Labels = stopmark.StartCron(spec.Labels)
	}
}

// placementOf returns the placement of a spec, and adds a missing one.
func placementOf(spec *swarm.ServiceSpec) *swarm.Placement {
	spec.TaskTemplate.Placement = cmp.Or(spec.TaskTemplate.Placement, &swarm.Placement{})
	return spec.TaskTemplate.Placement
}
