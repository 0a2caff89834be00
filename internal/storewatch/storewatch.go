// SPDX-License-Identifier: BSD-2-Clause

// Package storewatch watches SwarmKit's store.
package storewatch

import (
	events "github.com/docker/go-events"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state"
	"github.com/moby/swarmkit/v2/watch"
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
