// SPDX-License-Identifier: BSD-2-Clause

package raft

import (
	"fmt"
	"slices"
	"sync"

	"github.com/containerd/errdefs"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/store/limits"
	"satld/internal/store/storepeek"
)

// smallService is the size of its tasks up to which the ledger does not affect a service, so
// that one oversized service does not hold up the others.
const smallService = 1 << 20

// taskLedger keeps the tasks in the store near limits.Tasks. Checking requests is not enough:
// older versions accepted any service, and a global one grows with each node.
type taskLedger struct {
	mu       sync.Mutex
	total    int64
	tasks    map[string]int64 // sizes by ID
	services map[string]int64 // sizes of their tasks, by ID
}

func newTaskLedger() *taskLedger {
	return &taskLedger{tasks: map[string]int64{}, services: map[string]int64{}}
}

// set records the size of a task, 0 if it is deleted.
func (l *taskLedger) set(t *api.Task, size int64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	grown := size - l.tasks[t.ID]
	l.total += grown
	if l.tasks[t.ID] = size; size == 0 {
		delete(l.tasks, t.ID)
	}
	if l.services[t.ServiceID] += grown; l.services[t.ServiceID] == 0 {
		delete(l.services, t.ServiceID)
	}
}

// exceeded returns the limit that leaves no room for t beside the other tasks, or nil.
func (l *taskLedger) exceeded(t *api.Task) *limits.Limit {
	l.mu.Lock()
	defer l.mu.Unlock()
	switch own := l.tasks[t.ID]; {
	case l.services[t.ServiceID]-own <= smallService:
		return nil
	case l.total-own > limits.Tasks().Bytes:
		limit := limits.Tasks()
		return &limit
	case limits.Size(t.Spec.GetContainer())+limits.Size(&t.ServiceAnnotations) > limits.ServiceSpec.Bytes:
		return &limits.ServiceSpec // a few such tasks fit, but copying them keeps the leader busy
	}
	return nil
}

// record accounts for a committed transaction.
func (l *taskLedger) record(actions []api.StoreAction) {
	for _, a := range actions {
		switch t := a.GetTask(); {
		case t == nil:
		case a.Action == api.StoreActionKindRemove:
			l.set(t, 0)
		default:
			l.set(t, limits.Stored(t))
		}
	}
}

// admit refuses a transaction that gives a service a further slot without room for it. Tasks
// in existing slots can always be replaced.
func (l *taskLedger) admit(s *store.MemoryStore, actions []api.StoreAction) error {
	for _, a := range actions {
		t := a.GetTask()
		if t == nil || a.Action != api.StoreActionKindCreate {
			continue
		}
		limit := l.exceeded(t)
		if limit == nil {
			continue
		}
		var others []*api.Task
		s.View(func(tx store.ReadTx) { others = storepeek.TasksIn(tx, t.ServiceID, t.Slot) })
		// The slots of a global service are its nodes.
		if !slices.ContainsFunc(others, func(o *api.Task) bool { return t.NodeID == "" || t.Slot != 0 || o.NodeID == t.NodeID }) {
			return errdefs.ErrResourceExhausted.WithMessage(fmt.Sprintf(
				"service %s gets no further tasks: %v is exceeded; reduce or remove the service", t.ServiceAnnotations.Name, limit))
		}
	}
	return nil
}

// shed drops the spec of a task that is read from the log or a snapshot, if it does not run and
// there is no room. One that has yet to start is also marked for removal.
//
// Managers may differ in which tasks they shed, but not in which tasks exist. The next update of
// a task replaces it in full, and a manager that becomes leader removes its marked ones for all.
func (l *taskLedger) shed(t *api.Task) {
	if t == nil || t.Status.State == api.TaskStateRunning || l.exceeded(t) == nil {
		return
	}
	switch {
	case t.Status.State < api.TaskStateRunning:
		t.DesiredState = api.TaskStateRemove
	case t.DesiredState <= api.TaskStateRunning:
		return // its successor is yet to be made from it
	}
	container := &api.ContainerSpec{}
	if c := t.Spec.GetContainer(); c != nil {
		container.Image = c.Image
	}
	t.Spec = api.TaskSpec{Runtime: &api.TaskSpec_Container{Container: container}, Restart: t.Spec.Restart}
	t.ServiceAnnotations.Labels, t.LogDriver = nil, nil
	if t.NodeID == "" { // otherwise its ports and addresses may be in use
		t.Endpoint, t.Networks = nil, nil
		t.Status.State = max(t.Status.State, api.TaskStateShutdown) // not to be scheduled
	}
}
