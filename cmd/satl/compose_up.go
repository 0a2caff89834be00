// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/docker/cli/cli/command"
	"github.com/docker/docker/api/types/swarm"
	"github.com/spf13/cobra"

	"satld/cmd/satl/compose"
	"satld/cmd/satl/internal/deploy"
	"satld/internal/preset"
	"satld/internal/taskopts"
)

// newComposeUp returns `satl compose up`.
func newComposeUp(docker command.Cli, project inProject) *cobra.Command {
	cmd := &cobra.Command{Use: "up [OPTIONS] [SERVICE...]", Short: "Create or update the services of the project"}
	detach := cmd.Flags().BoolP("detach", "d", false, "Do not wait until all tasks run and are healthy")
	wait := cmd.Flags().Bool("wait", false, "Wait even with --detach")
	prune := cmd.Flags().Bool("remove-orphans", false, "Remove services that the file no longer has")
	cmd.Flags().Bool("with-registry-auth", false, "Send your logins to registries along with the services, for nodes to pull with")
	cmd.Flags().String("resolve-image", string(deploy.ResolveAlways), "When to ask registries for the digests of images: always, changed or never")
	rebuild := cmd.Flags().Bool("build", false, "Build the images first, even if they exist")
	renew := cmd.Flags().BoolP("renew-anon-volumes", "V", false, "Replace the tasks, and give them new anonymous volumes")
	scale := cmd.Flags().StringToInt("scale", nil, "Replicas instead of those in the file, as `SERVICE=N`")
	cmd.Flag("scale").DefValue = ""
	flags := addDeployFlags(cmd)
	cmd.RunE = project(func(cmd *cobra.Command, source *compose.Source, args []string) error {
		if err := flags.resolve().Check(); err != nil {
			return err
		}
		source.Scale = *scale
		p, err := source.Load(cmd.Context(), args)
		if err != nil {
			return err
		}
		if err := checkSharedName(cmd.Context(), docker, source, p, false); err != nil {
			return fmt.Errorf("nothing was deployed: %w", err)
		}
		d := deployment{
			docker: docker, flags: flags, wait: *wait || !*detach || flags.waits(),
			prune: *prune, rebuild: *rebuild, otherName: source.NameWithoutEnvFile, path: source.Checkout.File,
		}
		if *renew { // not those of dependencies, such as a database
			d.renew = func(service string) bool { return len(args) == 0 || slices.Contains(args, service) }
		}
		return d.deployProject(cmd.Context(), p)
	})
	return cmd
}

// deployProject deploys a Compose project or a stack file.
func (d deployment) deployProject(ctx context.Context, p *compose.Project) error {
	if err := checkProject(p); err != nil {
		return fmt.Errorf("nothing was deployed: %w", err)
	}
	d.stages = p.Stages()
	d.stack = deploy.Stack{Name: p.Name, File: p.Stack, Resolve: d.flags.resolve(), Defines: p.Defines, Path: d.path}
	if d.prune { // the services of inactive profiles stay
		d.stack.Remove = func(service string) bool { return !p.Defines(service) }
	}
	d.stack.RemoveFlag, d.stack.MountsOf = d.flags.removeFlag(), p.MountsOf
	if goOn, err := d.ensureCluster(ctx); !goOn {
		return err
	}
	if !p.IsStackFile {
		var err error
		if d.stack, err = d.composeStack(ctx, p); err != nil {
			return cmp.Or(context.Cause(ctx), fmt.Errorf("nothing was deployed: %w", err))
		}
	}
	return d.run(ctx)
}

// composeStack returns the stack with what only Compose projects have, and builds its images.
func (d deployment) composeStack(ctx context.Context, p *compose.Project) (deploy.Stack, error) {
	stack, api := d.stack, d.docker.Client()
	deployed, err := stackServices(ctx, d.docker, p.Name)
	if err == nil && len(deployed) == 0 {
		err = warnOfOtherName(ctx, d.docker, p.Name, d.otherName)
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
	if err := newDeployDaemon(d.docker).CheckExternalVolumes(ctx, p.Stack, deployed); err != nil {
		return stack, err
	}
	daemon, err := api.Ping(ctx)
	if err != nil {
		return stack, err
	}
	if d.flags.preset.text == "" && clusterHasPreset(ctx, api) {
		addPresetToNew(p, deployed)
	}
	p.AdaptTo(daemon.OSType)
	stack.Complete = p.Client(api, deployed).Complete
	stack.Compose, stack.Renew, stack.Missing = true, d.renew, p.MissingSources()
	stack.Secrets, stack.Configs = p.Content()
	stack.Pull, err = d.provideImages(ctx, p, deployed)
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
		hadOptions := old.TaskTemplate.ContainerSpec.Labels[taskopts.Label] != ""
		// In each network of its own, a service has its name as an alias.
		wasOnHost := slices.ContainsFunc(old.TaskTemplate.Networks, func(n swarm.NetworkAttachmentConfig) bool { return len(n.Aliases) == 0 })
		if hadOptions || wasOnHost && slices.Contains(taskopts.Ignored(s.Deploy.Labels), "network_mode") {
			return p.Invalid
		}
	}
	return nil
}

// addPresetToNew labels the services that will get the cluster's preset, so that they get its time to start and not Docker's.
func addPresetToNew(p *compose.Project, deployed []swarm.Service) {
	for i, s := range p.Stack.Services {
		if !slices.ContainsFunc(deployed, func(d swarm.Service) bool { return d.Spec.Name == p.Name+"_"+s.Name }) {
			addPreset(&p.Stack.Services[i], preset.Production)
		}
	}
}

func stackServices(ctx context.Context, docker command.Cli, stack string) ([]swarm.Service, error) {
	return docker.Client().ServiceList(ctx, swarm.ServiceListOptions{Filters: deploy.Filter(stack)})
}

// warnOfOtherName warns if a new project is deployed already, under the name that it has without env files.
func warnOfOtherName(ctx context.Context, docker command.Cli, name, other string) error {
	if other == name || other == "" {
		return nil
	}
	services, err := stackServices(ctx, docker, other)
	if len(services) > 0 {
		fmt.Fprintf(docker.Err(), "WARNING: an env file names the project %s, which gets volumes of its own: to update the stack %s instead, use -p %[2]s\n", name, other)
	}
	return err
}
