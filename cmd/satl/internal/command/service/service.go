// SPDX-License-Identifier: BSD-2-Clause

// Package service implements what `satl service` adds to docker's commands.
package service

import (
	"github.com/docker/cli/cli/command"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"satld/cmd/satl/internal/cmdtree"
	"satld/cmd/satl/internal/converge"
	"satld/cmd/satl/internal/labelflag"
)

// AddCommands adds satl's own commands to `satl service`, and extends docker's.
func AddCommands(root *cobra.Command, docker *command.DockerCli) {
	cmdtree.Find(root, "service").AddCommand(newVersions(docker), newPromote(docker), newServiceRun(docker))
	create := cmdtree.Find(root, "service create")
	create.Flags().SetNormalizeFunc(func(_ *pflag.FlagSet, name string) pflag.NormalizedName {
		if name == "total-completions" { // of a replicated job
			name = "replicas"
		}
		return pflag.NormalizedName(name)
	})

	showPortAddresses(cmdtree.Find(root, "service ls"), docker)
	showPortAddresses(cmdtree.Find(root, "stack services"), docker)
	showPresentFirst(root, docker)

	// The order matters: each of these wraps RunE, so the last one runs first.
	converge.AddWaitTimeout(root, docker)
	addRollbackTarget(root, docker)
	passChosen(root, docker)
	pinServiceImages(root, docker)
	labelflag.AddServiceFlags(root, docker)
}
