// SPDX-License-Identifier: BSD-2-Clause

// Package stack implements what `satl stack` adds to docker's commands, or does differently.
package stack

import (
	"errors"
	"fmt"

	"github.com/docker/cli/cli"
	"github.com/docker/cli/cli/command"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"satld/cmd/satl/compose"
	"satld/cmd/satl/internal/cmdtree"
	"satld/cmd/satl/internal/deployment"
)

// AddCommands adds satl's own commands to `satl stack`, and replaces or extends docker's.
func AddCommands(root *cobra.Command, docker *command.DockerCli) {
	cmdtree.Find(root, "stack").AddCommand(namingStack(root, NewVersions(docker)), namingStack(root, NewRollback(docker)))
	awaitStackRemoval(cmdtree.Find(root, "stack rm"), docker)
	replaceStackDeploy(root, docker)
	replaceStackConfig(root, docker)
}

// replaceStackDeploy gives `stack deploy` satl's own deployment. Docker's leaves half a stack behind if the daemon
// refuses a part of it, writes services in random order, and refuses changed secrets and configs.
func replaceStackDeploy(root *cobra.Command, docker command.Cli) {
	c := cmdtree.Find(root, "stack deploy")
	flags := deployment.AddFlags(c)
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if err := flags.Resolve().Check(); err != nil {
			return err
		}
		if args[0] == "" {
			return errors.New("the name of the stack is empty")
		}
		detach, chosen := cmdtree.IsSet(cmd, "detach"), cmd.Flags().Changed("detach")
		if detach && chosen && flags.HasTimeout() {
			return errors.New("--wait-timeout cannot be combined with --detach")
		}
		if detach && chosen && flags.Atomic {
			return errors.New("--atomic cannot be combined with --detach")
		}
		o := compose.StackOptions{Name: args[0], Files: stackFileNames(cmd), Known: deployment.KnownKeys(cmd.Context(), docker, args[0])}
		p, err := o.Load(cmd.Context(), docker.In())
		if err != nil {
			return err
		}
		d := deployment.Deployment{Docker: docker, Flags: flags, Wait: !detach || flags.Waits(), Quiet: cmdtree.IsSet(cmd, "quiet"), Prune: cmdtree.IsSet(cmd, "prune")}
		if !d.Wait && !chosen && !flags.DryRun {
			fmt.Fprintln(docker.Err(), "The services start in the background. To wait for them, use --wait-timeout or --detach=false.")
		}
		return p.Locate(d.DeployProject(cmd.Context(), p))
	}
}

// replaceStackConfig makes `stack config` read files as `stack deploy` does.
func replaceStackConfig(root *cobra.Command, docker command.Cli) {
	cmdtree.Find(root, "stack config").RunE = func(cmd *cobra.Command, _ []string) error {
		o := compose.StackOptions{Files: stackFileNames(cmd), SkipInterpolation: cmdtree.IsSet(cmd, "skip-interpolation")}
		p, err := o.Load(cmd.Context(), docker.In())
		if err != nil {
			return err
		}
		return Print(docker, p)
	}
}

func stackFileNames(cmd *cobra.Command) []string {
	return cmd.Flag("compose-file").Value.(pflag.SliceValue).GetSlice()
}

// namingStack gives a command the name of a stack as its argument.
func namingStack(root, cmd *cobra.Command) *cobra.Command {
	cmd.Use += " STACK"
	cmd.Args, cmd.ValidArgsFunction = cli.ExactArgs(1), cmdtree.Find(root, "stack ps").ValidArgsFunction
	return cmd
}

// Print prints a project as a stack file.
func Print(docker command.Cli, p *compose.Project) error {
	text, err := p.YAML()
	if err != nil {
		return err
	}
	_, err = docker.Out().Write(text)
	return err
}
