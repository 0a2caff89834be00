// SPDX-License-Identifier: BSD-2-Clause

package compose

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/docker/cli/cli/command"
	"github.com/docker/docker/api/types/swarm"
	"github.com/spf13/cobra"

	"satld/cmd/satl/compose"
	"satld/cmd/satl/internal/deploy"
	"satld/cmd/satl/internal/deployment"
	"satld/cmd/satl/internal/lifecycle"
	"satld/cmd/satl/internal/output"
	"satld/internal/model/depends"
	"satld/internal/model/facts"
	"satld/internal/model/traits"
)

// newComposeStart returns `satl compose start`.
func newComposeStart(docker command.Cli, project inProject) *cobra.Command {
	cmd := &cobra.Command{Use: "start [OPTIONS] [SERVICE...]", Short: "Start the containers of stopped services again"}
	flags := deployment.AddEditFlags(cmd)
	cmd.Flags().Bool("wait", false, "Wait even with --detach")
	cmd.RunE = project(func(cmd *cobra.Command, source *compose.Source, args []string) error {
		ctx := cmd.Context()
		source.Known = deployment.KnownKeys(ctx, docker, source.Name)
		p, err := source.Load(ctx, args)
		if err != nil {
			return err
		}
		if _, err := deployedServices(ctx, docker, p.Name, args); err != nil {
			return err
		}
		all, err := deployment.StackServices(ctx, docker, p.Name) // with the dependencies
		if err != nil {
			return err
		}
		tasks, err := deployment.DeployedProject(docker, p.Name).Replicas(ctx)
		if err != nil {
			return err
		}
		replicas := replicasOf(p)
		var stopped []swarm.Service
		for _, s := range all {
			switch n, inFile := replicas[deploy.Key(s.Spec)]; {
			case !isStopped(s.Spec) && !allExited(s, tasks) && !slices.ContainsFunc(tasks, heldIn(s)):
			case inFile && replicasAtStart(s.Spec, n) > 0:
				stopped = append(stopped, s)
			case !inFile && len(args) == 0:
				output.PrintLine(docker.Err(), "WARNING: service %s stays stopped: it is not in the file, or in no active profile", s.Spec.Name)
			}
		}
		d := deployment.Deployment{Docker: docker, Flags: flags, Wait: flags.EditWaits(), Stack: deploy.Stack{Name: p.Name}}
		return d.Edit(ctx, stopped, "Starting", withNewTasks(replicas))
	})
	return cmd
}

// allExited reports whether all replicas of a service have exited, and are not restarted. A migration waits for its next
// deploy, because it may be of a release that was rolled back.
func allExited(s swarm.Service, replicas []lifecycle.Task) bool {
	if traits.RequestLifetime(&s.Spec).IsJob() {
		return false
	}
	return !slices.ContainsFunc(replicas, func(t lifecycle.Task) bool { return t.ServiceID == s.ID && !staysExited(t) })
}

// heldIn returns a function that reports whether a task belongs to a service, and waits for the start of its container.
func heldIn(s swarm.Service) func(lifecycle.Task) bool {
	return func(t lifecycle.Task) bool { return t.ServiceID == s.ID && lifecycle.IsHeld(t.Task) }
}

// withNewTasks returns the change that starts a stopped service with its replicas, and replaces the tasks of any other.
func withNewTasks(replicas map[string]uint64) func(*swarm.ServiceSpec) {
	return func(spec *swarm.ServiceSpec) {
		if isStopped(*spec) {
			facts.Start(spec, replicasAtStart(*spec, replicas[deploy.Key(*spec)]))
		} else {
			spec.TaskTemplate.ForceUpdate++
		}
	}
}

// replicasAtStart returns how many replicas a stopped service starts with: those that it has kept, or else those of its file.
func replicasAtStart(spec swarm.ServiceSpec, inFile uint64) uint64 {
	return cmp.Or(facts.OfRequest(&spec).Kept, inFile)
}

// replicasOf returns how many replicas the file gives each service.
func replicasOf(p *compose.Project) map[string]uint64 {
	replicas := map[string]uint64{}
	for _, s := range p.Stack.Services {
		replicas[s.Name] = *cmp.Or(s.Deploy.Replicas, new(uint64(1)))
	}
	return replicas
}

// activeReplicas is replicasOf for the named services and those of the active profiles. It returns nil without a valid file.
func activeReplicas(ctx context.Context, source *compose.Source, names []string) (map[string]uint64, error) {
	if !source.HasFile() {
		return nil, nil
	}
	active, err := loadQuietly(ctx, source)
	if err != nil {
		return nil, err
	}
	replicas := replicasOf(active)
	if slices.ContainsFunc(names, func(name string) bool { return !active.Selects(name) }) {
		named, err := loadQuietly(ctx, source, names...)
		if err != nil {
			return nil, err
		}
		maps.Copy(replicas, replicasOf(named))
	}
	return replicas, nil
}

// newComposeRestart returns `satl compose restart`.
func newComposeRestart(docker command.Cli, project inProject) *cobra.Command {
	cmd := &cobra.Command{Use: "restart [OPTIONS] [SERVICE...]", Short: "Replace the tasks of the project, as an update does, and start stopped services"}
	flags, timeout := deployment.AddEditFlags(cmd), addStopTimeout(cmd)
	noDeps := cmd.Flags().Bool("no-deps", false, "Do not restart the services that depend on the named ones with restart: true")
	cmd.MarkFlagsMutuallyExclusive("detach", "timeout")
	cmd.RunE = project(func(cmd *cobra.Command, source *compose.Source, args []string) error {
		ctx := cmd.Context()
		services, err := deployedServices(ctx, docker, source.Name, args) // first, or a wrong name would be blamed on the file
		if err != nil {
			return err
		}
		replicas, fileErr := activeReplicas(ctx, source, args)
		if fileErr != nil {
			output.PrintLine(docker.Err(), "WARNING: the file is not used: %s", fileErr.Error())
		}
		inactive := func(s swarm.Service) bool {
			_, active := replicas[deploy.Key(s.Spec)]
			return replicas != nil && !active
		}
		switch {
		case len(args) == 0:
			services = withoutRuns(slices.DeleteFunc(services, inactive))
		case !*noDeps:
			services, err = withFollowers(ctx, docker, source.Name, services, inactive)
		}
		if err != nil {
			return err
		}
		if replicas != nil {
			if err := warnOfUnapplied(ctx, docker, source, args, services); err != nil {
				output.PrintLine(docker.Err(), "WARNING: cannot compare the deployed services with the file: %s", err.Error())
			}
		}
		d := deployment.Deployment{Docker: docker, Flags: flags, Wait: flags.EditWaits(), Stack: deploy.Stack{Name: source.Name}}
		return restart(ctx, d, services, replicas, timeout)
	})
	return cmd
}

// restart replaces the tasks of services, and starts the stopped ones with their replicas.
func restart(ctx context.Context, d deployment.Deployment, selected []swarm.Service, replicas map[string]uint64, timeout stopTimeout) error {
	var services []swarm.Service
	var keys []string
	for _, s := range selected {
		if key := deploy.Key(s.Spec); isStopped(s.Spec) && replicasAtStart(s.Spec, replicas[key]) == 0 {
			output.PrintLine(d.Docker.Err(), "WARNING: service %s stays stopped: the file gives it no replicas", s.Spec.Name)
		} else {
			services, keys = append(services, s), append(keys, key)
		}
	}
	change := withNewTasks(replicas)
	return timeout.during(ctx, deployment.DeployedProject(d.Docker, d.Stack.Name).Only(keys), func() error { return d.Edit(ctx, services, "Restarting", change) })
}

// withoutRuns leaves out what a restart would run, such as a migration or a backup. These run only if they are named.
func withoutRuns(services []swarm.Service) []swarm.Service {
	return slices.DeleteFunc(services, func(s swarm.Service) bool {
		return traits.RequestLifetime(&s.Spec).IsJob() && (s.JobStatus == nil || !isStopped(s.Spec)) // a stopped cron job only resumes
	})
}

// withFollowers adds the active services that depend on the named ones with restart: true, directly or not.
func withFollowers(ctx context.Context, docker command.Cli, stack string, named []swarm.Service, inactive func(swarm.Service) bool) ([]swarm.Service, error) {
	all, err := deployment.StackServices(ctx, docker, stack)
	if err != nil {
		return nil, err
	}
	restarts := map[string]bool{}
	for _, s := range named {
		restarts[s.Spec.Name] = true
	}
	var followers []swarm.Service
	for _, s := range deploy.NewEdit(deployment.NewDaemon(docker), stack, all).Services {
		follows := slices.ContainsFunc(s.After, func(d depends.Dependency) bool { return d.Restart && restarts[d.Name] })
		if follows && !restarts[s.Name] && !inactive(*s.Before) {
			restarts[s.Name], followers = true, append(followers, *s.Before)
		}
	}
	return append(named, withoutRuns(followers)...), nil
}
