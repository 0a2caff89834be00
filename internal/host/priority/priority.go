// SPDX-License-Identifier: BSD-2-Clause

// Package priority keeps satld responsive while tasks use all CPUs, and keeps its own work from starving them.
//
// On FreeBSD, satld competes with each process of each jail, so they get different nice values. A real-time priority would let
// a pull or a build starve the tasks. Linux needs nothing: the containers share one cgroup, which counts as one competitor.
package priority

import (
	"context"
	"os/exec"
)

// RunTool is cmd.Run with the priority that Tool gives.
func RunTool(ctx context.Context, cmd *exec.Cmd) error {
	if err := cmd.Start(); err != nil {
		return err
	}
	defer Tool(ctx, cmd.Process)()
	return cmd.Wait()
}
