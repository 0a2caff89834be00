// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/distribution/reference"
	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/command/stack/options"
	stackswarm "github.com/docker/cli/cli/command/stack/swarm"
	"github.com/docker/cli/cli/compose/convert"
	composetypes "github.com/docker/cli/cli/compose/types"
	"github.com/docker/docker/api/types/filters"
	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/docker/client"
	"github.com/spf13/cobra"

	"satld/cmd/satl/compose"
)

// newComposeUp returns `satl compose up`.
func newComposeUp(docker command.Cli, project inProject) *cobra.Command {
	cmd := &cobra.Command{Use: "up [OPTIONS] [SERVICE...]", Short: "Create or update the services of the project"}
	detach := cmd.Flags().BoolP("detach", "d", false, "Do not wait until all tasks run and are healthy")
	wait := cmd.Flags().Bool("wait", false, "Wait even with --detach")
	prune := cmd.Flags().Bool("remove-orphans", false, "Remove services that the file no longer has")
	cmd.RunE = project(func(cmd *cobra.Command, source *compose.Source, args []string) error {
		ctx, waits := cmd.Context(), *wait || !*detach
		p, err := source.Load(ctx, args)
		if err != nil {
			return err
		}
		deployed, err := stackServices(ctx, docker, p.Name)
		if err != nil {
			return err
		}
		daemon, err := docker.Client().Ping(ctx)
		if err != nil {
			return err
		}
		p.AdaptTo(daemon.OSType)
		d := deployment{docker, p, p.Client(docker.Client(), deployed), deployed}
		if err := d.check(ctx, source.NameWithoutEnvFile); err != nil {
			return fmt.Errorf("nothing was deployed: %w", err)
		}
		if *prune {
			if err := d.removeOrphans(ctx); err != nil {
				return err
			}
		}
		return d.run(cmd, waits)
	})
	return cmd
}

func stackServices(ctx context.Context, docker command.Cli, stack string) ([]swarm.Service, error) {
	return docker.Client().ServiceList(ctx, swarm.ServiceListOptions{Filters: filters.NewArgs(filters.Arg("label", convert.LabelNamespace+"="+stack))})
}

// deployment is one run of `compose up`.
type deployment struct {
	command.Cli
	project  *compose.Project
	client   compose.Client
	deployed []swarm.Service // before this run
}

// Client implements command.Cli.
func (d deployment) Client() client.APIClient { return d.client }

// check returns an error if a part of the project cannot be deployed. otherName is its name without env files.
func (d deployment) check(ctx context.Context, otherName string) error {
	p, stages := d.project, d.project.Stages()
	for _, s := range p.Stack.Services {
		if s.Image == "" {
			return fmt.Errorf("services.%s has no image: build one with 'satl build', and name it in the file", s.Name)
		}
		if _, err := reference.ParseAnyReference(s.Image); err != nil {
			return fmt.Errorf("services.%s.image: %q: %w", s.Name, s.Image, err)
		}
		for _, stage := range stages {
			if slices.Contains(stage.After, s.Name) && !canComplete(s.Deploy) {
				return fmt.Errorf("services.%s: others wait until it has completed, so it cannot be global, always restart, or have a failure_action other than continue", s.Name)
			}
		}
	}
	if len(d.deployed) == 0 && otherName != p.Name && otherName != "" {
		others, err := stackServices(ctx, d, otherName)
		if err != nil {
			return err
		}
		if len(others) > 0 {
			fmt.Fprintf(d.Err(), "WARNING: an env file names the project %s, which gets volumes of its own: to update the stack %s instead, use -p %[2]s\n", p.Name, otherName)
		}
	}
	return checkStack(ctx, d.Cli, p.Name, p.Stack, d.client.Complete)
}

func isJob(d composetypes.DeployConfig) bool { return strings.HasSuffix(d.Mode, "-job") }

// canComplete reports whether a service in a Stage's After can end.
func canComplete(d composetypes.DeployConfig) bool {
	p := d.RestartPolicy
	return isJob(d) || d.Mode != "global" && d.UpdateConfig.FailureAction == "continue" && p != nil && (p.Condition == "none" || p.Condition == "on-failure")
}

// removeOrphans differs from docker's --prune in that it keeps the services of inactive profiles.
func (d deployment) removeOrphans(ctx context.Context) error {
	for _, s := range d.deployed {
		if !d.project.Defines(strings.TrimPrefix(s.Spec.Name, d.project.Name+"_")) {
			fmt.Fprintln(d.Out(), "Removing service", s.Spec.Name)
			if err := d.client.ServiceRemove(ctx, s.ID); err != nil {
				return err
			}
		}
	}
	return nil
}

// run deploys the stages of the project.
func (d deployment) run(cmd *cobra.Command, wait bool) error {
	if err := cmd.Flags().Set("detach", "true"); err != nil { // or docker prints advice about the flag
		return err
	}
	ctx := cmd.Context()
	opts := options.Deploy{Namespace: d.project.Name, ResolveImage: stackswarm.ResolveImageAlways, Detach: true} //nolint:staticcheck // see checkBeforeDeploy
	w := newWaiter(d, false)
	var started []composetypes.ServiceConfig
	for _, stage := range d.project.Stages() {
		for _, s := range started {
			if slices.Contains(stage.After, s.Name) {
				if err := d.await(ctx, w, s, true); err != nil {
					return w.explain(err)
				}
			}
		}
		part := *d.project.Stack
		part.Services, started = stage.Services, append(started, stage.Services...)
		if err := stackswarm.RunDeploy(ctx, withWarnings{w}, cmd.Flags(), &opts, &part); err != nil { //nolint:staticcheck // see checkBeforeDeploy
			return err
		}
	}
	if !wait {
		return nil
	}
	for _, s := range started {
		if err := d.await(ctx, w, s, false); err != nil {
			return w.explain(err)
		}
	}
	return nil
}

// await waits until a service has completed or, without toEnd, converged. It fails if that can no longer happen.
func (d deployment) await(ctx context.Context, w waiter, s composetypes.ServiceConfig, toEnd bool) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	name := d.project.Name + "_" + s.Name
	for _, other := range d.project.StartsAfter(s.Name) {
		go func() {
			if err := awaitEnd(ctx, d.client, d.project.Name+"_"+other); toEnd && errors.As(err, new(exhaustedError)) {
				cancel(err)
			}
		}()
	}
	var err error
	if toEnd && !isJob(s.Deploy) {
		fmt.Fprintf(d.Out(), "Waiting for service %s to complete\n", name)
		err = w.reporting(ctx, func(io.WriteCloser) error { return cmp.Or(awaitEnd(ctx, d.client, name), context.Cause(ctx)) })
	} else {
		err = w.converge(ctx, name)
	}
	switch {
	case err == nil, errors.Is(err, errCompleted):
		return nil
	case errors.As(err, new(exhaustedError)): // it names its service
		return err
	}
	return fmt.Errorf("%s: %w", name, err)
}
