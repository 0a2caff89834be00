// SPDX-License-Identifier: BSD-2-Clause

package service

import (
	"github.com/docker/cli/cli/command"
	"github.com/spf13/cobra"

	"satld/cmd/satl/internal/taskrun"
)

// newServiceRun returns `satl service run`.
func newServiceRun(docker command.Cli) *cobra.Command {
	cmd, o := taskrun.NewCommand("Run a command once with a deployed service's image, settings and data")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return taskrun.Status(o.Run(cmd, docker, args[0], args[1:]))
	}
	return cmd
}
