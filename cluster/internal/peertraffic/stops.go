// SPDX-License-Identifier: BSD-2-Clause

package peertraffic

import (
	"context"
	"fmt"
	"slices"
	"time"

	"satld/cluster/peers"
	"satld/internal/model/condition"
	"satld/internal/util/loop"
)

// These bound the pause between two looks at the directory while a stop waits for it.
const firstLook, lastLook = time.Millisecond, 100 * time.Millisecond

// Confirm is Confirmer.Confirm, once this node can do without its tasks that are about to be withdrawn. A node
// that was cut off can get the order to stop one before it knows the successor, or has polled any node again.
func (t *Exchange) Confirm(ctx context.Context) error {
	for range loop.Attempts(ctx, firstLook, lastLook) {
		if !t.awaitsSuccessor() {
			return t.Confirmer.Confirm(ctx)
		}
	}
	return fmt.Errorf("this node reaches no successor of a task that it is to stop: %w", ctx.Err())
}

// awaitsSuccessor reports whether a serving task has announced its stop, while the directory does not
// know of that, or has the other tasks of its service only on nodes that do not answer.
func (t *Exchange) awaitsSuccessor() bool {
	own, _ := t.Table.LocalBackends()
	page, _ := t.Applied.Get()
	silence := slices.ContainsFunc(page.Nodes, func(p peers.Peer) bool { return t.Observer.Unreachable(p.ID) })
	t.held.mu.Lock()
	defer t.held.mu.Unlock()
	entries := t.held.items[peers.KindEntry]
	for _, b := range own {
		s := b.Standing()
		if s.Traffic != condition.Serves || s.Stop == condition.Live {
			continue
		}
		e := entries[peers.Key{Kind: peers.KindEntry, ID: b.TaskID}].Entry
		if e != nil && e.ShouldServe() {
			return true
		}
		if silence && t.outOfReach(entries, b.ServiceID) {
			return true
		}
	}
	return false
}

// outOfReach reports whether a service has tasks that should serve, and all their nodes are unreachable.
func (t *Exchange) outOfReach(entries peers.Items, serviceID string) (all bool) {
	for _, v := range entries {
		if e := v.Entry; e != nil && e.Backend.ServiceID == serviceID && e.ShouldServe() {
			if all = t.Observer.Unreachable(e.NodeID); !all {
				break
			}
		}
	}
	return all
}
