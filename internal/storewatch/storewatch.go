// SPDX-License-Identifier: BSD-2-Clause

// Package storewatch watches SwarmKit's store.
package storewatch

import (
	"context"
	"sync"
	"time"

	events "github.com/docker/go-events"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"github.com/moby/swarmkit/v2/watch"

	"satld/internal/loop"
)

// Watch is state.Watch, but cancel may be called while the store is being closed. There,
// cancel waits for the queue, which waits until the caller has read its pending events.
func Watch(queue *watch.Queue, specifiers ...api.Event) (changes chan events.Event, cancel func()) {
	changes, stop := state.Watch(queue, specifiers...)
	return changes, func() {
		stopped := make(chan struct{})
		go func() {
			defer close(stopped)
			stop()
		}()
		for {
			select {
			case <-changes:
			case <-stopped:
				return
			}
		}
	}
}

// Changes is like Watch for callers that only need to know that something has changed. It consumes events
// while the caller is busy, so that a burst wakes it once more, and not once for each event.
func Changes(queue *watch.Queue, specifiers ...api.Event) (changed <-chan struct{}, cancel func()) {
	changes, stop := Watch(queue, specifiers...)
	nudge, done := make(chan struct{}, 1), make(chan struct{})
	var wg sync.WaitGroup
	wg.Go(func() {
		for {
			select {
			case <-changes:
				loop.Nudge(nudge)
			case <-done:
				return
			}
		}
	})
	return nudge, sync.OnceFunc(func() {
		close(done)
		wg.Wait()
		stop()
	})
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
