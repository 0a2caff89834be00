// SPDX-License-Identifier: BSD-2-Clause

package peertraffic

import (
	"context"
	"slices"

	"satld/cluster/peers"
)

// Suspected implements liveness.Nodes.
func (t *Exchange) Suspected(nodeID string) bool { return t.Observer.Unreachable(nodeID) }

// Disowned implements liveness.Nodes.
func (t *Exchange) Disowned(taskID string) bool {
	v := t.Observer.Verdict(taskID)
	return v == peers.Ended || v == peers.Fails
}

// Ping implements liveness.Nodes.
func (t *Exchange) Ping(ctx context.Context, nodeID string) error {
	page, _ := t.Applied.Get()
	i := slices.IndexFunc(page.Nodes, func(p peers.Peer) bool { return p.ID == nodeID && !p.Down })
	if i < 0 || nodeID == t.Self {
		return nil
	}
	_, err := t.detector.Ping(ctx, page.Nodes[i])
	return err
}
