// SPDX-License-Identifier: BSD-2-Clause

package compose

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/docker/cli/cli/command"
	"github.com/docker/docker/api/types/filters"
	"github.com/docker/docker/api/types/swarm"
	"github.com/spf13/cobra"

	"satld/api/satl"
	"satld/cmd/satl/compose"
	"satld/cmd/satl/internal/converge"
	"satld/cmd/satl/internal/deploy"
	"satld/cmd/satl/internal/deployment"
	"satld/cmd/satl/internal/lifecycle"
	"satld/cmd/satl/internal/output"
	"satld/internal/model/crontab"
	"satld/internal/model/facts"
	"satld/internal/model/progress"
	"satld/internal/model/traits"
	"satld/internal/util/loop"
)

// labelCanaries is the service label that makes updates wait for their promotion.
const labelCanaries = "satl.update.canaries"

// newComposeStop returns `satl compose stop`.
func newComposeStop(docker command.Cli, project inProject) *cobra.Command {
	cmd := &cobra.Command{Use: "stop [OPTIONS] [SERVICE...]", Short: "Stop the containers of the project, and keep them with their files and logs"}
	timeout := addStopTimeout(cmd)
	cmd.RunE = project(func(cmd *cobra.Command, source *compose.Source, args []string) error {
		ctx := cmd.Context()
		selected, err := selectNamed(ctx, docker, source, args)
		if err == nil && len(args) == 0 {
			selected, err = withoutInactive(ctx, docker, source, selected)
		}
		if err != nil {
			return err
		}
		stops := func(s swarm.Service) bool { return !isStopped(s.Spec) }
		if err := checkNoDeployUndoes(ctx, selected, args, stops); err != nil {
			return fmt.Errorf("nothing was stopped: %w", err)
		}
		return timeout.during(ctx, selected, func() error { return stopProject(ctx, docker, selected) })
	})
	return cmd
}

// checkNoDeployUndoes returns an error if a running deploy is going to start a named service after the command. A deploy ends
// when one of its services is stopped or removed, but it cannot notice a command that changes nothing.
func checkNoDeployUndoes(ctx context.Context, selected lifecycle.Project, names []string, changes func(swarm.Service) bool) error {
	if len(names) == 0 {
		return nil
	}
	services, err := selected.Services(ctx)
	services = slices.DeleteFunc(services, func(s swarm.Service) bool { return !changes(s) })
	if err != nil || len(services) >= len(names) {
		return err
	}
	awaited, err := selected.Awaited(ctx)
	if err != nil {
		return err
	}
	for _, name := range names {
		changed := slices.ContainsFunc(services, func(s swarm.Service) bool { return deploy.Key(s.Spec) == name })
		if !changed && slices.Contains(awaited, selected.Name+"_"+name) {
			return fmt.Errorf("a running deploy is going to start service %s: wait for that, or end the deploy with 'satl compose rollback', or with 'stop' for the whole project", name)
		}
	}
	return nil
}

// withoutInactive leaves out orphans and inactive profiles, which `start` would not start again. A project
// without a valid file must still stop, and so keeps all services.
func withoutInactive(ctx context.Context, docker command.Cli, source *compose.Source, all lifecycle.Project) (lifecycle.Project, error) {
	services, err := all.Services(ctx)
	p, loadErr := loadQuietly(ctx, source)
	if err != nil || loadErr != nil {
		return all, err
	}
	for _, s := range services {
		if !p.Selects(deploy.Key(s.Spec)) && !isStopped(s.Spec) {
			output.PrintLine(docker.Err(), "WARNING: service %s is not stopped: it is not in the file, or in no active profile", s.Spec.Name)
		}
	}
	all.Has = p.Selects
	return all, nil
}

// newComposeKill returns `satl compose kill`.
func newComposeKill(docker command.Cli, project inProject) *cobra.Command {
	cmd := &cobra.Command{Use: "kill [OPTIONS] [SERVICE...]", Short: "Stop the tasks of the project with SIGKILL, or send them another signal"}
	signal := cmd.Flags().StringP("signal", "s", "SIGKILL", "Signal to send")
	orphans := cmd.Flags().Bool("remove-orphans", false, "Include the services that the file or its active profiles lack")
	cmd.RunE = project(func(cmd *cobra.Command, source *compose.Source, args []string) error {
		ctx := cmd.Context()
		selected, _, err := selectActive(ctx, docker, source, args, false)
		if err != nil {
			return err
		}
		if *orphans && len(args) == 0 {
			selected.Has = nil
		}
		if slices.Contains([]string{"SIGKILL", "KILL", "9"}, strings.ToUpper(*signal)) { // as in Docker, no restart follows
			err := selected.WithStopOverride(ctx, satl.StopOverride{Kill: true}, func() error { return stopProject(ctx, docker, selected) })
			if err != nil {
				return err
			}
		}
		return selected.Signal(ctx, *signal) // after a stop, only the runs of jobs are left
	})
	return cmd
}

// stopProject stops the selected services, clients first.
func stopProject(ctx context.Context, docker command.Cli, selected lifecycle.Project) error {
	services, err := selected.Services(ctx)
	if err != nil {
		return err
	}
	if len(services) == 0 {
		output.PrintLine(docker.Err(), "WARNING: project %s has nothing to stop", selected.Name)
	}
	for _, s := range services {
		if s.Spec.Mode.Global != nil && s.Spec.Labels[labelCanaries] != "" { // its old tasks would wait for a promotion
			return fmt.Errorf("nothing was stopped: service %s is global and has canaries: name the other services, or use 'satl compose down'", s.Spec.Name)
		}
	}
	err = selected.InStopOrder(ctx, func(group []swarm.Service) error { return stopServices(ctx, docker, selected, group) })
	return cmp.Or(context.Cause(ctx), err)
}

func stopServices(ctx context.Context, docker command.Cli, p lifecycle.Project, services []swarm.Service) error {
	services, err := withoutOneTime(ctx, docker, services)
	if err != nil {
		return err
	}
	plan := deploy.NewEdit(p.Daemon, p.Name, services)
	if err := plan.Edit(ctx, plan.Services, "Stopping", facts.Stop); err != nil {
		return err
	}
	services = slices.DeleteFunc(services, func(s swarm.Service) bool { return s.JobStatus != nil }) // a run that has begun finishes
	for _, s := range services {
		if err := awaitToldToStop(ctx, docker, s.ID); err != nil {
			return fmt.Errorf("wait for the tasks of service %s: %w", s.Spec.Name, err)
		}
	}
	return p.AwaitEnded(ctx, lifecycle.TaskOf(services))
}

// awaitToldToStop waits until the leader has acted on the stop of a service. Until then, a task may still start.
func awaitToldToStop(ctx context.Context, docker command.Cli, serviceID string) error {
	wanted := filters.NewArgs(filters.Arg("service", serviceID), filters.Arg("desired-state", string(swarm.TaskStateRunning)))
	for start := time.Now(); time.Since(start) < converge.OutageLimit; {
		tasks, err := docker.Client().TaskList(ctx, swarm.TaskListOptions{Filters: wanted})
		if err != nil || len(tasks) == 0 {
			return err
		}
		if !loop.Sleep(ctx, deployment.RemovalPoll) {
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
		once := s.JobStatus != nil && s.Spec.Labels[crontab.Label] == ""
		if s.JobStatus == nil && progress.RestartCondition(s) != swarm.RestartPolicyConditionAny {
			all, err := docker.Client().TaskList(ctx, swarm.TaskListOptions{Filters: filters.NewArgs(filters.Arg("service", s.ID))})
			if err != nil {
				return nil, err
			}
			tasks, desired := progress.SlotsOf(s, all)
			runs := slices.ContainsFunc(all, func(t swarm.Task) bool { return lifecycle.StateOf(t) != lifecycle.Exited })
			endedMigration := traits.RequestLifetime(&s.Spec).IsJob() && !runs // it may be of a release that was rolled back
			once = endedMigration || progress.Completed(tasks, desired)
		}
		if once {
			output.PrintLine(docker.Out(), "Leaving service %s as it is: it runs only once", s.Spec.Name)
		} else {
			lasting = append(lasting, s)
		}
	}
	return lasting, nil
}

func isStopped(spec swarm.ServiceSpec) bool { return facts.OfRequest(&spec).Stopped }
