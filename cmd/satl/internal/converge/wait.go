// SPDX-License-Identifier: BSD-2-Clause

// Package converge reads and prints the progress of the services that a command has changed, and why their tasks fail.
// It has no rules: package progress judges them, for the `service` commands as for deploys.
package converge

import (
	"context"
	"errors"
	"time"

	"github.com/docker/cli/cli/command"
	"github.com/docker/docker/api/types/swarm"
	"github.com/spf13/cobra"

	"satld/cmd/satl/internal/cmdtree"
	"satld/cmd/satl/internal/output"
	"satld/internal/host/display"
)

// waitCommands wait until a service has converged.
var waitCommands = []string{"service create", "service update", "service scale", "service rollback", "service promote"}

// AddWaitTimeout makes the commands that wait do so by the rules of deploys, and adds --wait-timeout to them.
func AddWaitTimeout(root *cobra.Command, docker *command.DockerCli) {
	for _, path := range waitCommands {
		c := cmdtree.Find(root, path)
		timeout := c.Flags().Duration("wait-timeout", 0, "Maximum time to wait for the service to converge (0s: no limit). The operation continues after that")
		inner := c.RunE
		c.RunE = func(cmd *cobra.Command, args []string) error {
			return wait(cmd, args, docker, *timeout, inner)
		}
	}
}

// wait runs one of docker's commands that change services, and waits in its place.
func wait(cmd *cobra.Command, args []string, docker *command.DockerCli, timeout time.Duration, inner func(*cobra.Command, []string) error) error {
	parent := cmd.Context()
	ctx := parent
	if timeout > 0 {
		var stop context.CancelFunc
		ctx, stop = context.WithTimeout(parent, timeout)
		defer stop()
	}
	cmd.SetContext(ctx)
	if stderr := display.Of(docker.Err()); stderr.Terminal {
		if err := docker.Apply(command.WithAPIClient(warningClient{docker.Client(), stderr})); err != nil {
			return err
		}
	}
	if cmdtree.IsSet(cmd, "detach") {
		return inner(cmd, args)
	}
	noting := &NotingClient{APIClient: docker.Client(), inspected: map[string]*swarm.Service{}}
	if err := errors.Join(cmd.Flags().Set("detach", "true"), docker.Apply(command.WithAPIClient(noting))); err != nil {
		return err
	}
	w := waiter{
		docker: docker, failures: NewFailures(docker), routing: NewRouting(docker), timeout: timeout, quiet: cmdtree.IsSet(cmd, "quiet"),
		restores: cmd.Name() == "rollback" || cmdtree.IsSet(cmd, "rollback"),
	}
	refused := inner(cmd, args) // scale may have changed other services all the same
	w.services = noting.services
	lost := w.await(ctx)
	switch {
	case parent.Err() != nil: // a wait that a signal has ended is no success
		if len(w.services) > 0 {
			output.PrintLine(docker.Err(), "The operation continues in the background. See: satl status %s", w.services[0].Name)
		}
		return context.Cause(parent)
	case lost != nil:
		return errors.Join(refused, lost)
	}
	deadline, _ := ctx.Deadline()
	return errors.Join(refused, w.conclude(parent, deadline))
}
