// SPDX-License-Identifier: BSD-2-Clause

package deployment

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"

	"github.com/docker/cli/cli/command"
	"github.com/docker/docker/api/types/swarm"

	"satld/cmd/satl/compose"
	"satld/cmd/satl/internal/deploy"
	"satld/cmd/satl/internal/lifecycle"
	"satld/cmd/satl/internal/output"
	"satld/cmd/satl/internal/projectimage"
	"satld/internal/model/taskopts"
)

// DeployProject deploys a Compose project or a stack file.
func (d Deployment) DeployProject(ctx context.Context, p *compose.Project) error {
	d, goOn, err := d.WithProject(ctx, p, projectimage.Options{})
	if !goOn {
		return err
	}
	return d.Run(ctx)
}

// WithProject returns the deployment with the project's stack, and builds its images. For goOn, see ensureCluster.
func (d Deployment) WithProject(ctx context.Context, p *compose.Project, images projectimage.Options) (_ Deployment, goOn bool, _ error) {
	if err := checkProject(p); err != nil {
		return d, false, fmt.Errorf("nothing was deployed: %w", err)
	}
	d.Stack = deploy.Stack{Name: p.Name, File: p.Stack, Resolve: d.Flags.Resolve(), Defines: p.Defines, Path: d.Path}
	if d.Prune { // the services of inactive profiles stay
		d.Stack.Remove = func(service string) bool { return !p.Defines(service) }
	}
	d.Stack.RemoveFlag, d.Stack.MountsOf = d.Flags.removeFlag(), p.MountsOf
	if goOn, err := d.ensureCluster(ctx); !goOn {
		return d, false, err
	}
	if !p.IsStackFile {
		var err error
		if d.Stack, err = d.composeStack(ctx, p, images); err != nil {
			return d, false, cmp.Or(context.Cause(ctx), fmt.Errorf("nothing was deployed: %w", err))
		}
	}
	return d, true, nil
}

// composeStack returns the stack with what only Compose projects have, and builds its images.
func (d Deployment) composeStack(ctx context.Context, p *compose.Project, images projectimage.Options) (deploy.Stack, error) {
	stack, api := d.Stack, d.Docker.Client()
	deployed, err := StackServices(ctx, d.Docker, p.Name)
	if err == nil && len(deployed) == 0 {
		err = warnOfOtherName(ctx, d.Docker, p.Name, d.OtherName)
	}
	if err != nil {
		return stack, err
	}
	for i, s := range deployed { // the project knows no shortened names
		deployed[i].Spec.Name = p.Name + "_" + deploy.Key(s.Spec)
	}
	if err := checkKeepsOptions(p, deployed); err != nil {
		return stack, err
	}
	daemon, err := api.Ping(ctx)
	if err != nil {
		return stack, err
	}
	p.AdaptTo(daemon.OSType)
	stack.Complete = p.Completer(deployed).Complete
	stack.Compose, stack.Renew, stack.Missing = true, d.Renew, p.MissingSources()
	stack.Secrets, stack.Configs = p.Content()
	stack.Pull, err = d.provideImages(ctx, p, deployed, images)
	return stack, err
}

// checkKeepsOptions returns a mistake in the file as an error if services would lose their options to it, such as their isolation.
func checkKeepsOptions(p *compose.Project, deployed []swarm.Service) error {
	for _, s := range p.Stack.Services {
		i := slices.IndexFunc(deployed, func(d swarm.Service) bool { return d.Spec.Name == p.Name+"_"+s.Name })
		if i < 0 {
			continue
		}
		old := deployed[i].Spec
		options := old.TaskTemplate.ContainerSpec.Labels[taskopts.Label]
		losesOptions := options != "" && options != s.Labels[taskopts.Label]
		// In each network of its own, a service has its name as an alias.
		wasOnHost := slices.ContainsFunc(old.TaskTemplate.Networks, func(n swarm.NetworkAttachmentConfig) bool { return len(n.Aliases) == 0 })
		if losesOptions || wasOnHost && slices.Contains(taskopts.Ignored(s.Deploy.Labels), "network_mode") {
			return p.Invalid
		}
	}
	return nil
}

// StackServices returns the deployed services of a stack.
func StackServices(ctx context.Context, docker command.Cli, stack string) ([]swarm.Service, error) {
	return docker.Client().ServiceList(ctx, swarm.ServiceListOptions{Filters: deploy.Filter(stack)})
}

// KnownKeys returns the keys without effect of which earlier deploys of a stack have warned. It asks the daemon when it is first used.
func KnownKeys(ctx context.Context, docker command.Cli, stack string) compose.Known {
	list := sync.OnceValues(func() ([]swarm.Service, error) { return StackServices(ctx, docker, stack) })
	return func(service, key string) bool {
		deployed, err := list()
		if err != nil {
			return false // the deploy reports it, or has yet to create the cluster
		}
		return slices.ContainsFunc(deployed, func(s swarm.Service) bool {
			return deploy.Key(s.Spec) == service && slices.Contains(taskopts.Ignored(s.Spec.Labels), key)
		})
	}
}

// warnOfOtherName warns if a new project is deployed already, under the name that it has without env files.
func warnOfOtherName(ctx context.Context, docker command.Cli, name, other string) error {
	if other == name || other == "" {
		return nil
	}
	services, err := StackServices(ctx, docker, other)
	if len(services) > 0 {
		output.PrintLine(docker.Err(), "WARNING: an env file names the project %s, which gets volumes of its own: to update the stack %s instead, use -p %[2]s", name, other)
	}
	return err
}

// DeployedProject returns the project that is deployed under a name.
func DeployedProject(docker command.Cli, name string) lifecycle.Project {
	return lifecycle.Project{Daemon: NewDaemon(docker), Name: name}
}

// MayRun reports whether a task may have a process.
func MayRun(t swarm.Task) bool { return lifecycle.StateOf(t) == lifecycle.Running }
