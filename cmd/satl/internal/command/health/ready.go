// SPDX-License-Identifier: BSD-2-Clause

package health

import (
	"fmt"
	"net/http"

	"github.com/containerd/errdefs"
	"github.com/docker/cli/cli"
	"github.com/docker/cli/cli/command"
	"github.com/spf13/cobra"

	"satld/cmd/satl/internal/apiclient"
	"satld/cmd/satl/internal/output"
)

const readyNames = `
TASK is a task's ID, the beginning of it, or a slot such as web.1. NODE is a node's
name, its ID, or the beginning of it.`

// newReady returns `satl ready`.
func newReady(docker command.Cli) *cobra.Command {
	return readyCommand(docker, &cobra.Command{
		Use:   "ready [OPTIONS] TASK|NODE [TASK|NODE...]",
		Short: "Return tasks, or all tasks of a node, to traffic",
		Long:  "Return tasks, or all tasks of a node, to traffic after 'satl unready'.\n" + readyNames,
	})
}

// newUnready returns `satl unready`.
func newUnready(docker command.Cli) *cobra.Command {
	return readyCommand(docker, &cobra.Command{
		Use:   "unready [OPTIONS] TASK|NODE [TASK|NODE...]",
		Short: "Withdraw tasks, or all tasks of a node, from traffic",
		Long: `Withdraw tasks, or all tasks of a node, from traffic until 'satl ready'.

The tasks keep running and can still be reached at their own addresses. If all tasks of
a service are withdrawn, its published ports refuse new connections, even if the service
has --fail-open. A task that replaces a withdrawn one gets traffic again, unless the
node is withdrawn.
` + readyNames,
	})
}

// readyCommand completes a command that calls the part of the API with the same name for
// each of its arguments.
func readyCommand(docker command.Cli, cmd *cobra.Command) *cobra.Command {
	cmd.Args = cli.RequiresMinArgs(1)
	node := cmd.Flags().Bool("node", false, "Treat all arguments as nodes")
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		return output.ForEachName(docker.Out(), args, func(name string) error {
			return setReady(cmd, docker, name, cmd.Name(), *node)
		})
	}
	return cmd
}

// setReady applies verb to the task with that name, or to the node if there is no
// such task.
func setReady(cmd *cobra.Command, docker command.Cli, name, verb string, node bool) error {
	if !node {
		err := apiclient.Call(cmd.Context(), docker, http.MethodPost, apiclient.ObjectPath("tasks", name, "/"+verb), nil, nil)
		if !errdefs.IsNotFound(err) {
			return err
		}
	}
	err := apiclient.Call(cmd.Context(), docker, http.MethodPost, apiclient.ObjectPath("nodes", name, "/"+verb), nil, nil)
	if errdefs.IsNotFound(err) && !node {
		return fmt.Errorf("no such task or node: %s", name)
	}
	return err
}
