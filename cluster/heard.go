// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"context"
	"time"
)

// Heard returns when a leader last answered a heartbeat of this node, or else when the node began to ask, and whether
// the next answer is overdue. The time is zero while the node does not ask.
func (n *Node) Heard() (at time.Time, overdue bool) {
	m := n.current.Load()
	if m.cloneOf != "" {
		return time.Time{}, true
	}
	if m.agent == nil {
		return time.Time{}, false
	}
	if !m.unheardSince.IsZero() && !m.agent.registered.Load() {
		return m.unheardSince, true
	}
	if a := m.agent.running.Load(); a != nil {
		return a.Heard()
	}
	return time.Time{}, false
}

// CaughtUp reports whether a leader answers this manager, and its store has all that the leader's had at the call.
func (n *Node) CaughtUp(ctx context.Context) bool {
	m := n.current.Load()
	return m.raft != nil && m.ready.current(ctx)
}
