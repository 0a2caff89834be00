// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"fmt"

	"github.com/docker/cli/cli"
	"github.com/docker/cli/cli/command"
	"github.com/spf13/cobra"

	"satld/cmd/satl/compose"
)

// newComposeDown returns `satl compose down`.
func newComposeDown(docker command.Cli, project inProject) *cobra.Command {
	cmd := &cobra.Command{Use: "down [OPTIONS]", Short: "Remove the services and networks of the project", Args: cli.NoArgs}
	volumes := cmd.Flags().BoolP("volumes", "v", false, "Also delete the project's own volumes and their snapshots, on all nodes")
	cmd.Flags().Bool("remove-orphans", false, "Has no effect: services that the file no longer has are always removed")
	cmd.RunE = project(func(cmd *cobra.Command, source *compose.Source, _ []string) error {
		remove := func() error {
			return runOther(cmd, find(cmd.Root(), "stack rm"), []string{source.Name}, "detach=false")
		}
		if !*volumes {
			return remove()
		}
		p, err := source.Load(cmd.Context(), nil)
		if err != nil {
			return fmt.Errorf("nothing was removed: --volumes needs the project's file: %w", err)
		}
		if err := remove(); err != nil {
			return err
		}
		return newDeployDaemon(docker).RemoveVolumes(cmd.Context(), p.Name, p.Stack.Volumes)
	})
	return cmd
}
