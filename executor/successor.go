// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"time"

	"satld/traffic"
)

// successorWait is how long a task that is told to stop keeps serving while a node may not know
// its successor yet.
const successorWait = 15 * time.Second

// stopAnnouncer is a traffic system that spans several nodes.
type stopAnnouncer interface {
	AnnounceStop(ctx context.Context, containerID string) error
}

var _ stopAnnouncer = (*traffic.Table)(nil)

// awaitSuccessor delays the withdrawal of a serving task that the cluster stops. The order to stop
// can arrive before the news of the task's successor, here and on other nodes.
func (b *backends) awaitSuccessor(ctx context.Context, c *Container) {
	table, ok := b.traffic.(stopAnnouncer)
	rec := c.record()
	if !ok || !b.status(rec).serving {
		return
	}
	_, done := c.run()
	b.await(ctx, rec, done, successorWait, func(ctx context.Context) error { return table.AnnounceStop(ctx, c.id) })
}
