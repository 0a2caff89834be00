// SPDX-License-Identifier: BSD-2-Clause

package dispatch

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"github.com/moby/swarmkit/v2/protobuf/ptypes"

	"satld/internal/model/condition"
	"satld/internal/store/storepeek"
	"satld/internal/util/loop"
	"satld/orchestrator"
)

const (
	// passingDelay is how long the status of a task on its way to RUNNING is held back. Most are
	// replaced by then, and cost no write.
	passingDelay = 100 * time.Millisecond
	// These bound the pause after a failed write.
	firstRetry, lastRetry = 100 * time.Millisecond, 2 * time.Second
)

// report is a status of a task.
type report struct {
	taskID  string
	status  *api.TaskStatus
	passing bool // the task is on its way to RUNNING
}

// pendingTask is a status that is yet to be stored.
type pendingTask struct {
	status *api.TaskStatus
	due    time.Time
}

// pendingNode is a status that is yet to be stored.
type pendingNode struct {
	status      api.NodeStatus       // without an address, the stored one stays
	description *api.NodeDescription // nil: unchanged
	due         time.Time            // zero unless the store has refused it
}

// writer stores the latest status of tasks and nodes. What is pending at the end of a term is not lost:
// the sessions end too, and agents repeat the statuses in their next ones.
type writer struct {
	store *store.MemoryStore
	log   *slog.Logger
	wake  chan struct{}

	mu        sync.Mutex
	tasks     map[string]pendingTask
	nodes     map[string]pendingNode
	attempted chan struct{} // closed after the next attempt to write
}

func newWriter(s *store.MemoryStore, log *slog.Logger) *writer {
	return &writer{
		store: s, log: log, wake: make(chan struct{}, 1),
		tasks: map[string]pendingTask{}, nodes: map[string]pendingNode{}, attempted: make(chan struct{}),
	}
}

func (w *writer) setTasks(reports []report) {
	now := time.Now()
	w.mu.Lock()
	defer w.mu.Unlock()
	for _, r := range reports {
		p, pending := w.tasks[r.taskID]
		if pending && p.status.State > r.status.State {
			continue
		}
		// A status never puts off the one that it replaces.
		if !r.passing || !pending {
			loop.Nudge(w.wake)
		}
		if p.status = r.status; !r.passing {
			p.due = now
		} else if !pending {
			p.due = now.Add(passingDelay)
		}
		w.tasks[r.taskID] = p
	}
}

// setNode returns a channel that is closed after the first attempt to store the status.
func (w *writer) setNode(id string, s api.NodeStatus, d *api.NodeDescription) <-chan struct{} {
	w.mu.Lock()
	defer w.mu.Unlock()
	s.Addr = cmp.Or(s.Addr, w.nodes[id].status.Addr)
	w.nodes[id] = pendingNode{status: s, description: cmp.Or(d, w.nodes[id].description)}
	loop.Nudge(w.wake)
	return w.attempted
}

// run writes until ctx is done.
func (w *writer) run(ctx context.Context) {
	var pause time.Duration
	for ctx.Err() == nil {
		if w.flush() {
			pause = 0
			loop.Wait(ctx, w.wake, w.untilDue())
		} else {
			pause = loop.Double(pause, firstRetry, lastRetry)
			loop.Sleep(ctx, pause)
		}
	}
}

// untilDue returns the time until a status must be written, or -1 if none is pending.
func (w *writer) untilDue() time.Duration {
	now, wait := time.Now(), time.Duration(-1)
	w.mu.Lock()
	defer w.mu.Unlock()
	consider := func(due time.Time) {
		if d := max(due.Sub(now), 0); wait < 0 || d < wait {
			wait = d
		}
	}
	for _, p := range w.tasks {
		consider(p.due)
	}
	for _, p := range w.nodes {
		consider(p.due)
	}
	return wait
}

// flush writes what is due, and reports whether the store was available. A status is pending until it is stored. The
// next attempt compares it with the store again, so a write of unknown outcome is not repeated.
func (w *writer) flush() bool {
	now, tasks := time.Now(), map[string]*api.TaskStatus{}
	w.mu.Lock()
	for id, p := range w.tasks {
		if !p.due.After(now) {
			tasks[id] = p.status
		}
	}
	nodes, attempted := maps.Clone(w.nodes), w.attempted
	w.attempted = make(chan struct{})
	w.mu.Unlock()
	defer close(attempted)
	maps.DeleteFunc(nodes, func(_ string, p pendingNode) bool { return p.due.After(now) })
	return len(tasks)+len(nodes) == 0 || w.attempt(tasks, nodes)
}

// attempt writes some statuses, and reports whether the store was available. If it refuses them, attempt
// writes them one by one, so that a bad one holds up no other.
func (w *writer) attempt(tasks map[string]*api.TaskStatus, nodes map[string]pendingNode) bool {
	err := w.write(tasks, nodes)
	switch {
	case errdefs.IsUnavailable(err):
		w.log.Debug("cannot store the status of tasks and nodes yet", "err", err)
		return false
	case err != nil && len(tasks)+len(nodes) > 1:
		available := true
		for id, s := range tasks {
			available = available && w.attempt(map[string]*api.TaskStatus{id: s}, nil)
		}
		for id, p := range nodes {
			available = available && w.attempt(nil, map[string]pendingNode{id: p})
		}
		return available
	case err != nil:
		w.log.Error("cannot store a status; retrying", "tasks", slices.Collect(maps.Keys(tasks)), "nodes", slices.Collect(maps.Keys(nodes)), "err", err)
	}
	retry := time.Now().Add(lastRetry)
	w.mu.Lock()
	defer w.mu.Unlock()
	for id, s := range tasks {
		switch {
		case w.tasks[id].status != s: // a newer one has arrived
		case err == nil:
			delete(w.tasks, id)
		default:
			w.tasks[id] = pendingTask{s, retry}
		}
	}
	for id, p := range nodes {
		switch {
		case w.nodes[id] != p:
		case err == nil:
			delete(w.nodes, id)
		default:
			w.nodes[id] = pendingNode{p.status, p.description, retry}
		}
	}
	return true
}

func (w *writer) write(tasks map[string]*api.TaskStatus, nodes map[string]pendingNode) error {
	return w.store.Batch(func(b *store.Batch) error {
		for id, s := range tasks {
			if err := b.Update(func(tx store.Tx) error { return writeTask(tx, id, *s) }); err != nil {
				return err
			}
		}
		for id, p := range nodes {
			if err := recallOrders(b, id, p.status); err != nil {
				return err
			}
			if err := b.Update(func(tx store.Tx) error { return writeNode(tx, id, p) }); err != nil {
				return err
			}
		}
		return nil
	})
}

// recallOrders keeps a node that returns from stopping the last tasks of a service. Its session begins after this write.
func recallOrders(b *store.Batch, nodeID string, s api.NodeStatus) error {
	var tasks []*api.Task
	err := b.Update(func(tx store.Tx) error {
		if n := storepeek.Node(tx, nodeID); n != nil && n.Status.State == api.NodeStatus_DOWN && s.State != api.NodeStatus_DOWN {
			tasks = orchestrator.Recall(tx, nodeID, time.Now())
		}
		return nil
	})
	for _, t := range tasks {
		if err == nil {
			err = b.Update(func(tx store.Tx) error { return store.UpdateTask(tx, t) })
		}
	}
	return err
}

// writeTask skips a status that the store has: an agent may repeat one in its next session.
func writeTask(tx store.Tx, id string, s api.TaskStatus) error {
	t := storepeek.Task(tx, id)
	if t == nil || t.Status.State > s.State || s.Timestamp.Equal(t.Status.Timestamp) && condition.Same(s, t.Status) {
		return nil
	}
	s.AppliedAt = ptypes.MustTimestampProto(time.Now())
	t.Status = s
	return store.UpdateTask(tx, t)
}

func writeNode(tx store.Tx, id string, p pendingNode) error {
	n := storepeek.Node(tx, id)
	if n == nil {
		return nil
	}
	p.status.Addr = cmp.Or(p.status.Addr, n.Status.Addr)
	p.description = cmp.Or(p.description, n.Description)
	if n.Status == p.status && reflect.DeepEqual(n.Description, p.description) {
		return nil
	}
	n.Status, n.Description = p.status, p.description
	return store.UpdateNode(tx, n)
}
