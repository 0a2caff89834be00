// SPDX-License-Identifier: BSD-2-Clause

package compose

import (
	"slices"

	"github.com/docker/cli/cli/command"
	composetypes "github.com/docker/cli/cli/compose/types"
	"github.com/spf13/cobra"

	"satld/cmd/satl/compose"
	"satld/cmd/satl/internal/command/stack"
	"satld/cmd/satl/internal/output"
)

// newComposeConfig returns `satl compose config`.
func newComposeConfig(docker command.Cli, project inProject) *cobra.Command {
	cmd := &cobra.Command{Use: "config [OPTIONS] [SERVICE...]", Short: "Check the file and print it with all variables replaced"}
	quiet := cmd.Flags().BoolP("quiet", "q", false, "Only check the file")
	services := cmd.Flags().Bool("services", false, "Only print the names of the services")
	images := cmd.Flags().Bool("images", false, "Only print the names of the images")
	volumes := cmd.Flags().Bool("volumes", false, "Only print the names of the volumes that the services mount")
	profiles := cmd.Flags().Bool("profiles", false, "Only print the names of all profiles")
	cmd.MarkFlagsMutuallyExclusive("services", "images", "volumes", "profiles")
	cmd.RunE = project(func(cmd *cobra.Command, source *compose.Source, args []string) error {
		p, err := source.Load(cmd.Context(), args)
		if err != nil || *quiet {
			return err
		}
		var names []string
		switch {
		case *services:
			printDistinct(docker.Out(), p.InStartOrder(), func(s composetypes.ServiceConfig) string { return s.Name })
		case *images:
			printDistinct(docker.Out(), p.InStartOrder(), func(s composetypes.ServiceConfig) string { return s.Image })
		case *volumes:
			names = p.MountedVolumes()
		case *profiles:
			names = p.Model().AllServices().GetProfiles()
		default:
			return stack.Print(docker, p)
		}
		slices.Sort(names)
		for _, name := range slices.Compact(names) {
			output.PrintLine(docker.Out(), "%s", name)
		}
		return nil
	})
	return cmd
}
