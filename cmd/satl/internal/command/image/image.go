// SPDX-License-Identifier: BSD-2-Clause

// Package image extends docker's commands that build, push and list images.
package image

import (
	"github.com/docker/cli/cli/command"
	imagecmd "github.com/docker/cli/cli/command/image"
	"github.com/spf13/cobra"

	"satld/cmd/satl/internal/cmdtree"
)

// AddCommands adds the subcommands of `satl images`, and extends docker's `build` and `push`.
func AddCommands(root *cobra.Command, docker *command.DockerCli) {
	addImagesCommands(root, docker)
	extendBuild(root, docker)
	extendPush(root, docker)
}

// addImagesCommands gives `satl images` SatL's subcommands, which are those of `satl image`. Any other argument
// is still a repository to list.
func addImagesCommands(root *cobra.Command, docker command.Cli) {
	images := cmdtree.Find(root, "images")
	images.SetUsageTemplate(cmdtree.UsageWithArgs.Replace(root.UsageTemplate()))
	group := imagecmd.NewImageCommand(docker) //nolint:staticcheck // no replacement
	for _, name := range []string{"ls", "rm", "prune", "inspect"} {
		sub := cmdtree.Find(group, name)
		group.RemoveCommand(sub)
		sub.SetUsageTemplate(root.UsageTemplate())
		images.AddCommand(sub)
	}
}
