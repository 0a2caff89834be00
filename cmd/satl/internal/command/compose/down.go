// SPDX-License-Identifier: BSD-2-Clause

package compose

import (
	"cmp"
	"context"
	"fmt"
	"os"

	"github.com/compose-spec/compose-go/v2/consts"
	"github.com/docker/cli/cli/command"
	"github.com/docker/docker/api/types/swarm"
	"github.com/spf13/cobra"

	"satld/cmd/satl/compose"
	"satld/cmd/satl/internal/cmdtree"
	"satld/cmd/satl/internal/deploy"
	"satld/cmd/satl/internal/deployment"
	"satld/cmd/satl/internal/lifecycle"
	"satld/cmd/satl/internal/output"
	"satld/cmd/satl/internal/projectimage"
)

// composeDown is one run of `satl compose down`.
type composeDown struct {
	docker           command.Cli
	volumes, orphans bool
	timeout          stopTimeout
}

// newComposeDown returns `satl compose down`.
func newComposeDown(docker command.Cli, project inProject) *cobra.Command {
	d := &composeDown{docker: docker}
	cmd := &cobra.Command{Use: "down [OPTIONS] [SERVICE...]", Short: "Remove the services of the file, and the project's networks with the last one", RunE: project(d.run)}
	cmd.Flags().BoolVarP(&d.volumes, "volumes", "v", false, "Also delete the project's own volumes and their snapshots, on all nodes")
	cmd.Flags().BoolVar(&d.orphans, "remove-orphans", false, "Also remove the services that the file does not have")
	d.timeout = addStopTimeout(cmd)
	return cmd
}

func (d *composeDown) run(cmd *cobra.Command, source *compose.Source, names []string) error {
	ctx := cmd.Context()
	p, loadErr := loadQuietly(ctx, source, names...)
	if loadErr != nil && d.volumes {
		return fmt.Errorf("nothing was removed: --volumes needs the project's file: %w", loadErr)
	}
	if loadErr != nil && d.orphans && len(names) > 0 {
		return fmt.Errorf("nothing was removed: --remove-orphans needs the project's file: %w", loadErr)
	}
	byFile := len(names) == 0 && !namesOnlyProject(cmd, source)
	if loadErr != nil && byFile && !d.orphans {
		return fmt.Errorf("nothing was removed: %w\nCorrect the file, or remove all services of project %s with --remove-orphans", loadErr, source.Name)
	}
	if err := checkSharedName(ctx, d.docker, source, p, d.volumes); err != nil {
		return fmt.Errorf("nothing was removed: %w", err)
	}
	selected, err := selectNamed(ctx, d.docker, source, names)
	if err != nil {
		return err
	}
	if err := checkNoDeployUndoes(ctx, selected, names, func(swarm.Service) bool { return true }); err != nil {
		return fmt.Errorf("nothing was removed: %w", err)
	}
	if byFile && p != nil {
		selected.Has = p.Selects
	}
	if named := selected.Has; named != nil && d.orphans {
		selected.Has = func(key string) bool { return named(key) || !p.Defines(key) }
	}
	var removed []swarm.Service
	err = d.timeout.during(ctx, selected, func() (err error) {
		removed, err = removeServices(ctx, selected, p)
		return err
	})
	if err == nil {
		err = d.removeRest(cmd, source.Name, len(removed) > 0)
	}
	if err == nil && byFile && p != nil {
		err = d.warnOfLeft(ctx, p)
	}
	if err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	if !d.volumes {
		selected.Daemon.WarnOfLeftData(ctx, removed)
		return nil
	}
	if len(names) > 0 { // the volumes of their dependencies stay
		p = p.Only(selected.Has)
	}
	gone := d.sort(p, removed)
	gone.Partial = len(names) > 0
	return selected.Daemon.RemoveVolumes(ctx, p.Name, deploy.MountedVolumes(p.Name, p.Stack), gone)
}

// namesOnlyProject reports whether the command has no file, or has -p without -f. As in Docker Compose, it then means
// the whole project, because a file in this directory may be that of another one.
func namesOnlyProject(cmd *cobra.Command, source *compose.Source) bool {
	choosesFile := cmd.Flag("file").Changed || os.Getenv(consts.ComposeFilePath) != ""
	return !source.HasFile() || cmd.Flag("project-name").Changed && !choosesFile
}

// warnOfLeft names the services that stay, and how to remove them.
func (d *composeDown) warnOfLeft(ctx context.Context, p *compose.Project) error {
	left, err := deployment.StackServices(ctx, d.docker, p.Name)
	for _, s := range left {
		why := "it is not in the file: to remove it, use its own file or --remove-orphans"
		if p.Defines(deploy.Key(s.Spec)) {
			why = "it is in no active profile: to remove it, use --profile '*'"
		}
		output.PrintLine(d.docker.Err(), "WARNING: service %s is not removed, because %s", s.Spec.Name, why)
	}
	return err
}

// removeServices removes the selected services so that the next `up` finds their images. p is nil without a valid file.
func removeServices(ctx context.Context, selected lifecycle.Project, p *compose.Project) ([]swarm.Service, error) {
	services, err := selected.Services(ctx)
	if err != nil {
		return nil, err
	}
	for _, s := range services {
		selected.Daemon.KeepImage(ctx, s, p != nil && projectimage.AvoidsPulls(p, deploy.Key(s.Spec)))
	}
	return selected.Remove(ctx)
}

// removeRest removes the networks, secrets and configs of a stack that has no services left.
func (d *composeDown) removeRest(cmd *cobra.Command, stack string, hadServices bool) error {
	left, err := deployment.StackServices(cmd.Context(), d.docker, stack)
	if err != nil || len(left) > 0 {
		return err
	}
	spared, err := spareSharedNetworks(cmd.Context(), d.docker, stack)
	if err != nil {
		return err
	}
	if hadServices || spared { // `stack rm` would say that it has found nothing
		if has, err := deployment.DeployedProject(d.docker, stack).HasResources(cmd.Context()); !has {
			return err
		}
	}
	return cmdtree.RunOther(cmd, cmdtree.Find(cmd.Root(), "stack rm"), []string{stack}, "detach=false")
}

// sort returns the services whose volumes go with them, and those whose volumes stay. An orphan may be of another file, so it
// keeps its unnamed volumes. With --remove-orphans it protects none of the volumes that this file declares.
func (d *composeDown) sort(p *compose.Project, deployed []swarm.Service) (removed deploy.Removed) {
	for _, s := range deployed {
		switch key := deploy.Key(s.Spec); {
		case p.Selects(key):
			removed.WithVolumes = append(removed.WithVolumes, s)
		case p.Defines(key), !d.orphans:
			removed.Spared = append(removed.Spared, s)
		}
	}
	return removed
}
