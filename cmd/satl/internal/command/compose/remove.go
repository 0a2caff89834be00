// SPDX-License-Identifier: BSD-2-Clause

package compose

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/docker/cli/cli/command"
	"github.com/docker/docker/api/types/swarm"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"satld/cmd/satl/compose"
	"satld/cmd/satl/internal/deploy"
	"satld/cmd/satl/internal/lifecycle"
	"satld/cmd/satl/internal/output"
	"satld/internal/model/crontab"
	"satld/internal/model/progress"
)

// composeRemove is one run of `satl compose rm`.
type composeRemove struct {
	docker               command.Cli
	force, stop, volumes bool
}

// newComposeRemove returns `satl compose rm`.
func newComposeRemove(docker command.Cli, project inProject, file *pflag.Flag) *cobra.Command {
	r := &composeRemove{docker: docker}
	cmd := &cobra.Command{Use: "rm [OPTIONS] [SERVICE...]", Short: "Remove the services that are stopped or have exited", RunE: project(r.run)}
	cmd.Flags().Var(file.Value, file.Name, file.Usage) // here -f is --force
	cmd.Flags().BoolVarP(&r.force, "force", "f", false, "Do not ask for confirmation")
	cmd.Flags().BoolVarP(&r.stop, "stop", "s", false, "Also remove the services that run")
	cmd.Flags().BoolVarP(&r.volumes, "volumes", "v", false, "Also delete their unnamed volumes")
	return cmd
}

func (r *composeRemove) run(cmd *cobra.Command, source *compose.Source, names []string) error {
	ctx := cmd.Context()
	selected, p, err := selectActive(ctx, r.docker, source, names, r.volumes)
	if err != nil {
		return fmt.Errorf("nothing was removed: %w", err)
	}
	keys, err := r.removable(ctx, selected)
	if err != nil {
		return err
	}
	if len(keys) == 0 {
		output.PrintLine(r.docker.Err(), "No service is stopped")
		return nil
	}
	if !r.force {
		question := output.Printable(fmt.Sprintf("Remove %s from project %s?", strings.Join(keys, ", "), source.Name))
		if yes, err := command.PromptForConfirmation(ctx, r.docker.In(), r.docker.Out(), question); !yes { //nolint:staticcheck // its replacement is internal
			return err
		}
	}
	removed, err := removeServices(ctx, selected.Only(keys), p)
	if err != nil || !r.volumes {
		return err
	}
	return selected.Daemon.RemoveVolumes(ctx, source.Name, nil, deploy.Removed{WithVolumes: removed, Partial: true})
}

// removable returns the names of the services to remove.
func (r *composeRemove) removable(ctx context.Context, selected lifecycle.Project) (keys []string, _ error) {
	replicas, err := selected.Replicas(ctx)
	stays := map[string]bool{}
	for _, t := range replicas {
		keys = append(keys, t.Key())
		if !r.stop && !staysExited(t) {
			stays[t.Key()] = true
		}
	}
	return slices.DeleteFunc(slices.Compact(keys), func(key string) bool { return stays[key] }), err
}

// staysExited reports whether a replica has exited, and neither a restart policy nor a schedule starts it again.
func staysExited(t lifecycle.Task) bool {
	switch s := t.Service; {
	case lifecycle.StateOf(t.Task) != lifecycle.Exited:
		return false
	case isStopped(s.Spec), lifecycle.IsHeld(t.Task):
		return true
	case s.Spec.Labels[crontab.Label] != "":
		return false
	case t.Status.State == swarm.TaskStateComplete:
		return s.JobStatus != nil || progress.RestartCondition(s) != swarm.RestartPolicyConditionAny
	default:
		_, cause := progress.Exhausted(progress.DecodeTasks(t.Task), 1, progress.RestartCondition(s) == swarm.RestartPolicyConditionNone)
		return cause != ""
	}
}
