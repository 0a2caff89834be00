// SPDX-License-Identifier: BSD-2-Clause

// Package priority keeps satld responsive while tasks use all CPUs, and keeps its own work from starving them.
//
// On FreeBSD, satld competes with each process of each jail, so they get different nice values. A real-time priority would let
// a pull or a build starve the tasks. Linux needs nothing: the containers share one cgroup, which counts as one competitor.
package priority

import (
	"context"
	"os/exec"
	"time"
)

// RunTool is cmd.Run with the priority that Tool gives.
func RunTool(ctx context.Context, cmd *exec.Cmd) error {
	if err := cmd.Start(); err != nil {
		return err
	}
	defer Tool(ctx, cmd.Process)()
	return cmd.Wait()
}

// burst is how long bulk work keeps a CPU from the tasks.
const burst = 20 * time.Millisecond

// Bulk paces long work of satld itself, such as unpacking an image, so that it does not outrank the tasks. Its zero value is ready for use.
type Bulk struct{ next time.Time }

// Pause lets waiting processes run if the work has had its burst. Call it between small steps.
func (b *Bulk) Pause() { b.pause(yield) }

func (b *Bulk) pause(yield func()) {
	begun := time.Now()
	if begun.Before(b.next) {
		return
	}
	yield()
	// The work keeps half of the time, or many busy tasks would stall the update that relieves them.
	b.next = time.Now().Add(max(burst, time.Since(begun)))
}
