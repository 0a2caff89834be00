// SPDX-License-Identifier: BSD-2-Clause

// Package monitor implements the commands that report what is broken: `satl status`, `incidents`, `notify` and
// `dashboard`.
package monitor

import (
	"github.com/docker/cli/cli/command"
	"github.com/spf13/cobra"
)

// AddCommands adds `satl status`, `incidents`, `notify` and `dashboard`.
func AddCommands(root *cobra.Command, docker command.Cli) {
	root.AddCommand(newStatus(docker), newIncidents(docker), newNotify(docker), newDashboard(docker))
}
