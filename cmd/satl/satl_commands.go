// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"strings"

	"github.com/docker/cli/cli"
	"github.com/docker/cli/cli/command"
	imagecmd "github.com/docker/cli/cli/command/image"
	cliflags "github.com/docker/cli/cli/flags"
	"github.com/docker/docker/api/types/swarm"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
)

// addSatLCommands adds the commands and flags that SatL has and docker does not.
func addSatLCommands(root *cobra.Command, docker *command.DockerCli) {
	root.AddCommand(newCompose(docker), newCA(root))
	swarm := find(root, "swarm")
	swarm.Aliases = append(swarm.Aliases, "cluster")

	create := find(root, "service create")
	create.Flags().SetNormalizeFunc(func(_ *pflag.FlagSet, name string) pflag.NormalizedName {
		if name == "total-completions" { // of a replicated job
			name = "replicas"
		}
		return pflag.NormalizedName(name)
	})
	addImagesCommands(root, docker)
	addUnlockKey(find(root, "swarm unlock"), docker)
	find(root, "swarm update").Args = autolockValue
	awaitStackRemoval(find(root, "stack rm"), docker)
	addClusterDefaults(find(root, "swarm update"), docker)
}

// addImagesCommands gives `satl images` SatL's subcommands, which are those of `satl image`. Any other argument
// is still a repository to list.
func addImagesCommands(root *cobra.Command, docker command.Cli) {
	images := find(root, "images")
	images.SetUsageTemplate(usageWithArgs.Replace(root.UsageTemplate()))
	group := imagecmd.NewImageCommand(docker) //nolint:staticcheck // no replacement
	for _, name := range []string{"ls", "rm", "prune", "inspect"} {
		sub := find(group, name)
		group.RemoveCommand(sub)
		sub.SetUsageTemplate(root.UsageTemplate())
		images.AddCommand(sub)
	}
}

// autolockValue accepts SatL's `--autolock false` besides docker's `--autolock=false`, and no other argument.
func autolockValue(cmd *cobra.Command, args []string) error {
	if len(args) == 1 && cmd.Flags().Changed("autolock") {
		return cmd.Flags().Set("autolock", args[0])
	}
	return cli.NoArgs(cmd, args)
}

// newCA returns `satl ca`, which is docker's `swarm ca`.
func newCA(root *cobra.Command) *cobra.Command {
	inner := find(root, "swarm ca")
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
	ca.AddCommand(rotate)
	return ca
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

// addHostFlag accepts --host after the command too. It returns a function that connects to the daemon that
// was named there.
func addHostFlag(root *cobra.Command, docker *command.DockerCli, options *cliflags.ClientOptions) (reconnect func() error) {
	var after string
	root.PersistentFlags().StringVar(&after, "host", "", "Daemon socket to connect to")
	_ = root.PersistentFlags().MarkHidden("host") // the help of satl itself has it
	own := find(root, "service create").Flags().Lookup("host")
	own.Value = hostOrDaemon{own.Value, &after}
	return func() error {
		if after == "" {
			return nil
		}
		options.Hosts = []string{after}
		return connect(docker, *options, root.Flags())
	}
}

// hostOrDaemon is the value of --host in `service create`: a line of /etc/hosts as in docker, unless it is a URL or
// the path of a socket.
type hostOrDaemon struct {
	pflag.Value
	daemon *string
}

// Set implements pflag.Value.
func (h hostOrDaemon) Set(value string) error {
	if strings.Contains(value, "://") || strings.HasPrefix(value, "/") {
		*h.daemon = value
		return nil
	}
	return h.Value.Set(value)
}
