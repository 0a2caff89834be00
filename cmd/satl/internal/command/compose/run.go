// SPDX-License-Identifier: BSD-2-Clause

package compose

import (
	"cmp"
	"context"

	"github.com/compose-spec/compose-go/v2/types"
	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/streams"
	"github.com/docker/docker/api/types/swarm"
	"github.com/spf13/cobra"

	"satld/cmd/satl/compose"
	"satld/cmd/satl/internal/apiclient"
	"satld/cmd/satl/internal/deploy"
	"satld/cmd/satl/internal/deployment"
	"satld/cmd/satl/internal/projectimage"
	"satld/cmd/satl/internal/taskrun"
	"satld/internal/model/oneoff"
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
		ended, err := r.run(cmd, source, args[0], args[1:])
		return taskrun.Status(ended, source.Locate(err))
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
		return fromFile.Run(cmd, r.docker, oneoff.FromSpec, args)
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
	deployed, err := inspectProject(ctx, r.docker, p.Name)
	if err != nil {
		return spec, err
	}
	deployment.KeepChoices(p, deployed.services)
	own := d.Stack
	own.File, own.Login = p.Only(func(name string) bool { return name == service }).Stack, apiclient.SavedLogin(r.docker)
	if len(p.Stack.Services) > 1 { // a refused command starts no dependency
		if err := deploy.CheckOneOff(ctx, deployment.NewDaemon(d.Docker), own); err != nil {
			return spec, err
		}
	}
	others := p.Only(func(name string) bool { return name != service })
	if err := startDependencies(ctx, d, others, deployed); err != nil {
		return spec, err
	}
	if err := awaitDependencies(ctx, r.docker, others, conditionsFor(p, service, deployed)); err != nil {
		return spec, err
	}
	return deploy.PrepareOneOff(ctx, deployment.NewDaemon(d.Docker), own)
}

// toStderr is a client that leaves standard output to a one-off command, which may print a dump there.
type toStderr struct{ command.Cli }

// Out implements command.Cli.
func (c toStderr) Out() *streams.Out { return c.Err() }
