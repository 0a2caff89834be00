// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"cmp"
	"context"
	"slices"

	"github.com/docker/cli/cli/command"
	"github.com/docker/docker/api/types/swarm"
	"github.com/spf13/cobra"

	"satld/cmd/satl/compose"
	"satld/cmd/satl/internal/deploy"
)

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
	if len(services) == 0 {
		return nil
	}
	d.wait = !isSet(d.flags.cmd, "detach") || d.flags.waits()
	w := newDeployWatch(d)
	plan := deploy.NewEdit(w.daemon, d.stack.Name, services)
	if err := plan.AnnounceRestart(ctx, verb, change); err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	return w.carryOut(ctx, plan, func(context.Context) {})
}
