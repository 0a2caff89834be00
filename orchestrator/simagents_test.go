// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/condition"
	"satld/internal/model/taskstate"
	"satld/internal/store/storepeek"
)

// allocate moves tasks from NEW to PENDING, as SwarmKit's allocator does.
func (s *sim) allocate(ctx context.Context) {
	watch, cancel := state.Watch(s.store.WatchQueue(), api.EventCreateTask{})
	defer cancel()
	tick := time.NewTicker(500 * time.Millisecond)
	defer tick.Stop()
	var fresh []*api.Task
	for {
		var retry <-chan time.Time
		if len(fresh) > 0 {
			retry = tick.C
		}
		select {
		case <-ctx.Done():
			return
		case <-watch:
		case <-retry:
		}
		s.store.View(func(tx store.ReadTx) { fresh, _ = store.FindTasks(tx, store.ByTaskState(api.TaskStateNew)) })
		for _, t := range fresh {
			if t.Status.Err != "" && s.waits(t) {
				continue
			}
			s.tryUpdate(func(tx store.Tx) error {
				t := store.GetTask(tx, t.ID)
				if t == nil || t.Status.State != api.TaskStateNew {
					return nil
				}
				if s.waits(t) {
					if t.Status.Err != "" {
						return nil
					}
					t.Status.Err = "volume data is moving"
					setLabel(t, taskstate.LabelVolume, "data")
					return store.UpdateTask(tx, t)
				}
				if svc := store.GetService(tx, t.ServiceID); svc != nil && svc.Spec.Endpoint != nil {
					t.Endpoint = &api.Endpoint{Spec: svc.Spec.Endpoint.Copy(), Ports: svc.Spec.Endpoint.Copy().Ports}
				}
				t.Status = api.TaskStatus{State: api.TaskStatePending, Timestamp: timestamp(time.Now()), Message: "pending task scheduling"}
				return store.UpdateTask(tx, t)
			})
		}
	}
}

// agents runs the agents of all nodes and the dispatcher.
func (s *sim) agents(ctx context.Context) {
	watch, cancel := state.Watch(s.store.WatchQueue(), api.EventUpdateTask{}, api.EventUpdateNode{})
	defer cancel()
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-watch:
			for more := true; more; {
				select {
				case <-watch:
				default:
					more = false
				}
			}
		case <-timer.C:
		}
		timer.Reset(s.stepAll())
	}
}

// stepAll advances every task that is due and returns the time until the next
// one is.
func (s *sim) stepAll() time.Duration {
	var tasks []*api.Task
	up := map[string]bool{}
	s.store.View(func(tx store.ReadTx) {
		tasks = storepeek.Tasks(tx)
		for _, n := range storepeek.Nodes(tx) {
			up[n.ID] = n.Status.State == api.NodeStatus_READY
		}
	})
	slices.SortFunc(tasks, func(a, b *api.Task) int { return newestFirst(b, a) })
	next := time.Hour
	for _, t := range tasks {
		if !up[t.NodeID] || t.Status.State < api.TaskStateAssigned || ended(t) {
			continue
		}
		if d := s.step(t); d < next {
			next = d
		}
	}
	return max(next, time.Millisecond)
}

// step advances one task if it is due; otherwise it returns the time until
// then.
func (s *sim) step(t *api.Task) time.Duration {
	now := time.Now()
	s.mu.Lock()
	b, ok := s.begun[t.ID]
	if m := s.migrations.Load(); !ok && m != nil && t.JobIteration != nil {
		b = begun{script: m.script(t), at: now}
	} else if !ok {
		b = begun{script: s.script(t), at: now}
	}
	if t.DesiredState > api.TaskStateCompleted && b.told.IsZero() {
		b.told = now
	}
	s.begun[t.ID] = b
	s.mu.Unlock()

	status := t.Status.Copy()
	status.Err, status.AppliedBy = "", ""
	var due time.Time
	fail := func(state api.TaskState, text string) {
		status.State, status.Err = state, text
		if state == api.TaskStateRejected {
			return // there never was a container
		}
		status.RuntimeStatus = &api.TaskStatus_Container{Container: &api.ContainerStatus{ExitCode: b.script.code}}
	}
	switch {
	case !b.told.IsZero():
		due = b.told
		if t.Status.State >= api.TaskStateStarting {
			due = due.Add(b.script.stop)
		}
		status.State, status.Message = api.TaskStateShutdown, "shutdown"
		if last := condition.Of(t); t.Status.State == api.TaskStateRunning {
			condition.Condition{Stop: condition.Ended, Advisory: last.Advisory, NoListener: last.NoListener}.Put(status)
		}
	case t.Status.State < api.TaskStatePreparing:
		due = now
		status.State, status.Message = api.TaskStatePreparing, "preparing"
	case t.Status.State == api.TaskStatePreparing:
		due = b.at.Add(b.script.prepare)
		status.State, status.Message = api.TaskStateReady, "prepared"
		if b.script.reject != "" {
			fail(api.TaskStateRejected, b.script.reject)
		} else if b.script.capacity > 0 {
			condition.Condition{Health: condition.Pending, Capacity: b.script.capacity}.Put(status)
		}
	case t.Status.State == api.TaskStateReady:
		if t.DesiredState < api.TaskStateRunning {
			return time.Hour
		}
		if b.script.atStart != nil {
			b.script = b.script.atStart(t)
		}
		due = now
		status.State, status.Message = api.TaskStateStarting, "starting"
		status.RuntimeStatus = &api.TaskStatus_Container{Container: &api.ContainerStatus{}}
		if b.script.pid != 0 {
			condition.Condition{Health: condition.Pending, PID: b.script.pid}.Put(status)
		}
	case t.Status.State == api.TaskStateStarting && b.script.start >= 0:
		due = b.at.Add(b.script.start)
		status.State, status.Message = api.TaskStateRunning, "started"
		status.Err = standby(t)
		if b.script.runs != nil && status.Err == "" {
			b.script.runs.Put(status)
		}
	case t.Status.State == api.TaskStateRunning && t.Status.Err != standby(t) && (t.Status.Err == "" || strings.Contains(t.Status.Err, condition.TextStandby)):
		due, status.Err = now, standby(t)
	case b.script.lives == 0:
		return time.Hour
	default:
		due = b.at.Add(b.script.lives)
		if b.script.complete {
			status.State, status.Message = api.TaskStateCompleted, "finished"
			condition.Condition{Ran: b.script.lives}.Put(status)
		} else {
			fail(api.TaskStateFailed, b.script.err)
		}
	}
	if wait := due.Sub(now); wait > 0 {
		return wait
	}
	if status.State > api.TaskStateRunning && taskstate.Of(t).Rollout.DataOf != "" { // scripts write no data
		c := condition.Of(&api.Task{Status: *status})
		c.Untouched = true
		c.Put(status)
	}
	status.Timestamp, status.AppliedAt = timestamp(now), timestamp(now)
	written := s.tryUpdate(func(tx store.Tx) error {
		t := storepeek.Task(tx, t.ID)
		if t == nil || t.Status.State > status.State || t.Status.State == status.State && status.State != api.TaskStateRunning {
			return nil
		}
		t.Status = *status
		return store.UpdateTask(tx, t)
	})
	if !written {
		return 50 * time.Millisecond
	}
	s.mu.Lock()
	b.at = now
	s.begun[t.ID] = b
	s.mu.Unlock()
	return time.Millisecond
}

func (s *sim) setScript(f func(*api.Task) script) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.script = f
}

// lostNodes has the IDs of the nodes that answer no ping, whatever the store says.
type lostNodes struct{ sync.Map }

func (*lostNodes) Suspected(string) bool { return false }

func (*lostNodes) Unreported(string) bool { return false }

func (l *lostNodes) Disowned(taskID string) bool {
	_, lost := l.Load(taskID)
	return lost
}

func (l *lostNodes) Ping(_ context.Context, id string) error {
	if _, lost := l.Load(id); lost {
		return context.DeadlineExceeded
	}
	return nil
}
