// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/docker/cli/cli"
	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/command/commands"
	cliflags "github.com/docker/cli/cli/flags"
	"github.com/spf13/cobra"

	"satld/cmd/satl/internal/cmdtree"
	"satld/cmd/satl/internal/command/compose"
	"satld/cmd/satl/internal/command/container"
	"satld/cmd/satl/internal/command/health"
	"satld/cmd/satl/internal/command/image"
	"satld/cmd/satl/internal/command/monitor"
	"satld/cmd/satl/internal/command/node"
	"satld/cmd/satl/internal/command/service"
	"satld/cmd/satl/internal/command/stack"
	"satld/cmd/satl/internal/command/swarm"
	"satld/cmd/satl/internal/command/system"
	"satld/cmd/satl/internal/command/volume"
	"satld/cmd/satl/internal/connection"
	"satld/cmd/satl/internal/rebrand"
	"satld/internal/util/release"
)

// removed are docker's commands that satl does not have.
var removed = []string{
	"bake", "builder build", "checkpoint", "manifest", "plugin", "search", "trust",
}

// replaced are docker's commands that satl has its own version of.
var replaced = []string{"info", "system info", "volume ls", "volume update", "context use"}

// about begins the help.
const about = `Run services that get traffic only while they are healthy

Every day, in the directory of a Compose file:
  satl compose up        Deploy the file, and wait until it is healthy
  satl status            Show what is broken, since when and why
  satl compose ps        List what runs, with its ports
  satl compose logs      Show the output of the services
  satl compose rollback  Return to the previous release
  satl incidents         Show what has happened, when and why
  satl dashboard         Watch it all in a browser`

// newRoot returns the command tree: docker's and satl's own commands. options are set
// when the global flags are parsed.
func newRoot(docker *command.DockerCli) (root *cobra.Command, options *cliflags.ClientOptions) {
	root = &cobra.Command{
		Use:              "satl [OPTIONS] COMMAND [ARG...]",
		Short:            "Run services that get traffic only while they are healthy",
		Long:             about,
		SilenceUsage:     true,
		SilenceErrors:    true,
		TraverseChildren: true,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 {
				return command.ShowHelp(docker.Err())(cmd, args)
			}
			return fmt.Errorf("satl: unknown command: satl %s\n\nRun 'satl --help' for more information", args[0])
		},
		Version:           fmt.Sprintf("%s, build %s", version, cmp.Or(commit, release.Commit())),
		CompletionOptions: cobra.CompletionOptions{HiddenDefaultCmd: true},
	}
	root.SetIn(docker.In())
	root.SetOut(docker.Out())
	root.SetErr(docker.Err())

	options, _ = cli.SetupRootCommand(root)
	root.SetVersionTemplate("satl version {{.Version}}\n")
	root.Annotations = nil // links to docker's documentation
	setGlobalFlags(root)
	commands.AddCommands(root, container.UnixDevices{DockerCli: docker})
	container.ExplainExec(root, docker)
	reconnect := connection.AddHostFlag(root, docker, options)
	root.PersistentPreRunE = func(cmd *cobra.Command, _ []string) error {
		if err := reconnect(); err != nil {
			return err
		}
		if err := connection.DialOverSSH(docker, userAgent()); err != nil {
			return err
		}
		return checkSupported(cmd, docker)
	}

	use := connection.NewContextUse(docker, cmdtree.Find(root, "context use").ValidArgsFunction)
	for _, path := range slices.Concat(removed, replaced) {
		cmdtree.Remove(root, path)
	}
	cmdtree.Find(root, "context").AddCommand(use)
	system.AddCommands(root, docker, version)
	health.AddCommands(root, docker)
	monitor.AddCommands(root, docker)
	service.AddCommands(root, docker)
	stack.AddCommands(root, docker)
	compose.AddCommands(root, docker, version)
	swarm.AddCommands(root, docker)
	node.AddCommands(root, docker)
	volume.AddCommands(root, docker)
	image.AddCommands(root, docker)
	container.ConfineCopy(root, docker)

	// These come last: they need the commands of the groups, or wrap what the groups have wrapped.
	groupServiceFlags(root, docker)
	wrapHelp(root)
	escapeOutput(root, docker)
	fitTables(root, docker)
	rebrand.Hints(root, docker)
	compose.AcceptShortNames(root, docker)
	compose.HintAtServices(root, docker)
	addHints(root, docker)
	cmdtree.Visit(root, func(c *cobra.Command) {
		c.DisableFlagsInUseLine = true
		delete(c.Annotations, "category-top") // docker's common commands, which are about containers
		rebrand.Help(c)
		hideUnsupported(c)
	})
	return root, options
}

// setGlobalFlags adapts docker's global flags.
func setGlobalFlags(root *cobra.Command) {
	root.Flags().BoolP("version", "v", false, "Print version information and quit")
	host := root.Flags().Lookup("host")
	host.Usage, host.DefValue = fmt.Sprintf("Daemon to connect to: a socket, ssh:// or tcp:// (overrides %s)", connection.EnvHost), connection.DefaultHost
	root.Flags().Lookup("context").Usage = fmt.Sprintf("Context to connect to (overrides %s and %s)", connection.EnvHost, connection.EnvContext)
}
