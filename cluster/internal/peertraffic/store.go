// SPDX-License-Identifier: BSD-2-Clause

package peertraffic

import (
	"context"
	"fmt"
	"maps"
	"time"

	events "github.com/docker/go-events"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/cluster/peers"
	"satld/internal/store/storewatch"
)

// rereadInterval is how often the whole store is read, to make up for a missed event.
const rereadInterval = time.Minute

// followStore passes on the items in a store, and then each change, until ctx is done.
//
// Each change leads to the end of a transaction, and is made from the objects in the events: the store
// itself may be ahead by then. So the view that stops an old task has its successor in traffic. The
// restore of a snapshot is a transaction like any other.
//
// onChange also gets the index in the raft log that the store had reached. If only that is new, the change is empty.
func followStore(ctx context.Context, s *store.MemoryStore, storeIndex func() uint64, onChange func(peers.Items, uint64)) error {
	have := make(peers.Items)
	for ctx.Err() == nil {
		var tx store.ReadTx
		var changes chan events.Event
		var cancel func()
		var index uint64
		// The lock of an update lets the events begin exactly after tx. That is a snapshot, so it can
		// be read without holding up writers.
		err := s.Update(func(store.Tx) error {
			changes, cancel = storewatch.Watch(s.WatchQueue())
			s.View(func(snapshot store.ReadTx) { tx = snapshot })
			index = storeIndex()
			return nil
		})
		if err != nil {
			return fmt.Errorf("watch the store: %w", err)
		}
		v := readClusterView(tx)
		v.take()
		change := maps.Clone(v.items).Replacing(have)
		have.Apply(change)
		onChange(change, index)
		v.follow(ctx, s, changes, index, onChange)
		cancel()
		have = v.items
	}
	return nil
}

// follow applies events until the store has to be read again, or ctx is done.
func (v *clusterView) follow(ctx context.Context, s *store.MemoryStore, changes <-chan events.Event, index uint64, onChange func(peers.Items, uint64)) {
	reread := time.NewTimer(rereadInterval)
	defer reread.Stop()
	due := reread.C // nil within a transaction
	// The view has nothing of the tasks that others need only from now on.
	for !v.required.changed || due == nil {
		select {
		case <-ctx.Done():
			return
		case <-due:
			return
		case event := <-changes:
			switch e := event.(type) {
			case storewatch.EventBegin:
				index = e.Index
			case state.EventCommit:
				if due = reread.C; v.keysChanged {
					s.View(v.readKeys)
				}
				onChange(v.take(), index)
			default:
				v.apply(event)
				due = nil
			}
		}
	}
}

func (v *clusterView) apply(event events.Event) {
	switch e := event.(type) {
	case api.EventCreateTask:
		v.setTask(e.Task.ID, e.Task)
	case api.EventUpdateTask:
		v.setTask(e.Task.ID, e.Task)
	case api.EventDeleteTask:
		v.setTask(e.Task.ID, nil)
	case api.EventCreateNode:
		v.setNode(e.Node.ID, e.Node)
	case api.EventUpdateNode:
		v.setNode(e.Node.ID, e.Node)
	case api.EventDeleteNode:
		v.setNode(e.Node.ID, nil)
	case api.EventCreateService:
		v.setService(e.Service.ID, e.Service)
	case api.EventUpdateService:
		v.setService(e.Service.ID, e.Service)
	case api.EventDeleteService:
		v.setService(e.Service.ID, nil)
	case api.EventCreateNetwork:
		v.setNetwork(e.Network.ID, e.Network)
	case api.EventUpdateNetwork:
		v.setNetwork(e.Network.ID, e.Network)
	case api.EventDeleteNetwork:
		v.setNetwork(e.Network.ID, nil)
	case api.EventCreateCluster:
		v.setCluster(e.Cluster)
	case api.EventUpdateCluster:
		v.setCluster(e.Cluster)
	case api.EventCreateResource:
		v.setResource(e.Resource, true)
	case api.EventUpdateResource:
		v.setResource(e.Resource, true)
	case api.EventDeleteResource:
		v.setResource(e.Resource, false)
	}
}
