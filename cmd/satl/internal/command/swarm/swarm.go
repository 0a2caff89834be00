// SPDX-License-Identifier: BSD-2-Clause

// Package swarm implements `satl ca`, and what `satl swarm` adds to docker's commands.
package swarm

import (
	"fmt"
	"net/http"

	"github.com/docker/cli/cli"
	"github.com/docker/cli/cli/command"
	"github.com/docker/docker/api/types/swarm"
	"github.com/spf13/cobra"

	"satld/api/satl"
	"satld/cmd/satl/internal/apiclient"
	"satld/cmd/satl/internal/cmdtree"
)

// AddCommands adds `satl ca`, and the commands and flags of `satl swarm` that docker does not have.
func AddCommands(root *cobra.Command, docker *command.DockerCli) {
	root.AddCommand(newCA(root, docker))
	swarm := cmdtree.Find(root, "swarm")
	swarm.Aliases = append(swarm.Aliases, "cluster")
	swarm.AddCommand(newBackup(docker))

	addUnlockKey(cmdtree.Find(root, "swarm unlock"), docker)
	cmdtree.Find(root, "swarm update").Args = autolockValue
	addClusterDefaults(cmdtree.Find(root, "swarm update"), docker)
}

// autolockValue accepts SatL's `--autolock false` besides docker's `--autolock=false`, and no other argument.
func autolockValue(cmd *cobra.Command, args []string) error {
	if len(args) == 1 && cmd.Flags().Changed("autolock") {
		return cmd.Flags().Set("autolock", args[0])
	}
	return cli.NoArgs(cmd, args)
}

// newCA returns `satl ca`, which is docker's `swarm ca`.
func newCA(root *cobra.Command, docker command.Cli) *cobra.Command {
	inner := cmdtree.Find(root, "swarm ca")
	ca := &cobra.Command{Use: "ca [OPTIONS]", Short: inner.Short, Args: cli.NoArgs, RunE: inner.RunE, Annotations: inner.Annotations}
	ca.Flags().AddFlagSet(inner.Flags())
	rotate := &cobra.Command{Use: "rotate [OPTIONS]", Short: "Replace the root CA", Args: cli.NoArgs, Annotations: inner.Annotations}
	rotate.Flags().AddFlagSet(inner.Flags())
	rotate.RunE = func(cmd *cobra.Command, args []string) error {
		if err := cmd.Flags().Set("rotate", "true"); err != nil {
			return err
		}
		return inner.RunE(cmd, args)
	}
	ca.AddCommand(rotate, newRouteCA(docker))
	return ca
}

// newRouteCA returns `satl ca routes`.
func newRouteCA(docker command.Cli) *cobra.Command {
	return &cobra.Command{
		Use: "routes", Short: "Print the CA that signs the private host names of routes", Args: cli.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			var ca satl.RouteCA
			if err := apiclient.Call(cmd.Context(), docker, http.MethodGet, "/routing/ca", nil, &ca); err != nil {
				return err
			}
			_, err := fmt.Fprint(docker.Out(), ca.Certificate)
			return err
		},
	}
}

// addUnlockKey adds a flag for the key, which docker only reads from standard input.
func addUnlockKey(unlock *cobra.Command, docker command.Cli) {
	key := unlock.Flags().String("key", "", "Unlock key (default: ask for it)")
	ask := unlock.RunE
	unlock.RunE = func(cmd *cobra.Command, args []string) error {
		if *key == "" {
			return ask(cmd, args)
		}
		return docker.Client().SwarmUnlock(cmd.Context(), swarm.UnlockRequest{UnlockKey: *key})
	}
}
