// SPDX-License-Identifier: BSD-2-Clause

package dispatch

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"reflect"
	"sync"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"github.com/moby/swarmkit/v2/protobuf/ptypes"

	"satld/internal/loop"
	"satld/internal/storepeek"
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
}

// writer stores the latest status of tasks and nodes.
type writer struct {
	store *store.MemoryStore
	self  string
	log   *slog.Logger
	wake  chan struct{}

	mu        sync.Mutex
	tasks     map[string]pendingTask
	nodes     map[string]pendingNode
	attempted chan struct{} // closed after the next attempt to write
}

func newWriter(s *store.MemoryStore, self string, log *slog.Logger) *writer {
	return &writer{
		store: s, self: self, log: log, wake: make(chan struct{}, 1),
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
		// A status never puts off the one that it replaces. run wakes within passingDelay if any is pending.
		if !r.passing || len(w.tasks) == 0 {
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
	w.nodes[id] = pendingNode{s, cmp.Or(d, w.nodes[id].description)}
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
	for _, p := range w.tasks {
		if d := max(p.due.Sub(now), 0); wait < 0 || d < wait {
			wait = d
		}
	}
	return wait
}

// flush writes what is due, and reports whether that succeeded. Otherwise it stays pending: the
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
	if len(tasks)+len(nodes) == 0 {
		return true
	}

	switch err := w.write(tasks, nodes); {
	case errdefs.IsUnavailable(err):
		w.log.Debug("cannot store the status of tasks and nodes yet", "err", err)
		return false
	case err != nil: // another attempt would fail too, and hold up all other statuses
		w.log.Error("cannot store the status of tasks and nodes", "tasks", len(tasks), "nodes", len(nodes), "err", err)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for id, s := range tasks {
		if w.tasks[id].status == s {
			delete(w.tasks, id)
		}
	}
	for id, p := range nodes {
		if w.nodes[id] == p {
			delete(w.nodes, id)
		}
	}
	return true
}

func (w *writer) write(tasks map[string]*api.TaskStatus, nodes map[string]pendingNode) error {
	return w.store.Batch(func(b *store.Batch) error {
		for id, s := range tasks {
			if err := b.Update(func(tx store.Tx) error { return w.writeTask(tx, id, *s) }); err != nil {
				return err
			}
		}
		for id, p := range nodes {
			if err := b.Update(func(tx store.Tx) error { return writeNode(tx, id, p) }); err != nil {
				return err
			}
		}
		return nil
	})
}

// writeTask skips a status that the store has: agents repeat all of them in each new session.
func (w *writer) writeTask(tx store.Tx, id string, s api.TaskStatus) error {
	t := storepeek.Task(tx, id)
	if t == nil || t.Status.State > s.State {
		return nil
	}
	if s.AppliedBy, s.AppliedAt = t.Status.AppliedBy, t.Status.AppliedAt; reflect.DeepEqual(s, t.Status) {
		return nil
	}
	s.AppliedBy, s.AppliedAt = w.self, ptypes.MustTimestampProto(time.Now())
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
