// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"context"
	"time"

	"github.com/docker/go-events"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/loop"
	"satld/internal/storewatch"
	"satld/traffic"
)

// watchInterval is the shortest time between two changes that storeWatch reports, because the
// store may change continuously. A task may take 250 ms to get into traffic.
const watchInterval = 20 * time.Millisecond

// storeWatch reports changes of the services, tasks, nodes and resources in the store, and of this node's own
// backends.
type storeWatch struct {
	events  chan events.Event
	cancel  func()
	own     func() ([]traffic.Backend, <-chan struct{})
	changed loop.Signal
}

func newStoreWatch(s *store.MemoryStore, own func() ([]traffic.Backend, <-chan struct{})) *storeWatch {
	w := &storeWatch{own: own}
	w.events, w.cancel = storewatch.Watch(s.WatchQueue(),
		api.EventCreateTask{}, api.EventUpdateTask{}, api.EventDeleteTask{},
		api.EventCreateService{}, api.EventUpdateService{}, api.EventDeleteService{},
		api.EventCreateNode{}, api.EventUpdateNode{}, api.EventDeleteNode{},
		api.EventUpdateCluster{},                                                        // LabelNameVIP
		api.EventCreateResource{}, api.EventUpdateResource{}, api.EventDeleteResource{}) // the keys of nodes, and claims
	return w
}

// run watches until ctx is done.
func (w *storeWatch) run(ctx context.Context) error {
	for {
		_, ownChanged := w.own()
		select {
		case <-ctx.Done():
			return nil
		case <-w.events:
			storewatch.Drain(w.events)
		case <-ownChanged:
		}
		w.changed.Notify()
		if !loop.Sleep(ctx, watchInterval) {
			return nil
		}
	}
}
