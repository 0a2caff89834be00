// SPDX-License-Identifier: BSD-2-Clause

// Package placement assigns tasks to nodes. SwarmKit's filters decide where a task fits, and
// candidate.compare which of those nodes it gets.
package placement

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/docker/go-events"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/log"
	"github.com/moby/swarmkit/v2/manager/state"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"github.com/moby/swarmkit/v2/protobuf/ptypes"

	"satld/internal/model/taskstate"
	"satld/internal/store/storepeek"
	"satld/internal/store/storewatch"
	"satld/orchestrator/task"
)

const (
	// longestRest bounds the pause between two passes.
	longestRest = time.Second
	// Period is the time after which a pass makes up for one whose write has failed.
	Period = 5 * time.Second
)

// Run places tasks until ctx is done. A pass follows at once when a change calls for one. Then Run rests for as
// long as the pass took, so that the changes of a burst, or the tasks that fit nowhere, cannot take all the time.
func Run(ctx context.Context, s *store.MemoryStore, origin Origin) {
	changes, cancel := storewatch.Watch(s.WatchQueue(), state.EventCommit{},
		api.EventCreateTask{}, api.EventUpdateTask{}, api.EventDeleteTask{}, api.EventCreateNode{}, api.EventUpdateNode{}, api.EventDeleteNode{})
	defer cancel()
	p := placer{s, origin, newUsage()}
	s.View(func(tx store.ReadTx) {
		for t := range storepeek.EachTask(tx) {
			p.set(t.ID, t)
		}
	})
	tick := time.NewTicker(Period)
	defer tick.Stop()
	var rest <-chan time.Time
	for committed, due := true, true; ; {
		if committed && rest == nil && due && len(p.waiting) > 0 {
			began := time.Now()
			if err := p.write(p.decide()); err != nil && ctx.Err() == nil {
				log.G(ctx).WithError(err).Warn("cannot assign tasks to nodes, retrying")
			}
			due, rest = false, time.After(min(time.Since(began), longestRest))
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			p.forgetFailures()
			due = true
		case <-rest:
			rest = nil
		case e := <-changes:
			if _, committed = e.(state.EventCommit); !committed {
				due = p.note(e) || due
			}
		}
	}
}

type placer struct {
	store  *store.MemoryStore
	origin Origin
	*usage
}

// note follows a change of a task or node, and reports whether it calls for a pass.
func (p placer) note(e events.Event) bool {
	switch e := e.(type) {
	case api.EventCreateTask:
		return p.reread(e.Task.ID)
	case api.EventUpdateTask:
		return p.reread(e.Task.ID)
	case api.EventDeleteTask:
		return p.reread(e.Task.ID)
	}
	return true
}

// reread takes a task from the store, because an event may be older than the last pass.
func (p placer) reread(id string) (due bool) {
	p.store.View(func(tx store.ReadTx) { due = p.set(id, storepeek.Task(tx, id)) })
	return due
}

// decide returns new versions of the waiting tasks, and counts them as if they were written. Those that can
// run on only one node come first, then the oldest. Stand-ins come last, because their slots have a task.
func (p placer) decide() (changed []*api.Task) {
	queue := slices.SortedFunc(maps.Values(p.waiting), func(a, b *api.Task) int {
		return cmp.Or(cmp.Compare(b.NodeID, a.NodeID), a.Meta.CreatedAt.Compare(b.Meta.CreatedAt), cmp.Compare(a.Slot, b.Slot), cmp.Compare(a.ID, b.ID))
	})
	var ordinary, standIns []*api.Task
	for _, t := range queue {
		if taskstate.Of(t).Drain.StandsInFor == "" {
			ordinary = append(ordinary, t)
		} else {
			standIns = append(standIns, t)
		}
	}
	p.store.View(func(tx store.ReadTx) {
		c := newChooser(tx, p.usage, p.origin)
		for _, old := range append(ordinary, standIns...) {
			t := *old
			place(&t, c)
			sameStatus := t.Status.State == old.Status.State && t.Status.Err == old.Status.Err
			if !sameStatus || !maps.Equal(t.Annotations.Labels, old.Annotations.Labels) {
				t.Status.Timestamp = ptypes.MustTimestampProto(time.Now())
				p.set(t.ID, &t)
				changed = append(changed, &t)
			}
		}
	})
	return changed
}

// place gives a task its node, or says why it waits. The texts are Docker's.
func place(t *api.Task, c *chooser) {
	if task.Canceled(t) {
		t.Status.State, t.Status.Err = api.TaskStateShutdown, ""
		return
	}
	node, why := c.choose(t, false)
	before := taskstate.Of(t).Placement
	inPlace := node == "" && before.Waits(t)
	if inPlace {
		node, why = c.choose(t, true)
	}
	if result := (taskstate.Placement{Refusals: why.kinds, InPlace: inPlace}); result != before {
		t.Annotations.Labels = maps.Clone(t.Annotations.Labels) // they are the store's
		taskstate.Update(t, func(state *taskstate.State) { state.Placement = result })
	}
	switch {
	case node != "" && t.NodeID != "":
		t.Status = api.TaskStatus{State: api.TaskStateAssigned, Message: "scheduler confirmed task can run on preassigned node"}
	case node != "" && losesAddresses(c.lenders(t), node):
		returnToAllocator(t, c.lenders(t))
	case node != "":
		t.NodeID, t.Status = node, api.TaskStatus{State: api.TaskStateAssigned, Message: "scheduler assigned task to node"}
	case t.NodeID != "":
		t.Status.Err = why.text
	case why.text != "":
		t.Status.Err = "no suitable node (" + why.text + ")"
	default:
		t.Status.Err = "no suitable node"
	}
}

// write skips the tasks that have changed meanwhile: their events cause another pass.
func (p placer) write(tasks []*api.Task) error {
	if len(tasks) == 0 {
		return nil
	}
	err := p.store.Batch(func(b *store.Batch) error {
		for _, t := range tasks {
			err := b.Update(func(tx store.Tx) error { return store.UpdateTask(tx, t) })
			if err != nil && !errors.Is(err, store.ErrSequenceConflict) && !errors.Is(err, store.ErrNotExist) {
				return err
			}
		}
		return nil
	})
	for _, t := range tasks {
		p.reread(t.ID)
	}
	return err
}
