// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/replica"
	"satld/internal/model/taskstate"
	"satld/internal/model/traits"
	"satld/internal/util/loop"
)

// The pauses between reports that a task waits for.
const (
	firstReportPause   = 100 * time.Millisecond
	longestReportPause = time.Second
)

// announceData holds back the first start of a task until the leader knows where it will write. Otherwise the leader
// could start a successor beside it, or on another node with empty data. A task whose data is known needs no leader.
func (v *containerVolumes) announceData(ctx context.Context, c *Container) error {
	t := c.assignment()
	if t == nil {
		return nil
	}
	if c.claimsUnwritten() {
		if err := v.claimFilled(ctx, c); err != nil {
			return err
		}
	}
	if !beginsData(t) && wasGiven(t, c.record()) {
		return nil
	}
	if err := v.provideSources(ctx, c); err != nil { // the report describes them
		return err
	}
	var logged sync.Once
	for range loop.Attempts(ctx, firstReportPause, longestReportPause) {
		err := v.leader.ReportVolumes(ctx)
		// The leader answers a claim with an update of the task. If another task's claim has won, it replaces this one.
		if err == nil && wasGiven(c.assignment(), c.record()) {
			return nil
		}
		if err != nil && ctx.Err() == nil {
			logged.Do(func() { v.log.with(c.record()).Warn("task waits until the leader knows its data", "err", err) })
		}
	}
	return ctx.Err()
}

// claimFilled claims the anonymous volumes of a task that has not started, with the files of its image.
func (v *containerVolumes) claimFilled(ctx context.Context, c *Container) error {
	if err := v.provide(ctx, c, ""); err != nil {
		return err
	}
	if err := v.notePristine(ctx, c); err != nil {
		return err
	}
	return v.claimAll(ctx, c)
}

// beginsData reports whether a task writes to data that would keep it on its node, and the leader has not tied it there.
func beginsData(t *api.Task) bool {
	isLocal := func(d traits.Data) bool {
		return d.Writable() && d.Kind != traits.Unnamed && d.Place != traits.Anywhere
	}
	return taskstate.Of(t).Volume.NodeID == "" && slices.ContainsFunc(traits.OfTask(t).Data, isLocal)
}

// wasGiven reports whether the leader has recorded on a task the unnamed volumes that its container keeps.
func wasGiven(t *api.Task, r Record) bool {
	given := replica.VolumesOf(t)
	return !slices.ContainsFunc(r.Mounts, func(m MountPoint) bool { return m.Kept() && given[m.Destination] != m.Name })
}
