// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"context"
	"fmt"
	"slices"

	"github.com/containerd/errdefs"
	"github.com/docker/cli/cli"
	"github.com/docker/cli/cli/command"
	composetypes "github.com/docker/cli/cli/compose/types"
	"github.com/docker/docker/api/types/swarm"
	"github.com/sirupsen/logrus"
	"github.com/spf13/cobra"

	"satld/cmd/satl/compose"
	"satld/cmd/satl/internal/deploy"
)

// composeDown is one run of `satl compose down`.
type composeDown struct {
	docker           command.Cli
	volumes, orphans bool
}

// newComposeDown returns `satl compose down`.
func newComposeDown(docker command.Cli, project inProject) *cobra.Command {
	d := &composeDown{docker: docker}
	cmd := &cobra.Command{Use: "down [OPTIONS]", Short: "Remove the services and networks of the project", Args: cli.NoArgs, RunE: project(d.run)}
	cmd.Flags().BoolVarP(&d.volumes, "volumes", "v", false, "Also delete the project's own volumes and their snapshots, on all nodes")
	cmd.Flags().BoolVar(&d.orphans, "remove-orphans", false, "Also remove services that the file no longer has")
	return cmd
}

func (d *composeDown) run(cmd *cobra.Command, source *compose.Source, _ []string) error {
	ctx := cmd.Context()
	p, loadErr := loadQuietly(ctx, source)
	if loadErr != nil && d.volumes {
		return fmt.Errorf("nothing was removed: --volumes needs the project's file: %w", loadErr)
	}
	if err := checkSharedName(ctx, d.docker, source, p, d.volumes); err != nil {
		return fmt.Errorf("nothing was removed: %w", err)
	}
	deployed, err := stackServices(ctx, d.docker, source.Name)
	if err != nil {
		return err
	}
	leaving := deployed
	switch {
	case cmd.Flag("project-name").Changed && !cmd.Flag("file").Changed:
		// As in Docker Compose, a name alone means all of the project, whatever file is in this directory.
	case loadErr != nil:
		printLine(d.docker.Err(), "WARNING: removing all services of project %s: %s", source.Name, loadErr.Error())
	default:
		leaving = d.choose(p, deployed)
	}
	if len(leaving) == len(deployed) {
		err = runOther(cmd, find(cmd.Root(), "stack rm"), []string{source.Name}, "detach=false")
	} else { // the networks, secrets and configs go with the last service
		err = d.removeServices(ctx, source.Name, leaving)
	}
	if err != nil || !d.volumes {
		return err
	}
	return newDeployDaemon(d.docker).RemoveVolumes(ctx, p.Name, deploy.MountedVolumes(p.Name, p.Stack))
}

// loadQuietly loads a project without the warnings, which are about deploying it.
func loadQuietly(ctx context.Context, source *compose.Source) (*compose.Project, error) {
	defer logrus.SetLevel(logrus.GetLevel())
	logrus.SetLevel(logrus.ErrorLevel)
	return source.Load(ctx, nil)
}

// choose returns the services to remove, and says why the others stay.
func (d *composeDown) choose(p *compose.Project, deployed []swarm.Service) (leaving []swarm.Service) {
	for _, s := range deployed {
		key := deploy.Key(s.Spec)
		active := slices.ContainsFunc(p.Stack.Services, func(c composetypes.ServiceConfig) bool { return c.Name == key })
		switch {
		case active:
			leaving = append(leaving, s)
		case p.Defines(key):
			printLine(d.docker.Err(), "WARNING: service %s stays: it is in no active profile. To remove it, use --profile '*'", s.Spec.Name)
		case d.orphans:
			leaving = append(leaving, s)
		default:
			printLine(d.docker.Err(), "WARNING: service %s stays: it has left the file, or two projects share the name %s. "+
				"To remove it, use --remove-orphans", s.Spec.Name, p.Name)
		}
	}
	return leaving
}

// removeServices removes some services of a stack, and waits until their tasks have ended.
func (d *composeDown) removeServices(ctx context.Context, stack string, services []swarm.Service) error {
	removed := map[string]bool{}
	for _, s := range services {
		printLine(d.docker.Out(), "Removing service %s", s.Spec.Name)
		if err := d.docker.Client().ServiceRemove(ctx, s.ID); err != nil && !errdefs.IsNotFound(err) {
			return fmt.Errorf("remove service %s: %w", s.Spec.Name, err)
		}
		removed[s.ID] = true
	}
	// No filter can name a service that is gone.
	return awaitNoTask(ctx, d.docker, deploy.Filter(stack), func(t swarm.Task) bool { return removed[t.ServiceID] && mayRun(t) })
}
