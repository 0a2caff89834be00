// SPDX-License-Identifier: BSD-2-Clause

package storewatch

import (
	"sync"

	events "github.com/docker/go-events"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/watch"

	"satld/internal/util/loop"
)

// Collector sums up events in a T, such as a set of IDs, while its owner is busy. A burst then wakes
// the owner once more, and not once for each event.
type Collector[T any] struct {
	// Changed receives when there may be something to take.
	Changed <-chan struct{}
	// Cancel ends the watch.
	Cancel func()

	mu  sync.Mutex
	sum T
}

// Collect passes each of the given events to note, with the sum that the next Take returns. A sum
// begins as the zero value.
func Collect[T any](queue *watch.Queue, note func(sum *T, event events.Event), specifiers ...api.Event) *Collector[T] {
	changes, stop := Watch(queue, specifiers...)
	nudge, done := make(chan struct{}, 1), make(chan struct{})
	c := &Collector[T]{Changed: nudge}
	ended := loop.Go(func() {
		for {
			select {
			case event := <-changes:
				c.mu.Lock()
				note(&c.sum, event)
				c.mu.Unlock()
				loop.Nudge(nudge)
			case <-done:
				return
			}
		}
	})
	c.Cancel = sync.OnceFunc(func() {
		close(done)
		<-ended
		stop()
	})
	return c
}

// Take returns the sum of the events since the last call.
func (c *Collector[T]) Take() (sum T) {
	c.mu.Lock()
	defer c.mu.Unlock()
	sum, c.sum = c.sum, sum
	return sum
}
