// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/docker/cli/cli"
	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/command/commands"
	cliflags "github.com/docker/cli/cli/flags"
	"github.com/spf13/cobra"

	"satld/internal/util/release"
)

// removed are docker's commands that satl does not have.
var removed = []string{
	"bake", "builder build", "checkpoint", "manifest", "plugin", "search", "trust",
}

// replaced are docker's commands that satl has its own version of.
var replaced = []string{"info", "system info", "volume ls", "volume update", "context use"}

// newRoot returns the command tree: docker's and satl's own commands. options are set
// when the global flags are parsed.
func newRoot(docker *command.DockerCli) (root *cobra.Command, options *cliflags.ClientOptions) {
	root = &cobra.Command{
		Use:              "satl [OPTIONS] COMMAND [ARG...]",
		Short:            "Run services that get traffic only while they are healthy",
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
	commands.AddCommands(root, unixDevices{docker})
	reconnect := addHostFlag(root, docker, options)
	root.PersistentPreRunE = func(cmd *cobra.Command, _ []string) error {
		if err := reconnect(); err != nil {
			return err
		}
		if err := dialOverSSH(docker); err != nil {
			return err
		}
		return checkSupported(cmd, docker)
	}

	use := newContextUse(docker, find(root, "context use").ValidArgsFunction)
	for _, path := range slices.Concat(removed, replaced) {
		remove(root, path)
	}
	find(root, "context").AddCommand(use)
	root.AddCommand(newInfo(docker))
	find(root, "system").AddCommand(newInfo(docker))
	health := newHealth(docker)
	health.SetUsageTemplate(usageWithArgs.Replace(root.UsageTemplate()))
	root.AddCommand(health, newStatus(docker), newIncidents(docker), newNotify(docker), newDashboard(docker), newApps(docker), newReady(docker), newUnready(docker))
	find(root, "service").AddCommand(newVersions(docker), newPromote(docker), newServiceRun(docker))
	find(root, "stack").AddCommand(namingStack(root, newStackVersions(docker)), namingStack(root, newStackRollback(docker)))
	find(root, "swarm").AddCommand(newBackup(docker))
	find(root, "node").AddCommand(newDrain(docker))
	addSatLCommands(root, docker)
	addVolumeCommands(root, docker)
	addWaitTimeout(root, docker)
	addRollbackTarget(root, docker)
	leaveOrderUnset(root, docker)
	markOrderChosen(root, docker)
	pinServiceImages(root, docker)
	addLabelFlags(root, docker)
	groupServiceFlags(root, docker)
	addVolumeFlags(root)
	confineCopy(root, docker)
	extendBuild(root, docker)
	extendPush(root, docker)
	extendImport(root, docker)
	addHealthDetails(root, docker)
	escapeOutput(root, docker)
	replaceStackDeploy(root, docker)
	replaceStackConfig(root, docker)
	rebrandHints(root, docker)
	completeServices(root)
	visit(root, func(c *cobra.Command) {
		c.DisableFlagsInUseLine = true
		rebrandHelp(c)
		hideUnsupported(c)
	})
	return root, options
}

// usageWithArgs makes docker's usage template show the arguments of a command that
// also has subcommands.
var usageWithArgs = strings.NewReplacer(
	"{{- if not .HasSubCommands}}  {{.UseLine}}{{end}}", `{{- "  "}}{{.UseLine}}`,
	"{{- if .HasSubCommands}}  {{ .CommandPath}}", `{{- if .HasSubCommands}}{{"\n        "}}{{ .CommandPath}}`,
)

// setGlobalFlags adapts docker's global flags.
func setGlobalFlags(root *cobra.Command) {
	root.Flags().BoolP("version", "v", false, "Print version information and quit")
	host := root.Flags().Lookup("host")
	host.Usage, host.DefValue = fmt.Sprintf("Daemon to connect to: a socket, ssh:// or tcp:// (overrides %s)", envHost), defaultHost
	root.Flags().Lookup("context").Usage = fmt.Sprintf("Context to connect to (overrides %s and %s)", envHost, envContext)
}

// completeServices makes satl's own commands complete the names of services, as docker's do.
func completeServices(root *cobra.Command) {
	names := find(root, "service ps").ValidArgsFunction
	visit(root, func(c *cobra.Command) {
		if c.ValidArgsFunction == nil && (strings.HasSuffix(c.Use, " SERVICE") || c.Name() == "status" || c.Name() == "promote") {
			c.ValidArgsFunction = names
		}
	})
}

// remove removes a command from the tree.
func remove(root *cobra.Command, path string) {
	if c := find(root, path); c != nil {
		c.Parent().RemoveCommand(c)
	}
}

// find returns the command at a path such as "service create", or nil.
func find(root *cobra.Command, path string) *cobra.Command {
	c, rest, err := root.Find(strings.Fields(path))
	if err != nil || len(rest) > 0 || !c.HasParent() {
		return nil
	}
	return c
}

// visit calls do for a command and all its subcommands.
func visit(c *cobra.Command, do func(*cobra.Command)) {
	do(c)
	for _, sub := range c.Commands() {
		visit(sub, do)
	}
}

// runBefore makes a command call prepare first, and run only if that succeeds.
func runBefore(c *cobra.Command, prepare func(cmd *cobra.Command, args []string) error) {
	inner := c.RunE
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if err := prepare(cmd, args); err != nil {
			return err
		}
		return inner(cmd, args)
	}
}
