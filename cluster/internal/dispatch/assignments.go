// SPDX-License-Identifier: BSD-2-Clause

package dispatch

import (
	"reflect"
	"strconv"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/store/storepeek"
	"satld/internal/util/loop"
)

// taskChanges has the IDs of changed tasks. The value is false if the agent has reported the
// change itself, so that only the task's secrets and configs are affected.
type taskChanges map[string]bool

func (c taskChanges) add(id string, resend bool) { c[id] = c[id] || resend }

func ended(t *api.Task) bool { return t.Status.State > api.TaskStateRunning }

// concernsAgent reports whether a task has changed in more than the status that its agent has reported.
func concernsAgent(old, current *api.Task) bool {
	if old.Status.State < api.TaskStateAssigned {
		return current.Status.State >= api.TaskStateAssigned
	}
	same := *old
	same.Meta, same.Status = current.Meta, current.Status
	return !reflect.DeepEqual(&same, current)
}

// file identifies a secret or config.
type file struct {
	kind api.ResourceType
	id   string
}

// filesOf returns what a node needs to run a task.
func filesOf(t *api.Task) (files []file) {
	if c := t.Spec.GetContainer(); c != nil && !ended(t) {
		for _, s := range c.Secrets {
			files = append(files, file{api.ResourceType_SECRET, s.SecretID})
		}
		for _, c := range c.Configs {
			files = append(files, file{api.ResourceType_CONFIG, c.ConfigID})
		}
	}
	return files
}

// content returns the file with its data, or nil if the store does not have it.
func (f file) content(tx store.ReadTx) *api.Assignment {
	if f.kind == api.ResourceType_SECRET {
		if s := store.GetSecret(tx, f.id); s != nil {
			return &api.Assignment{Item: &api.Assignment_Secret{Secret: s}}
		}
	} else if c := store.GetConfig(tx, f.id); c != nil {
		return &api.Assignment{Item: &api.Assignment_Config{Config: c}}
	}
	return nil
}

// name returns the file with only its ID.
func (f file) name() *api.Assignment {
	if f.kind == api.ResourceType_SECRET {
		return &api.Assignment{Item: &api.Assignment_Secret{Secret: &api.Secret{ID: f.id}}}
	}
	return &api.Assignment{Item: &api.Assignment_Config{Config: &api.Config{ID: f.id}}}
}

// assignments is one stream of assignments, and what its agent has been sent.
type assignments struct {
	nodeID  string
	wake    chan struct{}
	changed taskChanges // guarded by the term's lock

	tasks map[string][]file // by ID, with the files that each holds
	users map[file]int      // the number of tasks that hold each
}

// tasksChanged wakes the session's streams.
func (s *session) tasksChanged(tasks taskChanges) {
	for a := range s.streams {
		for id, resend := range tasks {
			a.changed.add(id, resend)
		}
		loop.Nudge(a.wake)
	}
}

// update returns the changes that bring the agent to the store's state of these tasks.
func (a *assignments) update(tx store.ReadTx, changed taskChanges) (changes []*api.AssignmentChange) {
	add := func(action api.AssignmentChange_AssignmentAction, item *api.Assignment) {
		if item != nil {
			changes = append(changes, &api.AssignmentChange{Action: action, Assignment: item})
		}
	}
	var released []file // last, so that a file that passes from one task to another stays
	for id, resend := range changed {
		held, sent := a.tasks[id]
		released = append(released, held...)
		t := storepeek.Task(tx, id)
		if t == nil || t.NodeID != a.nodeID || t.Status.State < api.TaskStateAssigned {
			if delete(a.tasks, id); sent {
				add(api.AssignmentChange_AssignmentActionRemove, &api.Assignment{Item: &api.Assignment_Task{Task: &api.Task{ID: id}}})
			}
			continue
		}
		if resend || !sent {
			add(api.AssignmentChange_AssignmentActionUpdate, &api.Assignment{Item: &api.Assignment_Task{Task: t}})
		}
		a.tasks[id] = filesOf(t)
		for _, f := range a.tasks[id] {
			if a.users[f]++; a.users[f] == 1 {
				add(api.AssignmentChange_AssignmentActionUpdate, f.content(tx))
			}
		}
	}
	for _, f := range released {
		if a.users[f]--; a.users[f] == 0 {
			delete(a.users, f)
			add(api.AssignmentChange_AssignmentActionRemove, f.name())
		}
	}
	return changes
}

// Assignments sends the caller all its tasks with their secrets and configs, and then the changes.
func (d *Dispatcher) Assignments(r *api.AssignmentsRequest, stream api.Dispatcher_AssignmentsServer) error {
	ctx := stream.Context()
	t, s, err := d.sessionOf(ctx, r.SessionID)
	if err != nil {
		return err
	}
	a := &assignments{nodeID: s.nodeID, wake: make(chan struct{}, 1), changed: taskChanges{}, tasks: map[string][]file{}, users: map[file]int{}}
	t.mu.Lock()
	s.streams[a] = true
	t.mu.Unlock()
	defer func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		delete(s.streams, a)
	}()

	m := &api.AssignmentsMessage{Type: api.AssignmentsMessage_COMPLETE}
	d.Store.View(func(tx store.ReadTx) {
		all := taskChanges{}
		for _, task := range storepeek.TasksOn(tx, s.nodeID) {
			all.add(task.ID, true)
		}
		m.Changes = a.update(tx, all)
	})
	for number := 1; ; number++ {
		m.ResultsIn = strconv.Itoa(number)
		if err := stream.Send(m); err != nil {
			return err
		}
		m = &api.AssignmentsMessage{Type: api.AssignmentsMessage_INCREMENTAL, AppliesTo: m.ResultsIn}
		for len(m.Changes) == 0 {
			select {
			case <-ctx.Done():
				return ctx.Err()
			case <-t.ended:
				return errStopped
			case <-s.ended:
				return errOtherSession
			case <-a.wake:
			}
			t.mu.Lock()
			changed := a.changed
			a.changed = taskChanges{}
			t.mu.Unlock()
			d.Store.View(func(tx store.ReadTx) { m.Changes = a.update(tx, changed) })
		}
	}
}
