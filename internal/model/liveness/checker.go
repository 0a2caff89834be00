// SPDX-License-Identifier: BSD-2-Clause

package liveness

import (
	"context"
	"time"

	"satld/internal/util/loop"
)

const (
	// patience is how long Confirm holds up its caller, and the pause between two pings.
	patience = 500 * time.Millisecond
	// pingTimeout bounds one ping.
	pingTimeout = 3 * time.Second
	// lateCredit is how long an answer counts that came too late for Confirm. Without it, a
	// distant node would never be confirmed.
	lateCredit = 3 * time.Second
	// doubtLimit is how long a node counts as unreachable. One that is not Down by then sends heartbeats,
	// so it lives, and only a firewall keeps the leader from calling it.
	doubtLimit = 2 * time.Minute
)

// Nodes are the other nodes, as this one sees them.
type Nodes interface {
	// Suspected reports whether traffic avoids a node.
	Suspected(nodeID string) bool
	// Disowned reports whether a task does not serve, according to the last report of its node.
	Disowned(taskID string) bool
	// Unreported reports whether a task's node has yet to send a report with it.
	Unreported(taskID string) bool
	// Ping calls a node's daemon. It returns nil for a node that is Down or gone, of which there is nothing to find out.
	Ping(ctx context.Context, nodeID string) error
}

// Checker finds the nodes that are lost, long before missed heartbeats show that. It is for one goroutine.
// A nil Checker reaches every node.
type Checker struct {
	nodes Nodes
	calls map[string]*call // by node ID
}

// call pings a node until it answers.
type call struct {
	began, answered time.Time // answered is valid once done is closed
	done            <-chan struct{}
}

// NewChecker returns a checker of nodes.
func NewChecker(nodes Nodes) *Checker { return &Checker{nodes: nodes, calls: map[string]*call{}} }

// Unreachable reports, without waiting, whether a node is suspected or has yet to answer a ping.
func (c *Checker) Unreachable(ctx context.Context, nodeID string) bool {
	if c == nil {
		return false
	}
	if k := c.calls[nodeID]; k != nil && !loop.Closed(k.done) {
		return time.Since(k.began) < doubtLimit
	}
	if !c.nodes.Suspected(nodeID) {
		return false
	}
	c.call(ctx, nodeID) // starts doubtLimit
	return true
}

// Disowned is Nodes.Disowned. After a quick reboot, that report arrives long before the task's status.
func (c *Checker) Disowned(taskID string) bool { return c != nil && c.nodes.Disowned(taskID) }

// Confirm reports whether a node answers now. If not, it is Unreachable until it does.
func (c *Checker) Confirm(ctx context.Context, nodeID string) bool {
	if c == nil {
		return true
	}
	k := c.call(ctx, nodeID)
	if time.Since(k.began) >= doubtLimit {
		return true
	}
	if loop.Wait(ctx, k.done, patience); !loop.Closed(k.done) {
		return false
	}
	delete(c.calls, nodeID)
	return true
}

// Vouched waits briefly for the first report of a task, and reports whether its node has not disowned it. A leader
// that has just started has no reports, and the node may have rebooted meanwhile.
func (c *Checker) Vouched(ctx context.Context, taskID string) bool {
	for begun := time.Now(); c != nil && c.nodes.Unreported(taskID) && time.Since(begun) < patience; {
		if !loop.Sleep(ctx, patience/50) {
			return false
		}
	}
	return !c.Disowned(taskID)
}

// call returns the call to a node that is under way or was just answered, or else starts one.
func (c *Checker) call(ctx context.Context, nodeID string) *call {
	if k := c.calls[nodeID]; k != nil && (!loop.Closed(k.done) || time.Since(k.answered) < lateCredit) {
		return k
	}
	k := &call{began: time.Now()}
	k.done = loop.Go(func() {
		if loop.Until(ctx, patience, func() bool { return c.answers(ctx, nodeID) }) {
			k.answered = time.Now()
		}
	})
	c.calls[nodeID] = k
	return k
}

func (c *Checker) answers(ctx context.Context, nodeID string) bool {
	ctx, cancel := context.WithTimeout(ctx, pingTimeout)
	defer cancel()
	return c.nodes.Ping(ctx, nodeID) == nil
}
