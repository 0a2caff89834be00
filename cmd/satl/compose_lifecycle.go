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

// newComposeStart returns `satl compose start`.
func newComposeStart(docker command.Cli, project inProject) *cobra.Command {
	cmd := &cobra.Command{Use: "start [OPTIONS] [SERVICE...]", Short: "Start stopped services, with as many replicas as the file says"}
	flags := addEditFlags(cmd)
	cmd.RunE = project(func(cmd *cobra.Command, source *compose.Source, args []string) error {
		ctx := cmd.Context()
		p, err := source.Load(ctx, args)
		if err != nil {
			return err
		}
		if _, err := deployedServices(ctx, docker, p.Name, args); err != nil {
			return err
		}
		all, err := stackServices(ctx, docker, p.Name) // with the dependencies
		if err != nil {
			return err
		}
		replicas := map[string]uint64{}
		for _, s := range p.Stack.Services {
			replicas[s.Name] = *cmp.Or(s.Deploy.Replicas, new(uint64(1)))
		}
		var stopped []swarm.Service
		for _, s := range all {
			switch n, inFile := replicas[deploy.Key(s.Spec)]; {
			case !isStopped(s.Spec):
			case n > 0:
				stopped = append(stopped, s)
			case !inFile && len(args) == 0:
				printLine(docker.Err(), "WARNING: service %s stays stopped: it is not in the file, or in no active profile", s.Spec.Name)
			}
		}
		d := deployment{docker: docker, flags: flags, stack: deploy.Stack{Name: p.Name}, stages: p.Stages()}
		return d.edit(ctx, stopped, "Starting", func(spec *swarm.ServiceSpec) { markStarted(spec, replicas[deploy.Key(*spec)]) })
	})
	return cmd
}

// newComposeRestart returns `satl compose restart`.
func newComposeRestart(docker command.Cli, project inProject) *cobra.Command {
	cmd := &cobra.Command{Use: "restart [OPTIONS] [SERVICE...]", Short: "Replace the tasks of the project, as an update does"}
	flags := addEditFlags(cmd)
	cmd.RunE = project(func(cmd *cobra.Command, source *compose.Source, args []string) error {
		ctx := cmd.Context()
		services, err := deployedServices(ctx, docker, source.Name, args)
		if err != nil {
			return err
		}
		if len(args) == 0 { // a migration or backup runs only if it is named
			services = slices.DeleteFunc(services, func(s swarm.Service) bool { return s.JobStatus != nil })
			if services, err = withoutOneTime(ctx, docker, services); err != nil {
				return err
			}
		}
		var running []swarm.Service
		for _, s := range services {
			if isStopped(s.Spec) {
				printLine(docker.Err(), "WARNING: service %s stays stopped: use 'satl compose start'", s.Spec.Name)
			} else {
				running = append(running, s)
			}
		}
		d := deployment{docker: docker, flags: flags, stack: deploy.Stack{Name: source.Name}}
		return d.edit(ctx, running, "Restarting", func(spec *swarm.ServiceSpec) { spec.TaskTemplate.ForceUpdate++ })
	})
	return cmd
}

func addEditFlags(cmd *cobra.Command) *deployFlags {
	f := &deployFlags{cmd: cmd}
	cmd.Flags().BoolP("detach", "d", false, "Do not wait until all tasks run and are healthy")
	cmd.Flags().Var(&f.timeout, "wait-timeout", "Wait for the services, for at most this time (0s: no limit)")
	return f
}

// edit changes deployed services, and waits for them as a deploy does.
func (d deployment) edit(ctx context.Context, services []swarm.Service, verb string, change func(*swarm.ServiceSpec)) error {
	var deadline time.Time
	if d.flags.timeout > 0 {
		deadline = time.Now().Add(time.Duration(d.flags.timeout))
	}
	daemon := newDeployDaemon(d.docker)
	plan := deploy.NewEdit(daemon, d.stack.Name, services)
	w := newDeployWatch(d, daemon, plan, deadline)
	complete, err := d.writeServices(ctx, w, func(ctx context.Context, step []*deploy.Service) error {
		return plan.Edit(ctx, step, verb, change)
	})
	if err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	if complete {
		if isSet(d.flags.cmd, "detach") && !d.flags.waits() {
			return nil
		}
		w.await(ctx, w.services)
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	return w.summarize(ctx)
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
		if s.JobStatus == nil && restartCondition(s) != swarm.RestartPolicyConditionAny {
			all, err := docker.Client().TaskList(ctx, swarm.TaskListOptions{Filters: filters.NewArgs(filters.Arg("service", s.ID))})
			if err != nil {
				return nil, err
			}
			tasks, desired := sight{service: s, tasks: all}.slots()
			once = completed(tasks, &desired)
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
