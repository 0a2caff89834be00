// SPDX-License-Identifier: BSD-2-Clause

package compose

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/containerd/errdefs"
	"github.com/docker/cli/cli/command"
	composetypes "github.com/docker/cli/cli/compose/types"
	"github.com/docker/cli/cli/streams"
	"github.com/docker/docker/api/types/swarm"
	"github.com/spf13/cobra"

	"satld/cmd/satl/compose"
	"satld/cmd/satl/internal/apiclient"
	"satld/cmd/satl/internal/deploy"
	"satld/cmd/satl/internal/deployment"
	"satld/cmd/satl/internal/exit"
	"satld/cmd/satl/internal/output"
	"satld/cmd/satl/internal/projectimage"
	"satld/cmd/satl/internal/taskrun"
	"satld/internal/model/depends"
	"satld/internal/model/oneoff"
	"satld/internal/model/preset"
)

// composeRun is one run of `satl compose run`.
type composeRun struct {
	docker          command.Cli
	command         *taskrun.Options
	images          projectimage.Options
	noDeps, rebuild bool
}

// newComposeRun returns `satl compose run`.
func newComposeRun(docker command.Cli, project inProject) *cobra.Command {
	cmd, o := taskrun.NewCommand("Run a command once with a service's image, settings and data, as the file has them")
	r := &composeRun{docker: docker, command: o}
	r.images.DefaultPull = types.PullPolicyMissing // a command gets the deployed image even if its tag has moved
	cmd.Flags().BoolVar(&r.noDeps, "no-deps", false, "Neither start nor wait for the services that it depends on")
	cmd.Flags().BoolVar(&r.rebuild, "build", false, "Build the images first, even if they exist")
	addPullFlags(cmd, &r.images)
	cmd.RunE = project(func(cmd *cobra.Command, source *compose.Source, args []string) error {
		return taskrun.Status(r.run(cmd, source, args[0], args[1:]))
	})
	return cmd
}

func (r *composeRun) run(cmd *cobra.Command, source *compose.Source, service string, args []string) (oneoff.Exit, error) {
	ctx := cmd.Context()
	if source.HasFile() {
		spec, err := r.prepare(ctx, source, service)
		if err != nil {
			return oneoff.Exit{}, cmp.Or(context.Cause(ctx), err)
		}
		fromFile := *r.command
		fromFile.Request.Spec = &spec
		if exit, err := fromFile.Run(cmd, r.docker, oneoff.FromSpec, args); !errdefs.IsNotFound(err) {
			return exit, err
		}
		output.PrintLine(r.docker.Err(), "WARNING: this satld is too old to use the file, so the command gets the settings of the deployed service")
	}
	services, err := selectServices(ctx, r.docker, source.Name, []string{service})
	if err != nil {
		return oneoff.Exit{}, cmp.Or(context.Cause(ctx), err)
	}
	return r.command.Run(cmd, r.docker, services[0].ID, args)
}

// prepare provides all that a command of the service needs, and returns its spec.
func (r *composeRun) prepare(ctx context.Context, source *compose.Source, service string) (spec swarm.ServiceSpec, _ error) {
	p, err := source.LoadService(ctx, service)
	if err != nil {
		return spec, err
	}
	if err := checkSharedName(ctx, r.docker, source, p, false); err != nil {
		return spec, err
	}
	d := deployment.Deployment{
		Docker: toStderr{r.docker}, Flags: addUpFlags(&cobra.Command{}), // their defaults
		Rebuild: r.rebuild, OtherName: source.NameWithoutEnvFile, Path: source.Checkout.File,
	}
	if r.noDeps {
		p = p.Only(func(name string) bool { return name == service })
	}
	// One of the services may build the image of another.
	if d, _, err = d.WithProject(ctx, p, r.images); err != nil {
		return spec, err
	}
	deployed, err := deployment.StackServices(ctx, r.docker, p.Name)
	if err != nil {
		return spec, err
	}
	keepPresets(p, deployed)
	own := d.Stack
	own.File, own.Login = p.Only(func(name string) bool { return name == service }).Stack, apiclient.SavedLogin(r.docker)
	others := p.Only(func(name string) bool { return name != service })
	if err := startDependencies(ctx, d, others, deployed); err != nil {
		return spec, err
	}
	if err := r.awaitDependencies(ctx, others, conditionsFor(p, service, deployed)); err != nil {
		return spec, err
	}
	return deploy.PrepareOneOff(ctx, deployment.NewDaemon(d.Docker), own)
}

// keepPresets keeps what `up --preset` has given to deployed services, because `run` has no such flag.
func keepPresets(p *compose.Project, deployed []swarm.Service) {
	for _, old := range deployed {
		if i := slices.IndexFunc(p.Stack.Services, func(s composetypes.ServiceConfig) bool { return s.Name == deploy.Key(old.Spec) }); i >= 0 {
			deployment.AddPreset(&p.Stack.Services[i], old.Spec.Labels[preset.Label])
		}
	}
}

// startDependencies deploys those of the dependencies that are missing or stopped. Unlike Docker Compose it updates
// no other: a nightly backup must not restart its database.
func startDependencies(ctx context.Context, d deployment.Deployment, dependencies *compose.Project, deployed []swarm.Service) error {
	if kept := dependencies.Only(func(name string) bool { return !isAbsent(name, deployed) }); len(kept.Stack.Services) > 0 {
		d.Stack.File = kept.Stack
		deploy.WarnOfChanges(ctx, deployment.NewDaemon(d.Docker), d.Stack)
	}
	absent := dependencies.Only(func(name string) bool { return isAbsent(name, deployed) })
	if len(absent.Stack.Services) == 0 {
		return nil
	}
	d.Stack.File, d.Stages = absent.Stack, absent.Stages()
	return d.Run(ctx)
}

// conditionsFor returns the dependencies of a service, and those of others on a service that was absent: a migration that
// completed long ago does not show that its database is up again.
func conditionsFor(p *compose.Project, service string, deployed []swarm.Service) (all []depends.Dependency) {
	for _, s := range p.InStartOrder() {
		for _, on := range depends.Of(s.Deploy.Labels) {
			matters := s.Name == service || isAbsent(on.Name, deployed)
			if matters && !slices.Contains(all, on) {
				all = append(all, on)
			}
		}
	}
	return all
}

func (r *composeRun) awaitDependencies(ctx context.Context, dependencies *compose.Project, conditions []depends.Dependency) error {
	for _, on := range conditions {
		if !dependencies.Selects(on.Name) {
			continue
		}
		output.PrintLine(r.docker.Err(), "Waiting for %s: %s", on.Name, on.Condition.String())
		switch err := deployment.DeployedProject(r.docker, dependencies.Name).AwaitDependency(ctx, on); {
		case err == nil:
		case on.Optional, on.Condition == depends.Started: // that does not ask for a service that works
			output.PrintLine(r.docker.Err(), "WARNING: dependency %s does not work: %s", on.Name, exit.ErrorText(err))
		default:
			return fmt.Errorf("dependency %s has not reached %s: %w: use 'satl compose up %[1]s', or --no-deps", on.Name, on.Condition, err)
		}
	}
	return nil
}

// toStderr is a client that leaves standard output to a one-off command, which may print a dump there.
type toStderr struct{ command.Cli }

// Out implements command.Cli.
func (c toStderr) Out() *streams.Out { return c.Err() }
