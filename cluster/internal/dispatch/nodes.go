// SPDX-License-Identifier: BSD-2-Clause

package dispatch

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"golang.org/x/time/rate"

	"satld/internal/storepeek"
)

const (
	// missedBeats is the number of periods without a heartbeat after which a node is down.
	missedBeats = 3
	// beatJitter spreads the heartbeats of nodes that connected together.
	beatJitter = 500 * time.Millisecond
	// orphanAfter is how long a node is down before its tasks are given up.
	orphanAfter = 24 * time.Hour
	// Two machines with one identity would replace each other's session without pause.
	sessionInterval, sessionBurst = 2 * time.Second, 4
)

// node is what the leader knows about a node's liveness.
type node struct {
	id       string
	session  *session // nil while it is down or has not called
	sessions *rate.Limiter
	timer    *time.Timer // marks it down, or orphans its tasks
}

// node returns the node with an ID, and adds it if necessary. The caller holds the lock.
func (t *term) node(id string) *node {
	if t.nodes[id] == nil {
		t.nodes[id] = &node{id: id, sessions: rate.NewLimiter(rate.Every(sessionInterval), sessionBurst)}
	}
	return t.nodes[id]
}

// after replaces the node's timer. The caller holds the lock, and so will f.
func (t *term) after(n *node, d time.Duration, f func()) {
	if n.timer != nil {
		n.timer.Stop()
	}
	var timer *time.Timer
	timer = time.AfterFunc(d, func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		if t.nodes[n.id] == n && n.timer == timer {
			f()
		}
	})
	n.timer = timer
}

// expectNodes marks the nodes that are not down as unknown, and starts the timers of all.
func (t *term) expectNodes() {
	var stored []*api.Node
	t.Store.View(func(tx store.ReadTx) { stored = storepeek.Nodes(tx) })
	limit := 2 * missedBeats * t.heartbeatPeriod()
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, s := range stored {
		n := t.node(s.ID)
		if s.Status.State == api.NodeStatus_DOWN {
			t.awaitReturn(n)
			continue
		}
		t.writer.setNode(n.id, api.NodeStatus{State: api.NodeStatus_UNKNOWN, Message: `Node moved to "unknown" state due to leadership change in cluster`}, nil)
		t.after(n, limit, func() { t.markDown(n, `heartbeat failure for node in "unknown" state`) })
	}
}

// awaitBeat gives a node time for its next heartbeat, and returns when it should send it. The caller holds the lock.
func (t *term) awaitBeat(n *node) time.Duration {
	period := t.heartbeatPeriod() - beatJitter + rand.N(2*beatJitter) //nolint:gosec // not a secret
	t.after(n, missedBeats*period, func() { t.markDown(n, "heartbeat failure") })
	return period
}

// markDown ends a node's session. The caller holds the lock.
func (t *term) markDown(n *node, why string) {
	n.setSession(nil)
	t.writer.setNode(n.id, api.NodeStatus{State: api.NodeStatus_DOWN, Message: why}, nil)
	t.awaitReturn(n)
}

// awaitReturn orphans a node's tasks unless it returns in time. The caller holds the lock.
func (t *term) awaitReturn(n *node) {
	t.after(n, orphanAfter, func() {
		delete(t.nodes, n.id)
		var reports []report
		t.Store.View(func(tx store.ReadTx) {
			for _, task := range storepeek.TasksOn(tx, n.id) {
				if task.Status.State >= api.TaskStateAssigned && !ended(task) {
					task.Status.State = api.TaskStateOrphaned
					reports = append(reports, report{taskID: task.ID, status: &task.Status})
				}
			}
		})
		t.writer.setTasks(reports)
	})
}

// dropNodes stops all timers.
func (t *term) dropNodes() {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, n := range t.nodes {
		n.timer.Stop()
	}
	clear(t.nodes)
}

// Heartbeat tells the leader that the caller is alive. The answer says when to call again.
func (d *Dispatcher) Heartbeat(ctx context.Context, r *api.HeartbeatRequest) (*api.HeartbeatResponse, error) {
	t, caller, err := d.enter(ctx)
	if err != nil {
		return nil, err
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	if _, err := t.find(caller.NodeID, r.SessionID); err != nil {
		return nil, err
	}
	return &api.HeartbeatResponse{Period: t.awaitBeat(t.nodes[caller.NodeID])}, nil
}
