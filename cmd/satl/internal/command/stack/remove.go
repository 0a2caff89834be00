// SPDX-License-Identifier: BSD-2-Clause

package stack

import (
	"context"
	"fmt"
	"time"

	"github.com/containerd/errdefs"
	"github.com/docker/cli/cli/command"
	"github.com/docker/docker/api/types/network"
	"github.com/docker/docker/client"
	"github.com/spf13/cobra"

	"satld/cmd/satl/internal/deployment"
	"satld/internal/model/dockerlabel"
	"satld/internal/util/loop"
)

// detachLimit is how long a node may take to detach an ended task from its networks.
const detachLimit = 20 * time.Second

// awaitStackRemoval makes `stack rm --detach=false` wait until all tasks have ended. Docker's own
// wait adds up the ended tasks of all its polls, so with earlier releases of satld it returns early or never.
func awaitStackRemoval(rm *cobra.Command, docker *command.DockerCli) {
	inner := rm.RunE
	rm.RunE = func(cmd *cobra.Command, stacks []string) error {
		detach := cmd.Flag("detach").Value
		waits := detach.String() == "false"
		if err := detach.Set("true"); err != nil {
			return err
		}
		if !waits {
			return inner(cmd, stacks)
		}
		if err := docker.Apply(command.WithAPIClient(bridgeWaiter{docker.Client(), docker})); err != nil {
			return err
		}
		if err := inner(cmd, stacks); err != nil {
			return err
		}
		for _, stack := range stacks {
			if err := awaitTasksEnded(cmd.Context(), docker, stack); err != nil {
				return fmt.Errorf("wait for the tasks of stack %s: %w", stack, err)
			}
		}
		return nil
	}
}

// bridgeWaiter removes a stack's bridge network after its tasks. Unlike an overlay network, it cannot go while they stop.
type bridgeWaiter struct {
	client.APIClient
	docker command.Cli
}

// NetworkRemove implements client.NetworkAPIClient.
func (c bridgeWaiter) NetworkRemove(ctx context.Context, id string) error {
	n, err := c.NetworkInspect(ctx, id, network.InspectOptions{})
	if err != nil {
		return err
	}
	if n.Driver != network.NetworkBridge {
		return c.APIClient.NetworkRemove(ctx, id)
	}
	if err := awaitTasksEnded(ctx, c.docker, n.Labels[dockerlabel.Stack]); err != nil {
		return err
	}
	for start := time.Now(); ; {
		err := c.APIClient.NetworkRemove(ctx, id)
		inUse := errdefs.IsPermissionDenied(err) || errdefs.IsConflict(err)
		if !inUse || time.Since(start) > detachLimit || !loop.Sleep(ctx, deployment.RemovalPoll) {
			return err
		}
	}
}

// awaitTasksEnded waits until the tasks of a stack have ended, except on nodes that are down.
func awaitTasksEnded(ctx context.Context, docker command.Cli, stack string) error {
	return deployment.DeployedProject(docker, stack).AwaitEnded(ctx, deployment.MayRun)
}
