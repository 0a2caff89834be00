// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"context"
	"fmt"
	"slices"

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
	cmd.Flags().BoolVar(&d.orphans, "remove-orphans", false, "With --volumes, spare no volume for services that the file no longer has. These are always removed")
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
	err = runOther(cmd, find(cmd.Root(), "stack rm"), []string{source.Name}, "detach=false")
	if err != nil || !d.volumes {
		return err
	}
	return newDeployDaemon(d.docker).RemoveVolumes(ctx, p.Name, deploy.MountedVolumes(p.Name, p.Stack), d.sort(p, deployed))
}

// loadQuietly loads a project without the warnings, which are about deploying it.
func loadQuietly(ctx context.Context, source *compose.Source) (*compose.Project, error) {
	defer logrus.SetLevel(logrus.GetLevel())
	logrus.SetLevel(logrus.ErrorLevel)
	return source.Load(ctx, nil)
}

// sort returns the services that Docker Compose would remove too, and those that it would leave with their volumes.
func (d *composeDown) sort(p *compose.Project, deployed []swarm.Service) (removed deploy.Removed) {
	for _, s := range deployed {
		key := deploy.Key(s.Spec)
		active := slices.ContainsFunc(p.Stack.Services, func(c composetypes.ServiceConfig) bool { return c.Name == key })
		if active || d.orphans && !p.Defines(key) {
			removed.WithVolumes = append(removed.WithVolumes, s)
		} else {
			removed.Spared = append(removed.Spared, s)
		}
	}
	return removed
}
