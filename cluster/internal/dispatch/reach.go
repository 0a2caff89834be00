// SPDX-License-Identifier: BSD-2-Clause

package dispatch

import (
	"context"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/cluster/internal/clones"
	"satld/internal/model/nodeid"
)

const (
	// reachInterval is the time between the checks of an address that works, and reachTimeout the limit of one.
	reachInterval, reachTimeout = 15 * time.Second, 4 * time.Second
	// unreachableAfter is how many checks in a row must fail.
	unreachableAfter = 3
	// maxChecks bounds the checks under way. In a stall each one loses its connection, and the handshakes of all would prolong it.
	maxChecks = 32
)

// Nodes calls nodes at their addresses.
type Nodes interface {
	// Identify returns the daemon that acts as a node at an address.
	Identify(ctx context.Context, nodeID, addr string) (clones.Instance, error)
	// Reaches reports whether the cluster reaches a node at an address.
	Reaches(ctx context.Context, nodeID, addr string) bool
}

// reach has the results of the checks of a node's address.
type reach struct {
	due      time.Time
	failures int // in a row
}

// status returns the status of a node that sends heartbeats.
func (r reach) status() api.NodeStatus {
	if r.failures >= unreachableAfter {
		return api.NodeStatus{State: api.NodeStatus_READY, Message: nodeid.Unreachable}
	}
	return api.NodeStatus{State: api.NodeStatus_READY}
}

// checkReach checks a node's address in the background, if that is due. Only heartbeats cause checks, so
// a lost node is never called unreachable. The caller holds the lock.
func (t *term) checkReach(n *node) {
	begun, addr := time.Now(), n.instance.Addr
	if addr == "" || begun.Before(n.reach.due) || t.checking >= maxChecks {
		return
	}
	n.reach.due = begun.Add(reachTimeout)
	t.checking++
	t.checks.Go(func() {
		ctx, cancel := context.WithTimeout(t.ctx, reachTimeout)
		defer cancel()
		reached := t.Nodes.Reaches(ctx, n.id, addr)

		t.mu.Lock()
		defer t.mu.Unlock()
		t.checking--
		if n.session == nil || n.instance.Addr != addr || t.ctx.Err() != nil {
			return
		}
		before := n.reach.status()
		if reached {
			n.reach = reach{due: begun.Add(reachInterval)}
		} else {
			n.reach.failures++
		}
		if n.reach.status() != before {
			t.Log.Info("reachability of node changed", "node_id", n.id, "address", addr, "reachable", reached)
			t.writer.setNode(n.id, n.reach.status(), nil)
		}
	})
}
