// SPDX-License-Identifier: BSD-2-Clause

package dispatch

import (
	"context"
	"math/rand/v2"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"golang.org/x/time/rate"

	"satld/cluster/internal/clones"
	"satld/internal/store/storepeek"
)

const (
	// missedBeats is the number of periods without a heartbeat after which a node is down.
	missedBeats = 3
	// reconnectBeats is the number of periods that a node gets to find a leader that is new, or was away.
	reconnectBeats = 6
	// frozenAfter is how late a timer must be to show that this process did not run.
	frozenAfter = time.Second
	// beatJitter spreads the heartbeats of nodes that connected together.
	beatJitter = 500 * time.Millisecond
	// orphanAfter is how long a node is down before its tasks are given up.
	orphanAfter = 24 * time.Hour
	// Two machines with one identity must not replace each other's session without pause.
	sessionInterval, sessionBurst = 2 * time.Second, 4
)

// node is what the leader knows about a node's liveness.
type node struct {
	id       string
	session  *session // nil while it is down or has not called
	sessions *rate.Limiter
	timer    *time.Timer // marks it down, or orphans its tasks
	hungUp   bool        // it has closed its session since its last heartbeat, so its silence is its own
	lastBeat time.Time
	instance clones.Instance // the daemon that has its session, or had the last one
	reach    reach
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
	t.mu.Lock()
	defer t.mu.Unlock()
	t.heard = time.Now()
	for _, s := range stored {
		n := t.node(s.ID)
		if s.Status.State == api.NodeStatus_DOWN {
			t.awaitReturn(n)
			continue
		}
		t.writer.setNode(n.id, api.NodeStatus{State: api.NodeStatus_UNKNOWN, Message: `Node moved to "unknown" state due to leadership change in cluster`}, nil)
		t.awaitReconnect(n, `heartbeat failure for node in "unknown" state`)
	}
}

// awaitBeat gives a node time for its next heartbeat, and returns when it should send it. The caller holds the lock.
func (t *term) awaitBeat(n *node) time.Duration {
	period := t.heartbeatPeriod() - beatJitter + rand.N(2*beatJitter) //nolint:gosec // not a secret
	now := time.Now()
	n.hungUp, n.lastBeat = false, now
	if n.id != t.Self {
		if t.cutOff() {
			t.reconnected = now
		}
		t.heard = now
	}
	t.expire(n, missedBeats*period, "heartbeat failure", func() bool { return !n.hungUp && (t.cutOff() || t.reconnected.After(now)) })
	return period
}

// cutOff reports whether the heartbeats of all other nodes are overdue. The caller holds the lock.
func (t *term) cutOff() bool { return time.Since(t.heard) > t.heartbeatPeriod()*3/2 }

// awaitReconnect gives a node time to find this leader. The silence of the others does not extend it,
// because they may all be lost. The caller holds the lock.
func (t *term) awaitReconnect(n *node, why string) {
	t.expire(n, reconnectBeats*t.heartbeatPeriod(), why, func() bool { return false })
}

// expire marks a node down after d, unless the fault may be this leader's own: it was frozen, or
// wasCutOff reports true. The caller holds the lock.
func (t *term) expire(n *node, d time.Duration, why string, wasCutOff func() bool) {
	due := time.Now().Add(d)
	t.after(n, d, func() {
		if time.Since(due) > frozenAfter || wasCutOff() {
			t.awaitReconnect(n, why)
		} else {
			t.markDown(n, why)
		}
	})
}

// markDown ends a node's session. The caller holds the lock.
func (t *term) markDown(n *node, why string) {
	n.setSession(nil)
	n.reach = reach{}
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
	t.checkReach(t.nodes[caller.NodeID])
	return &api.HeartbeatResponse{Period: t.awaitBeat(t.nodes[caller.NodeID])}, nil
}
