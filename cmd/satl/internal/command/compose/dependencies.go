// SPDX-License-Identifier: BSD-2-Clause

package compose

import (
	"context"
	"fmt"
	"slices"

	"github.com/docker/cli/cli/command"
	"github.com/docker/docker/api/types/swarm"

	"satld/cmd/satl/compose"
	"satld/cmd/satl/internal/deploy"
	"satld/cmd/satl/internal/deployment"
	"satld/cmd/satl/internal/exit"
	"satld/cmd/satl/internal/output"
	"satld/internal/model/depends"
)

// presence is how far a service of the file exists in the cluster.
type presence int

const (
	missing presence = iota
	stopped
	present
)

// deployedProject has the services of a project in the cluster.
type deployedProject struct {
	services []swarm.Service
	held     []string // see lifecycle.Project.Held
}

func inspectProject(ctx context.Context, docker command.Cli, name string) (p deployedProject, err error) {
	if p.services, err = deployment.StackServices(ctx, docker, name); err != nil {
		return p, err
	}
	p.held, err = deployment.DeployedProject(docker, name).Held(ctx)
	return p, err
}

func (p deployedProject) presenceOf(service string) presence {
	switch found := p.only([]string{service}); {
	case len(found) == 0:
		return missing
	case isStopped(found[0].Spec), slices.Contains(p.held, service):
		return stopped
	}
	return present
}

// only returns the services that have these names in the file.
func (p deployedProject) only(names []string) []swarm.Service {
	return slices.DeleteFunc(slices.Clone(p.services), func(s swarm.Service) bool { return !slices.Contains(names, deploy.Key(s.Spec)) })
}

// startDependencies deploys the missing dependencies, and starts the stopped ones. Unlike Docker Compose it updates
// none from the file: a nightly backup may lack the variables of the deploy, and must not restart its database.
func startDependencies(ctx context.Context, d deployment.Deployment, dependencies *compose.Project, deployed deployedProject) error {
	replicas := replicasOf(dependencies)
	for rest := dependencies.InStartOrder(); len(rest) > 0; {
		// One deploy takes the next services that are alike, because each may wait for those before it.
		kind := deployed.presenceOf(rest[0].Name)
		var names []string
		for ; len(rest) > 0 && deployed.presenceOf(rest[0].Name) == kind; rest = rest[1:] {
			names = append(names, rest[0].Name)
		}
		var err error
		switch kind {
		case missing:
			d.Stack.File = dependencies.Only(func(name string) bool { return slices.Contains(names, name) }).Stack
			err = d.Run(ctx)
		case stopped:
			names = slices.DeleteFunc(names, func(name string) bool { return replicas[name] == 0 })
			err = startAsDeployed(ctx, d, deployed.only(names), replicas)
		}
		if err != nil {
			return err
		}
	}
	if kept := dependencies.Only(func(name string) bool { return deployed.presenceOf(name) != missing }); len(kept.Stack.Services) > 0 {
		d.Stack.File = kept.Stack
		deploy.WarnOfChanges(ctx, deployment.NewDaemon(d.Docker), d.Stack, "stays as it is")
	}
	return nil
}

// startAsDeployed starts services as `compose start --detach` does.
func startAsDeployed(ctx context.Context, d deployment.Deployment, services []swarm.Service, replicas map[string]uint64) error {
	for _, s := range services {
		output.PrintLine(d.Docker.Err(), "Dependency %s is stopped, and starts as it was deployed", deploy.Key(s.Spec))
	}
	start := deployment.Deployment{Docker: d.Docker, Flags: d.Flags, Stack: deploy.Stack{Name: d.Stack.Name}}
	return start.Edit(ctx, services, "Starting", withNewTasks(replicas))
}

// conditionsFor returns the dependencies of a service, and those of others on a service that was missing or stopped: a
// migration that completed long ago does not show that its database is up again.
func conditionsFor(p *compose.Project, service string, deployed deployedProject) (all []depends.Dependency) {
	for _, s := range p.InStartOrder() {
		for _, on := range depends.Of(s.Deploy.Labels) {
			matters := s.Name == service || deployed.presenceOf(on.Name) != present
			if matters && !slices.Contains(all, on) {
				all = append(all, on)
			}
		}
	}
	return all
}

func awaitDependencies(ctx context.Context, docker command.Cli, dependencies *compose.Project, conditions []depends.Dependency) error {
	for _, on := range conditions {
		if !dependencies.Selects(on.Name) {
			continue
		}
		output.PrintLine(docker.Err(), "Waiting for %s: %s", on.Name, on.Condition.String())
		switch err := deployment.DeployedProject(docker, dependencies.Name).AwaitDependency(ctx, on); {
		case err == nil:
		case on.Optional, on.Condition == depends.Started: // that does not ask for a service that works
			output.PrintLine(docker.Err(), "WARNING: dependency %s does not work: %s", on.Name, exit.ErrorText(err))
		default:
			return fmt.Errorf("dependency %s has not reached %s: %w: use 'satl compose up %[1]s', or --no-deps", on.Name, on.Condition, err)
		}
	}
	return nil
}
