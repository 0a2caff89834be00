// SPDX-License-Identifier: BSD-2-Clause

package peertraffic

import (
	"context"
	"slices"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/cluster/peers"
	"satld/internal/store/storepeek"
	"satld/internal/util/loop"
	"satld/swarmspec"
)

// Suspected implements liveness.Nodes.
func (t *Exchange) Suspected(nodeID string) bool { return t.Observer.Unreachable(nodeID) }

// Disowned implements liveness.Nodes.
func (t *Exchange) Disowned(taskID string) bool {
	v := t.Observer.Verdict(taskID)
	return v == peers.Ended || v == peers.Fails || v == "" && t.lacksOwn(taskID)
}

// Unreported implements liveness.Nodes. A node that was not watched counts as silent until its first report.
func (t *Exchange) Unreported(taskID string) bool {
	v := t.Observer.Verdict(taskID)
	return v == peers.Unknown || v == peers.Silent
}

// lacksOwn reports whether the store says that a task runs on this node, which does not have it. After a
// power cut, this node can lead before its own agent has reported that.
func (t *Exchange) lacksOwn(taskID string) bool {
	for _, id := range []string{swarmspec.ContainerID(taskID), swarmspec.TaskHash(taskID)} { // the latter from earlier releases
		if _, known := t.Table.Choice(id); known {
			return false
		}
	}
	var task *api.Task
	t.Store.View(func(tx store.ReadTx) { task = storepeek.Task(tx, taskID) })
	return task != nil && task.NodeID == t.Self && task.Status.State == api.TaskStateRunning
}

// Ping implements liveness.Nodes.
func (t *Exchange) Ping(ctx context.Context, nodeID string) error {
	page, changed := t.Applied.Get()
	for page.Nodes == nil && nodeID != t.Self { // this daemon has just started, and would take every node for gone
		if !loop.Wait(ctx, changed, -1) {
			return ctx.Err()
		}
		page, changed = t.Applied.Get()
	}
	i := slices.IndexFunc(page.Nodes, func(p peers.Peer) bool { return p.ID == nodeID && !p.Down })
	if i < 0 || nodeID == t.Self {
		return nil
	}
	_, err := t.detector.Ping(ctx, page.Nodes[i])
	return err
}
