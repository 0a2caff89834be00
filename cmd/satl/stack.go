// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"errors"
	"fmt"

	"github.com/docker/cli/cli"
	"github.com/docker/cli/cli/command"
	"github.com/docker/cli/cli/command/stack/loader"
	"github.com/docker/cli/cli/command/stack/options"
	"github.com/spf13/cobra"

	"satld/cmd/satl/compose"
	"satld/cmd/satl/internal/deploy"
)

// replaceStackDeploy gives `stack deploy` satl's own deployment. Docker's leaves half a stack behind if the daemon
// refuses a part of it, writes services in random order, and refuses changed secrets and configs.
func replaceStackDeploy(root *cobra.Command, docker command.Cli) {
	c := find(root, "stack deploy")
	inner, flags := c.RunE, addDeployFlags(c)
	c.RunE = func(cmd *cobra.Command, args []string) error {
		files, _ := cmd.Flags().GetStringSlice("compose-file")
		if len(files) == 0 { // docker's own error
			return inner(cmd, args)
		}
		stack := deploy.Stack{Name: args[0], Resolve: deploy.Resolve(cmd.Flag("resolve-image").Value.String())}
		if err := stack.Resolve.Check(); err != nil {
			return err
		}
		detach, chosen := isSet(cmd, "detach"), cmd.Flags().Changed("detach")
		if detach && chosen && flags.hasTimeout() {
			return errors.New("--wait-timeout cannot be combined with --detach")
		}
		if detach && chosen && flags.atomic {
			return errors.New("--atomic cannot be combined with --detach")
		}
		var err error
		//nolint:staticcheck // deprecated, but the only way to read the files as docker does
		if stack.File, err = loader.LoadComposefile(docker, options.Deploy{Composefiles: files, Namespace: stack.Name}); err != nil {
			return err
		}
		if isSet(cmd, "prune") {
			stack.Remove = func(string) bool { return true }
		}
		d := deployment{docker: docker, flags: flags, stack: stack, wait: !detach || flags.waits(), quiet: isSet(cmd, "quiet")}
		if !d.wait && !chosen && !flags.dryRun {
			fmt.Fprintln(docker.Err(), "The services start in the background. To wait for them, use --wait-timeout or --detach=false.")
		}
		if goOn, err := d.ensureCluster(cmd.Context()); !goOn {
			return err
		}
		return d.run(cmd.Context())
	}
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
