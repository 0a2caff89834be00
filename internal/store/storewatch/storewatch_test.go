// SPDX-License-Identifier: BSD-2-Clause

package storewatch

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	events "github.com/docker/go-events"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"github.com/moby/swarmkit/v2/watch"
)

// gate matches every event, but keeps the queue busy until it is closed.
type gate chan struct{}

func (g gate) Matches(events.Event) bool {
	<-g
	return true
}

// A watcher with an unread event ends while the queue is closed. synctest reports a deadlock.
func TestCancelWhileQueueCloses(t *testing.T) {
	for range 50 { // the queue chooses at random between the two requests
		synctest.Test(t, func(t *testing.T) {
			queue, busy := watch.NewQueue(), make(gate)
			_, cancel := Watch(queue, busy)
			queue.Publish("change")
			var both sync.WaitGroup
			both.Go(cancel)
			synctest.Wait()
			both.Go(func() {
				if err := queue.Close(); err != nil {
					t.Error(err)
				}
			})
			synctest.Wait()
			close(busy)
			both.Wait()
		})
	}
}

func TestBurstDuringAPassLeadsToOneMore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := store.NewMemoryStore(nil)
		defer s.Close()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		passes := 0
		Repeat(ctx, s, time.Hour, func() {
			if passes++; passes == 1 {
				for range 1000 {
					s.WatchQueue().Publish(api.EventCreateTask{Task: &api.Task{}})
				}
			}
			time.Sleep(time.Second)
		}, api.EventCreateTask{})
		if passes != 2 {
			t.Errorf("%d passes, want 2", passes)
		}
	})
}
