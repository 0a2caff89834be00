// SPDX-License-Identifier: BSD-2-Clause

package dispatch

import (
	"context"
	"time"

	"github.com/moby/swarmkit/v2/manager/state/store"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"satld/cluster/internal/clones"
	"satld/internal/store/storepeek"
	"satld/swarmspec"
)

var errContested = status.Error(codes.Unavailable, "another daemon has just acted as this node: try again")

// claim is a daemon's wish to have the session of a node.
type claim struct {
	by        clones.Instance
	holder    clones.Instance // of the session, when the claim was checked
	confirmed bool            // the claimant itself answers at the node's last address
}

// checkClaim refuses a daemon if another one answers at the node's last address.
func (t *term) checkClaim(ctx context.Context, nodeID string, by clones.Instance) (claim, error) {
	c := claim{by: by}
	t.mu.Lock()
	if n := t.nodes[nodeID]; n != nil {
		c.holder = n.instance
	}
	t.mu.Unlock()
	last := c.holder.Addr
	if last == "" {
		t.Store.View(func(tx store.ReadTx) { last = swarmspec.EngineLabel(storepeek.Node(tx, nodeID), swarmspec.AddrLabel) })
	}
	if by == c.holder || last == "" {
		return c, nil
	}
	found, err := t.Nodes.Identify(ctx, nodeID, last)
	if err == nil && found != by {
		t.Log.Warn("clone of a node refused", "node_id", nodeID, "address", by.Addr, "original", last)
		return c, clones.Refusal(last)
	}
	c.confirmed = err == nil
	return c, ctx.Err()
}

// contested reports whether another daemon may still have the node's session. The caller holds the lock.
func (t *term) contested(n *node, c claim) bool {
	if c.by.Run == n.instance.Run {
		return false
	}
	if n.instance != c.holder {
		return true // it came during the check
	}
	// The holder may be slow to answer, or behind a firewall.
	beats := n.session != nil && !n.hungUp && time.Since(n.lastBeat) < 2*t.heartbeatPeriod()
	return beats && !c.confirmed
}
