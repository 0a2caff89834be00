// SPDX-License-Identifier: BSD-2-Clause

package priority

import (
	"context"
	"time"

	"satld/internal/util/loop"
)

// turnLength is how long a tool waits before it asks for a turn, and how long the turn lasts. Most tools end sooner.
const turnLength = time.Second

// turns lends satld's priority to one slow tool at a time. So busy tasks cannot stall the tools, and the
// tools take at most one CPU from the tasks. It is a semaphore.
type turns chan struct{}

// pace gives a tool turns until ctx is done. After half of the time to ctx's deadline the tool stays raised, because
// a tool that times out fails a start, and its work is repeated.
func (t turns) pace(ctx context.Context, raise, lower func()) {
	sharing := ctx
	if deadline, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		sharing, cancel = context.WithTimeout(ctx, time.Until(deadline)/2)
		defer cancel()
	}
	t.share(sharing, raise, lower)
	if ctx.Err() == nil {
		raise()
	}
}

// share gives a tool turns until ctx is done.
func (t turns) share(ctx context.Context, raise, lower func()) {
	for loop.Sleep(ctx, turnLength) {
		select {
		case <-ctx.Done():
			return
		case t <- struct{}{}:
		}
		raise()
		if loop.Sleep(ctx, turnLength) {
			lower()
		}
		<-t
	}
}
