// SPDX-License-Identifier: BSD-2-Clause

// Package system implements the commands about a daemon as a whole: `satl info`, `apps` and `import`.
package system

import (
	"github.com/docker/cli/cli/command"
	"github.com/spf13/cobra"

	"satld/cmd/satl/internal/cmdtree"
)

// AddCommands adds `satl info` and `satl apps`, and extends `satl import`. version is that of the client.
func AddCommands(root *cobra.Command, docker *command.DockerCli, version string) {
	root.AddCommand(newInfo(docker, version), newApps(docker))
	cmdtree.Find(root, "system").AddCommand(newInfo(docker, version))
	extendImport(root, docker)
}
