// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"errors"
	"fmt"

	"github.com/docker/cli/cli"
	"github.com/docker/cli/cli/command"
	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"satld/cmd/satl/compose"
)

// replaceStackDeploy gives `stack deploy` satl's own deployment. Docker's leaves half a stack behind if the daemon
// refuses a part of it, writes services in random order, and refuses changed secrets and configs.
func replaceStackDeploy(root *cobra.Command, docker command.Cli) {
	c := find(root, "stack deploy")
	flags := addDeployFlags(c)
	c.RunE = func(cmd *cobra.Command, args []string) error {
		if err := flags.resolve().Check(); err != nil {
			return err
		}
		if args[0] == "" {
			return errors.New("the name of the stack is empty")
		}
		detach, chosen := isSet(cmd, "detach"), cmd.Flags().Changed("detach")
		if detach && chosen && flags.hasTimeout() {
			return errors.New("--wait-timeout cannot be combined with --detach")
		}
		if detach && chosen && flags.atomic {
			return errors.New("--atomic cannot be combined with --detach")
		}
		p, err := compose.StackOptions{Name: args[0], Files: stackFileNames(cmd)}.Load(cmd.Context(), docker.In())
		if err != nil {
			return err
		}
		d := deployment{docker: docker, flags: flags, wait: !detach || flags.waits(), quiet: isSet(cmd, "quiet"), prune: isSet(cmd, "prune")}
		if !d.wait && !chosen && !flags.dryRun {
			fmt.Fprintln(docker.Err(), "The services start in the background. To wait for them, use --wait-timeout or --detach=false.")
		}
		return d.deployProject(cmd.Context(), p)
	}
}

// replaceStackConfig makes `stack config` read files as `stack deploy` does.
func replaceStackConfig(root *cobra.Command, docker command.Cli) {
	find(root, "stack config").RunE = func(cmd *cobra.Command, _ []string) error {
		o := compose.StackOptions{Files: stackFileNames(cmd), SkipInterpolation: isSet(cmd, "skip-interpolation")}
		p, err := o.Load(cmd.Context(), docker.In())
		if err != nil {
			return err
		}
		return printStack(docker, p)
	}
}

func stackFileNames(cmd *cobra.Command) []string {
	return cmd.Flag("compose-file").Value.(pflag.SliceValue).GetSlice()
}

// namingStack gives a command the name of a stack as its argument.
func namingStack(root, cmd *cobra.Command) *cobra.Command {
	cmd.Use += " STACK"
	cmd.Args, cmd.ValidArgsFunction = cli.ExactArgs(1), find(root, "stack ps").ValidArgsFunction
	return cmd
}

// forProject is like namingStack, but takes the name from the Compose project.
func forProject(project inProject, cmd *cobra.Command) *cobra.Command {
	run := cmd.RunE
	cmd.Args = cli.NoArgs
	cmd.RunE = project(func(cmd *cobra.Command, source *compose.Source, _ []string) error {
		return run(cmd, []string{source.Name})
	})
	return cmd
}
