// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"context"
	"sync"
	"time"

	"github.com/docker/go-events"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/storewatch"
	"satld/traffic"
)

// watchInterval is the shortest time between two changes that storeWatch reports, because the
// store may change continuously. A task may take 250 ms to get into traffic.
const watchInterval = 20 * time.Millisecond

// storeWatch reports changes of the services, tasks, nodes and resources in the store, and of this node's own
// backends.
type storeWatch struct {
	events chan events.Event
	cancel func()
	own    func() ([]traffic.Backend, <-chan struct{})

	mu   sync.Mutex
	next chan struct{}
}

func newStoreWatch(s *store.MemoryStore, own func() ([]traffic.Backend, <-chan struct{})) *storeWatch {
	w := &storeWatch{own: own, next: make(chan struct{})}
	w.events, w.cancel = storewatch.Watch(s.WatchQueue(),
		api.EventCreateTask{}, api.EventUpdateTask{}, api.EventDeleteTask{},
		api.EventCreateService{}, api.EventUpdateService{}, api.EventDeleteService{},
		api.EventCreateNode{}, api.EventUpdateNode{}, api.EventDeleteNode{},
		api.EventUpdateCluster{},                                                        // LabelNameVIP
		api.EventCreateResource{}, api.EventUpdateResource{}, api.EventDeleteResource{}) // the keys of nodes, and claims
	return w
}

func (w *storeWatch) close() { w.cancel() }

// changed returns a channel that is closed after the next change.
func (w *storeWatch) changed() <-chan struct{} {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.next
}

// run watches until ctx is done.
func (w *storeWatch) run(ctx context.Context) error {
	for {
		_, ownChanged := w.own()
		select {
		case <-ctx.Done():
			return nil
		case <-w.events:
			drain(w.events)
		case <-ownChanged:
		}
		w.mu.Lock()
		close(w.next)
		w.next = make(chan struct{})
		w.mu.Unlock()
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(watchInterval):
		}
	}
}
