// SPDX-License-Identifier: BSD-2-Clause

// Package storewatch watches SwarmKit's store.
package storewatch

import (
	"context"
	"time"

	events "github.com/docker/go-events"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"github.com/moby/swarmkit/v2/watch"

	"satld/internal/util/loop"
)

// EventBegin precedes the events of a transaction, or of a restored snapshot. SwarmKit's state.EventCommit
// has no version in a batch, or on a follower.
type EventBegin struct {
	Index uint64 // in the raft log
}

// Watch is state.Watch, but cancel may be called while the store is being closed. There,
// cancel waits for the queue, which waits until the caller has read its pending events.
func Watch(queue *watch.Queue, specifiers ...api.Event) (changes chan events.Event, cancel func()) {
	changes, stop := state.Watch(queue, specifiers...)
	return changes, func() {
		stopped := loop.Go(stop)
		for {
			select {
			case <-changes:
			case <-stopped:
				return
			}
		}
	}
}

// Changes is like Collect for callers that only need to know that something has changed.
func Changes(queue *watch.Queue, specifiers ...api.Event) (changed <-chan struct{}, cancel func()) {
	c := Collect(queue, func(*struct{}, events.Event) {}, specifiers...)
	return c.Changed, c.Cancel
}

// FullPassWait returns the time from a pass over the whole store, which took so long, to the next. It is
// period, or up to a minute if the passes would take more than a hundredth of the time.
func FullPassWait(period, took time.Duration) time.Duration {
	return max(period, min(100*took, time.Minute))
}

// Repeat calls pass at once, after each of the given events in the store, and at least once per
// period, until ctx is done. Events that come together lead to one call.
func Repeat(ctx context.Context, s *store.MemoryStore, period time.Duration, pass func(), on ...api.Event) {
	changed, cancel := Changes(s.WatchQueue(), on...)
	defer cancel()
	tick := time.NewTicker(period)
	defer tick.Stop()
	for {
		pass()
		select {
		case <-ctx.Done():
			return
		case <-changed:
		case <-tick.C:
		}
	}
}
