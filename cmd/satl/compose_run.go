// SPDX-License-Identifier: BSD-2-Clause

package main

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
	"satld/cmd/satl/internal/deploy"
	"satld/cmd/satl/internal/projectimage"
	"satld/internal/depends"
	"satld/internal/oneoff"
	"satld/internal/preset"
)

// composeRun is one run of `satl compose run`.
type composeRun struct {
	docker          command.Cli
	command         *runOptions
	images          projectimage.Options
	noDeps, rebuild bool
}

// newComposeRun returns `satl compose run`.
func newComposeRun(docker command.Cli, project inProject) *cobra.Command {
	cmd, o := newRunCommand("Run a command once with a service's image, settings and data, as the file has them")
	r := &composeRun{docker: docker, command: o}
	r.images.DefaultPull = types.PullPolicyMissing // a command must not upgrade its database because a tag has moved
	cmd.Flags().BoolVar(&r.noDeps, "no-deps", false, "Do not deploy the services that it depends on")
	cmd.Flags().BoolVar(&r.rebuild, "build", false, "Build the images first, even if they exist")
	addPullFlags(cmd, &r.images)
	cmd.RunE = project(func(cmd *cobra.Command, source *compose.Source, args []string) error {
		return runStatus(r.run(cmd, source, args[0], args[1:]))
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
		fromFile.request.Spec = &spec
		if exit, err := fromFile.run(cmd, r.docker, oneoff.FromSpec, args); !errdefs.IsNotFound(err) {
			return exit, err
		}
		printLine(r.docker.Err(), "WARNING: this satld is too old to use the file, so the command gets the settings of the deployed service")
	}
	services, err := selectServices(ctx, r.docker, source.Name, []string{service})
	if err != nil {
		return oneoff.Exit{}, cmp.Or(context.Cause(ctx), err)
	}
	return r.command.run(cmd, r.docker, services[0].ID, args)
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
	d := deployment{
		docker: toStderr{r.docker}, flags: addUpFlags(&cobra.Command{}), // their defaults
		rebuild: r.rebuild, otherName: source.NameWithoutEnvFile, path: source.Checkout.File,
	}
	if r.noDeps {
		p = p.Only(func(name string) bool { return name == service })
	}
	// One of the services may build the image of another.
	if d, _, err = d.withProject(ctx, p, r.images); err != nil {
		return spec, err
	}
	deployed, err := stackServices(ctx, r.docker, p.Name)
	if err != nil {
		return spec, err
	}
	keepFlagsOfUp(p, deployed)
	own := d.stack
	own.File, own.Login = p.Only(func(name string) bool { return name == service }).Stack, savedLogin(r.docker)
	if len(p.Stack.Services) > 1 {
		others := p.Only(func(name string) bool { return name != service })
		if err := startDependencies(ctx, d, others, depends.Of(own.File.Services[0].Deploy.Labels)); err != nil {
			return spec, err
		}
	}
	return deploy.PrepareOneOff(ctx, newDeployDaemon(d.docker), own)
}

// keepFlagsOfUp keeps what --preset and --scale have given to deployed services. `run` has neither flag, and
// must not restart a database for that.
func keepFlagsOfUp(p *compose.Project, deployed []swarm.Service) {
	for _, old := range deployed {
		i := slices.IndexFunc(p.Stack.Services, func(s composetypes.ServiceConfig) bool { return s.Name == deploy.Key(old.Spec) })
		if i < 0 {
			continue
		}
		s := &p.Stack.Services[i]
		addPreset(s, old.Spec.Labels[preset.Label])
		if r := old.Spec.Mode.Replicated; r != nil && !isStopped(old.Spec) {
			s.Deploy.Replicas = r.Replicas
		}
	}
}

// startDependencies deploys a part of d's project, and waits for the conditions.
func startDependencies(ctx context.Context, d deployment, part *compose.Project, conditions []depends.Dependency) error {
	d.stack.File, d.stages = part.Stack, part.Stages()
	if err := d.run(ctx); err != nil {
		return err
	}
	for _, on := range conditions {
		if !part.Selects(on.Name) {
			continue
		}
		printLine(d.docker.Err(), "Waiting for %s: %s", on.Name, on.Condition.String())
		err := deployedProject(d.docker, part.Name).AwaitDependency(ctx, on)
		if err != nil && !on.Optional {
			return fmt.Errorf("dependency %s has not reached %s: %w", on.Name, on.Condition, err)
		}
		if err != nil {
			printLine(d.docker.Err(), "WARNING: optional dependency %s has not reached %s: %s", on.Name, on.Condition.String(), errorText(err))
		}
	}
	return nil
}

// toStderr is a client that leaves standard output to a one-off command, which may print a dump there.
type toStderr struct{ command.Cli }

// Out implements command.Cli.
func (c toStderr) Out() *streams.Out { return c.Err() }
