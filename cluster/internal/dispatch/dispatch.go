// SPDX-License-Identifier: BSD-2-Clause

// Package dispatch is the leader's side of the protocol that SwarmKit's agents speak. It keeps a
// session with each node, sends it its tasks, and stores their statuses.
//
// One goroutine reads the store's events and passes each to the node that it concerns, so the
// cost of a change does not depend on the number of nodes. Another one writes. Neither waits
// for further changes: what arrives while a message or transaction is underway forms the next one.
//
// A node is down after three heartbeat periods without a heartbeat, or six if it has not contacted
// this leader yet. It gets six more if the leader was frozen, or heard no other node either. Its tasks
// are orphaned 24 h after it is down.
package dispatch

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/docker/go-events"
	gogotypes "github.com/gogo/protobuf/types"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"satld/internal/store/storepeek"
	"satld/internal/store/storewatch"
	"satld/internal/util/loop"
	"satld/internal/util/nested"
)

const (
	// DefaultHeartbeat is the heartbeat period of a cluster whose spec has none.
	DefaultHeartbeat = 5 * time.Second
	// MinHeartbeat is the shortest one. Below it, nodes would be down before they can answer.
	MinHeartbeat = time.Second
)

// Dispatcher serves agents while this node leads.
type Dispatcher struct {
	Store *store.MemoryStore
	Self  string // the ID of this node
	// Managers returns all managers, and a channel that is closed when they may have changed.
	Managers func() ([]api.Peer, <-chan struct{})
	Nodes    Nodes
	Log      *slog.Logger

	term atomic.Pointer[term]
}

var _ api.DispatcherServer = (*Dispatcher)(nil)

// term is the state of one period of leadership.
type term struct {
	*Dispatcher
	ctx     context.Context
	checks  sync.WaitGroup // see checkReach
	ended   <-chan struct{}
	writer  *writer
	cluster loop.Signal // its spec or root certificate has changed

	mu          sync.Mutex // also guards the nodes and their sessions
	nodes       map[string]*node
	heard       time.Time // of the last heartbeat of another node
	reconnected time.Time // of the last one that ended a silence of all other nodes
	checking    int       // the checks of addresses that are under way
}

// Start accepts calls until ctx is done. The channel is closed when all work has ended.
func (d *Dispatcher) Start(ctx context.Context) <-chan struct{} {
	t := &term{Dispatcher: d, ctx: ctx, ended: ctx.Done(), writer: newWriter(d.Store, d.Log), nodes: map[string]*node{}}
	changes, cancel := storewatch.Watch(d.Store.WatchQueue(), state.EventCommit{},
		api.EventCreateTask{}, api.EventUpdateTask{}, api.EventDeleteTask{}, api.EventUpdateNode{}, api.EventUpdateCluster{})
	t.expectNodes()
	// Other components must not take the states that the last leader knew for current.
	t.writer.flush()
	d.term.Store(t)
	written := loop.Go(func() { t.writer.run(ctx) })
	return loop.Go(func() {
		t.route(changes)
		cancel()
		d.term.CompareAndSwap(t, nil)
		t.dropNodes()
		t.checks.Wait()
		<-written
	})
}

var errStopped = status.Error(codes.Aborted, "dispatcher is stopped")

// route passes the store's events to the sessions that they concern, until the term ends.
func (t *term) route(changes <-chan events.Event) {
	changed := map[string]taskChanges{} // in the current transaction, by node ID
	note := func(nodeID, taskID string, resend bool) {
		if nodeID != "" {
			nested.Put(changed, nodeID, taskID, resend || changed[nodeID][taskID])
		}
	}
	for {
		var e events.Event
		select {
		case <-t.ended:
			return
		case e = <-changes:
		}
		switch e := e.(type) {
		case api.EventCreateTask:
			note(e.Task.NodeID, e.Task.ID, true)
		case api.EventDeleteTask:
			note(e.Task.NodeID, e.Task.ID, true)
		case api.EventUpdateTask:
			if e.OldTask.NodeID != e.Task.NodeID {
				note(e.OldTask.NodeID, e.Task.ID, true)
			}
			if resend := concernsAgent(e.OldTask, e.Task); resend || ended(e.Task) != ended(e.OldTask) {
				note(e.Task.NodeID, e.Task.ID, resend)
			}
		case state.EventCommit:
			for id, tasks := range changed {
				t.withSession(id, func(s *session) { s.tasksChanged(tasks) })
			}
			clear(changed)
		case api.EventUpdateNode:
			t.withSession(e.Node.ID, func(s *session) { s.node.Notify() })
		case api.EventUpdateCluster:
			t.cluster.Notify()
		}
	}
}

// heartbeatPeriod returns the period that the cluster's spec asks for.
func (t *term) heartbeatPeriod() time.Duration {
	period := DefaultHeartbeat
	t.Store.View(func(tx store.ReadTx) {
		if c := storepeek.Cluster(tx); c != nil {
			if d, err := gogotypes.DurationFromProto(c.Spec.Dispatcher.HeartbeatPeriod); err == nil && d > 0 {
				period = max(d, MinHeartbeat)
			}
		}
	})
	return period
}

// UpdateTaskStatus accepts statuses of the caller's tasks. It does not wait until they are stored.
func (d *Dispatcher) UpdateTaskStatus(ctx context.Context, r *api.UpdateTaskStatusRequest) (*api.UpdateTaskStatusResponse, error) {
	t, s, err := d.sessionOf(ctx, r.SessionID)
	if err != nil {
		return nil, err
	}
	var reports []report
	d.Store.View(func(tx store.ReadTx) {
		for _, u := range r.Updates {
			switch task := storepeek.Task(tx, u.TaskID); {
			case task == nil || u.Status == nil: // it may have been deleted
			case task.NodeID != s.nodeID:
				err = status.Error(codes.PermissionDenied, "cannot update a task not assigned this node")
			default:
				reports = append(reports, report{task.ID, u.Status, u.Status.State < min(task.DesiredState, api.TaskStateRunning)})
			}
		}
	})
	if err != nil {
		return nil, err
	}
	t.writer.setTasks(reports)
	return &api.UpdateTaskStatusResponse{}, nil
}

// UpdateVolumeStatus is not implemented: satld has no CSI volumes.
func (*Dispatcher) UpdateVolumeStatus(context.Context, *api.UpdateVolumeStatusRequest) (*api.UpdateVolumeStatusResponse, error) {
	return nil, status.Error(codes.Unimplemented, "CSI volumes are not supported")
}

// Tasks is not implemented: agents use Assignments.
func (*Dispatcher) Tasks(*api.TasksRequest, api.Dispatcher_TasksServer) error {
	return status.Error(codes.Unimplemented, "use Assignments")
}
