// SPDX-License-Identifier: BSD-2-Clause

// Package converge waits for changed services to converge, and reports why their tasks fail.
package converge

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/docker/cli/cli/command"
	"github.com/docker/docker/api/types/swarm"
	"github.com/spf13/cobra"

	"satld/cmd/satl/internal/cmdtree"
)

// waitCommands wait until a service has converged.
var waitCommands = []string{"service create", "service update", "service scale", "service rollback", "service promote"}

// AddWaitTimeout adds --wait-timeout to the commands that wait. It also makes them exit
// with 1 after a timeout, if the update was rolled back, and if a slot has used up its
// restart budget.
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

// wait runs one of docker's commands that change services, and waits in its place. It ends the wait after
// the timeout, and when a service can no longer converge, for which docker's progress bar would wait forever.
func wait(cmd *cobra.Command, args []string, docker *command.DockerCli, timeout time.Duration, inner func(*cobra.Command, []string) error) error {
	parent := cmd.Context()
	ctx := parent
	if timeout > 0 {
		var stop context.CancelFunc
		ctx, stop = context.WithTimeout(parent, timeout)
		defer stop()
	}
	cmd.SetContext(ctx)
	if cmdtree.IsSet(cmd, "detach") {
		return inner(cmd, args)
	}
	w := newWaiter(docker, cmdtree.IsSet(cmd, "quiet"))
	if err := errors.Join(cmd.Flags().Set("detach", "true"), docker.Apply(command.WithAPIClient(w.client))); err != nil {
		return err
	}
	refused := inner(cmd, args) // scale may have changed other services all the same
	err := w.awaitAll(ctx, func(s Changed) error {
		if cmdtree.IsSet(cmd, "rollback") || cmd.Name() == "rollback" || cmd.Name() == "create" {
			return nil
		}
		return checkRollback(parent, docker, s)
	})
	if errors.Is(err, context.DeadlineExceeded) {
		err = fmt.Errorf("service not converged within %s; the operation continues in the background, see: satl status %s", timeout, strings.Join(w.names(), " "))
	}
	return cmp.Or(context.Cause(parent), errors.Join(refused, w.explain(err))) // a wait that a signal has ended is no success
}

// checkRollback returns an error if an update ended in a rollback.
func checkRollback(ctx context.Context, docker command.Cli, s Changed) error {
	service, _, err := docker.Client().ServiceInspectWithRaw(ctx, s.ID, swarm.ServiceInspectOptions{})
	if err != nil {
		return err
	}
	if u := service.UpdateStatus; u != nil && (u.State == swarm.UpdateStateRollbackCompleted || u.State == swarm.UpdateStateRollbackStarted) {
		return fmt.Errorf("service %s was rolled back: %s", s.Name, u.Message)
	}
	return nil
}
