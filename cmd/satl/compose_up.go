// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/distribution/reference"
	"github.com/docker/cli/cli/command"
	composetypes "github.com/docker/cli/cli/compose/types"
	"github.com/docker/docker/api/types/swarm"
	"github.com/spf13/cobra"

	"satld/cmd/satl/compose"
	"satld/cmd/satl/internal/deploy"
	"satld/internal/preset"
)

// newComposeUp returns `satl compose up`.
func newComposeUp(docker command.Cli, project inProject) *cobra.Command {
	cmd := &cobra.Command{Use: "up [OPTIONS] [SERVICE...]", Short: "Create or update the services of the project"}
	detach := cmd.Flags().BoolP("detach", "d", false, "Do not wait until all tasks run and are healthy")
	wait := cmd.Flags().Bool("wait", false, "Wait even with --detach")
	prune := cmd.Flags().Bool("remove-orphans", false, "Remove services that the file no longer has")
	cmd.Flags().Bool("with-registry-auth", false, "Send your logins to registries along with the services, for nodes to pull with")
	resolve := cmd.Flags().String("resolve-image", string(deploy.ResolveAlways), "When to ask registries for the digests of images: always, changed or never")
	flags := addDeployFlags(cmd)
	cmd.RunE = project(func(cmd *cobra.Command, source *compose.Source, args []string) error {
		if err := deploy.Resolve(*resolve).Check(); err != nil {
			return err
		}
		ctx := cmd.Context()
		p, err := source.Load(ctx, args)
		if err != nil {
			return err
		}
		if err := checkProject(p); err != nil {
			return fmt.Errorf("nothing was deployed: %w", err)
		}
		d := deployment{
			docker: docker, flags: flags, stages: p.Stages(), wait: *wait || !*detach || flags.waits(),
			stack: deploy.Stack{Name: p.Name, File: p.Stack, Resolve: deploy.Resolve(*resolve)},
		}
		if goOn, err := d.ensureCluster(ctx); !goOn {
			return err
		}
		deployed, err := stackServices(ctx, docker, p.Name)
		if err == nil && len(deployed) == 0 {
			err = warnOfOtherName(ctx, docker, source)
		}
		if err != nil {
			return cmp.Or(context.Cause(ctx), err)
		}
		daemon, err := docker.Client().Ping(ctx)
		if err != nil {
			return cmp.Or(context.Cause(ctx), err)
		}
		if flags.preset.text == "" && clusterHasPreset(ctx, docker.Client()) {
			addPresetToNew(p, deployed)
		}
		p.AdaptTo(daemon.OSType)
		d.stack.Complete = p.Client(docker.Client(), deployed).Complete
		d.stack.Secrets, d.stack.Configs = p.Content()
		if *prune { // unlike docker's --prune, this keeps the services of inactive profiles
			d.stack.Remove = func(service string) bool { return !p.Defines(service) }
		}
		return d.run(ctx)
	})
	return cmd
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

// checkProject returns an error if a service has no image, or cannot complete although others wait for that.
func checkProject(p *compose.Project) error {
	stages := p.Stages()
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
	return nil
}

// warnOfOtherName warns if a new project is deployed already, under the name that it has without env files.
func warnOfOtherName(ctx context.Context, docker command.Cli, source *compose.Source) error {
	other := source.NameWithoutEnvFile
	if other == source.Name || other == "" {
		return nil
	}
	services, err := stackServices(ctx, docker, other)
	if len(services) > 0 {
		fmt.Fprintf(docker.Err(), "WARNING: an env file names the project %s, which gets volumes of its own: to update the stack %s instead, use -p %[2]s\n", source.Name, other)
	}
	return err
}

func isJob(d composetypes.DeployConfig) bool { return strings.HasSuffix(d.Mode, "-job") }

// canComplete reports whether a service in a Stage's After can end.
func canComplete(d composetypes.DeployConfig) bool {
	p := d.RestartPolicy
	return isJob(d) || d.Mode != "global" && d.UpdateConfig.FailureAction == "continue" && p != nil && (p.Condition == "none" || p.Condition == "on-failure")
}
