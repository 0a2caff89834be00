// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/docker/cli/cli/command"
	"github.com/docker/docker/api/types/swarm"
	"github.com/spf13/cobra"

	"satld/cmd/satl/compose"
	"satld/cmd/satl/internal/deploy"
	"satld/cmd/satl/internal/projectimage"
	"satld/internal/model/preset"
	"satld/internal/model/taskopts"
)

// composeUp is one run of `satl compose up`.
type composeUp struct {
	docker  command.Cli
	flags   *deployFlags
	images  projectimage.Options
	timeout stopTimeout
	scale   map[string]int

	detach, wait, prune, rebuild, noDeps bool
	renew, recreate, recreateDeps        bool
}

// newComposeUp returns `satl compose up`.
func newComposeUp(docker command.Cli, project inProject) *cobra.Command {
	u := &composeUp{docker: docker}
	cmd := &cobra.Command{Use: "up [OPTIONS] [SERVICE...]", Short: "Create or update the services of the project", RunE: project(u.run)}
	flags := cmd.Flags()
	flags.BoolVarP(&u.detach, "detach", "d", false, "Wait only until each service has started, not until it is healthy")
	flags.BoolVar(&u.wait, "wait", false, "Wait even with --detach")
	flags.BoolVar(&u.prune, "remove-orphans", false, "Remove services that the file no longer has")
	flags.BoolVar(&u.rebuild, "build", false, "Build the images first, even if they exist")
	flags.BoolVar(&u.images.NoBuild, "no-build", false, "Build no image, even if it is missing")
	flags.BoolVar(&u.noDeps, "no-deps", false, "Do not deploy the dependencies of the named services")
	flags.BoolVar(&u.recreate, "force-recreate", false, "Replace the tasks even if nothing has changed")
	flags.BoolVar(&u.recreateDeps, "always-recreate-deps", false, "Replace the tasks of the named services' dependencies")
	flags.BoolVarP(&u.renew, "renew-anon-volumes", "V", false, "Replace the tasks, and give them new anonymous volumes")
	flags.StringToIntVar(&u.scale, "scale", nil, "Replicas instead of those in the file, as `SERVICE=N`")
	cmd.Flag("scale").DefValue = ""
	addPullFlags(cmd, &u.images)
	u.flags, u.timeout = addUpFlags(cmd), addStopTimeout(cmd)
	return cmd
}

// addUpFlags adds the flags that a deployment reads.
func addUpFlags(cmd *cobra.Command) *deployFlags {
	cmd.Flags().Bool("with-registry-auth", false, "Send your logins to registries along with the services, for nodes to pull with")
	cmd.Flags().String("resolve-image", string(deploy.ResolveAlways), "When to ask registries for the digests of images: always, changed or never")
	return addDeployFlags(cmd)
}

func (u *composeUp) checkFlags() error {
	if u.rebuild && u.images.NoBuild {
		return errors.New("--build and --no-build contradict each other")
	}
	if u.images.Pull == types.PullPolicyAlways && u.flags.resolve() != deploy.ResolveAlways {
		return fmt.Errorf("--pull always and --resolve-image %s contradict each other", u.flags.resolve())
	}
	return u.flags.resolve().Check()
}

func (u *composeUp) run(cmd *cobra.Command, source *compose.Source, names []string) error {
	ctx := cmd.Context()
	if err := u.checkFlags(); err != nil {
		return err
	}
	source.Scale = u.scale
	p, err := source.Load(ctx, names)
	if err != nil {
		return err
	}
	if err := checkSharedName(ctx, u.docker, source, p, false); err != nil {
		return fmt.Errorf("nothing was deployed: %w", err)
	}
	d := deployment{
		docker: u.docker, flags: u.flags, wait: u.wait || !u.detach || u.flags.waits() || u.timeout.isSet(),
		prune: u.prune, rebuild: u.rebuild, otherName: source.NameWithoutEnvFile, path: source.Checkout.File,
	}
	named := func(service string) bool { return len(names) == 0 || slices.Contains(names, service) }
	if u.renew { // not those of dependencies, such as a database
		d.renew = named
	}
	if u.noDeps {
		p = p.Only(named)
	}
	d, goOn, err := d.withProject(ctx, p, u.images)
	if !goOn {
		return err
	}
	if u.noDeps {
		if err := u.skipAbsent(ctx, p); err != nil {
			return err
		}
	}
	d.stack.Recreate = func(service string) bool {
		if named(service) {
			return u.recreate
		}
		return u.recreateDeps
	}
	if u.flags.dryRun {
		return d.run(ctx)
	}
	affected := deployedProject(u.docker, p.Name)
	affected.Has = func(service string) bool { return p.Selects(service) || u.prune && !p.Defines(service) }
	return u.timeout.during(ctx, affected, func() error { return d.run(ctx) })
}

// skipAbsent keeps the services from waiting for dependencies that are left out, and are stopped or not deployed.
func (u *composeUp) skipAbsent(ctx context.Context, p *compose.Project) error {
	deployed, err := stackServices(ctx, u.docker, p.Name)
	if err != nil {
		return err
	}
	p.DoNotAwait(func(service string) bool {
		leftOut := p.Defines(service) && !p.Selects(service)
		return leftOut && isAbsent(service, deployed)
	})
	return nil
}

// isAbsent reports whether a service is stopped or not deployed.
func isAbsent(service string, deployed []swarm.Service) bool {
	return !slices.ContainsFunc(deployed, func(s swarm.Service) bool { return deploy.Key(s.Spec) == service && !isStopped(s.Spec) })
}

// deployProject deploys a Compose project or a stack file.
func (d deployment) deployProject(ctx context.Context, p *compose.Project) error {
	d, goOn, err := d.withProject(ctx, p, projectimage.Options{})
	if !goOn {
		return err
	}
	return d.run(ctx)
}

// withProject returns the deployment with the project's stack, and builds its images. For goOn, see ensureCluster.
func (d deployment) withProject(ctx context.Context, p *compose.Project, images projectimage.Options) (_ deployment, goOn bool, _ error) {
	if err := checkProject(p); err != nil {
		return d, false, fmt.Errorf("nothing was deployed: %w", err)
	}
	d.stages = p.Stages()
	d.stack = deploy.Stack{Name: p.Name, File: p.Stack, Resolve: d.flags.resolve(), Defines: p.Defines, Path: d.path}
	if d.prune { // the services of inactive profiles stay
		d.stack.Remove = func(service string) bool { return !p.Defines(service) }
	}
	d.stack.RemoveFlag, d.stack.MountsOf = d.flags.removeFlag(), p.MountsOf
	if goOn, err := d.ensureCluster(ctx); !goOn {
		return d, false, err
	}
	if !p.IsStackFile {
		var err error
		if d.stack, err = d.composeStack(ctx, p, images); err != nil {
			return d, false, cmp.Or(context.Cause(ctx), fmt.Errorf("nothing was deployed: %w", err))
		}
	}
	return d, true, nil
}

// composeStack returns the stack with what only Compose projects have, and builds its images.
func (d deployment) composeStack(ctx context.Context, p *compose.Project, images projectimage.Options) (deploy.Stack, error) {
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
	if err := cmp.Or(checkKeepsOptions(p, deployed), p.CheckFixedAddresses(deployed)); err != nil {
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
