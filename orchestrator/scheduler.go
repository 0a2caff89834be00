// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"context"
	"fmt"
	"time"
	_ "unsafe" // for go:linkname

	"github.com/docker/go-events"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/scheduler"
	"github.com/moby/swarmkit/v2/manager/state"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/storepeek"
	"satld/internal/storewatch"
)

// SwarmKit exports its scheduler only as a loop that waits until the store has been quiet for 50 ms.
// These are the steps of that loop. The compiler cannot check their signatures: TestSchedulerSteps does.

//go:linkname schedulerLoad github.com/moby/swarmkit/v2/manager/scheduler.(*Scheduler).setupTasksList
func schedulerLoad(*scheduler.Scheduler, store.ReadTx) error

//go:linkname schedulerSetNode github.com/moby/swarmkit/v2/manager/scheduler.(*Scheduler).createOrUpdateNode
func schedulerSetNode(*scheduler.Scheduler, *api.Node)

//go:linkname schedulerSetTask github.com/moby/swarmkit/v2/manager/scheduler.(*Scheduler).updateTask
func schedulerSetTask(*scheduler.Scheduler, context.Context, *api.Task) bool //nolint:revive // the receiver comes first

//go:linkname schedulerDeleteTask github.com/moby/swarmkit/v2/manager/scheduler.(*Scheduler).deleteTask
func schedulerDeleteTask(*scheduler.Scheduler, *api.Task) bool

//go:linkname schedulerConfirm github.com/moby/swarmkit/v2/manager/scheduler.(*Scheduler).processPreassignedTasks
func schedulerConfirm(*scheduler.Scheduler, context.Context) //nolint:revive // the receiver comes first

//go:linkname schedulerPlace github.com/moby/swarmkit/v2/manager/scheduler.(*Scheduler).tick
func schedulerPlace(*scheduler.Scheduler, context.Context) //nolint:revive // the receiver comes first

const (
	// longestRest bounds the pause between two passes of the scheduler.
	longestRest = time.Second
	// schedulerPeriod is the time after which a pass makes up for one whose write has failed.
	schedulerPeriod = 5 * time.Second
)

// RunScheduler runs SwarmKit's scheduler, which assigns tasks to nodes. A pass follows at once
// when a change calls for one. Then the scheduler rests for as long as the pass took, so that the
// changes of a burst, or the tasks that fit nowhere, cannot take all the time.
func RunScheduler(ctx context.Context, s *store.MemoryStore) error {
	for ctx.Err() == nil {
		if err := schedule(ctx, s); err != nil {
			return err
		}
	}
	return nil
}

// schedule runs a scheduler until ctx is done, or until it must load the store again.
func schedule(ctx context.Context, s *store.MemoryStore) error {
	p := placer{Scheduler: scheduler.New(s), due: true, waiting: map[string]*api.Task{}}
	var changes chan events.Event
	cancel := func() {}
	err := s.Update(func(tx store.Tx) error { // the lock keeps changes from falling between the two
		changes, cancel = storewatch.Watch(s.WatchQueue(), state.EventCommit{},
			api.EventCreateTask{}, api.EventUpdateTask{}, api.EventDeleteTask{}, api.EventCreateNode{}, api.EventUpdateNode{}, api.EventDeleteNode{})
		for t := range storepeek.EachTask(tx) {
			p.track(t)
		}
		return schedulerLoad(p.Scheduler, tx)
	})
	defer cancel()
	if err != nil {
		return fmt.Errorf("load the scheduler: %w", err)
	}
	tick := time.NewTicker(schedulerPeriod)
	defer tick.Stop()
	var rest <-chan time.Time
	for committed := true; ; {
		if committed && rest == nil && p.due {
			if p.stale {
				return nil
			}
			began := time.Now()
			s.View(func(tx store.ReadTx) { p.requeue(ctx, tx) })
			schedulerConfirm(p.Scheduler, ctx)
			schedulerPlace(p.Scheduler, ctx)
			p.due, rest = false, time.After(min(time.Since(began), longestRest))
		}
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
			p.due = true
		case <-rest:
			rest = nil
		case e := <-changes:
			_, committed = e.(state.EventCommit)
			p.note(ctx, e)
		}
	}
}

// placer is a scheduler, and what the changes since its last pass call for.
type placer struct {
	*scheduler.Scheduler
	due   bool // a task may have found a place
	stale bool // it cannot follow a change: a node is gone, or a task reserves another amount
	// waiting has the tasks that wait for a node, by ID, as of the last event.
	waiting map[string]*api.Task
}

func awaitsNode(t *api.Task) bool {
	return t.NodeID == "" && t.Status.State == api.TaskStatePending && t.DesiredState <= api.TaskStateCompleted
}

func (p *placer) track(t *api.Task) {
	if awaitsNode(t) {
		p.waiting[t.ID] = t
	} else {
		delete(p.waiting, t.ID)
	}
}

// requeue puts the waiting tasks into the scheduler's queue again. SwarmKit forgets those that follow a
// failed write. It also forgets a task that fits nowhere if its service has a later spec version, and
// does not say why it waits, so such a task goes in without its version.
func (p *placer) requeue(ctx context.Context, tx store.ReadTx) {
	for id, known := range p.waiting {
		t, service := storepeek.Task(tx, id), storepeek.Service(tx, known.ServiceID)
		if t == nil || service == nil || t.Meta.Version != known.Meta.Version || !awaitsNode(t) {
			continue // an event is on its way
		}
		if t.SpecVersion != nil && !sameVersion(t.SpecVersion, service.SpecVersion) {
			t = t.Copy()
			hideVersion(t)
		}
		schedulerSetTask(p.Scheduler, ctx, t)
	}
}

// offer passes a new or changed task to the scheduler, and reports whether a pass is due.
func (p *placer) offer(ctx context.Context, t *api.Task) bool {
	p.track(t)
	if t.NodeID == "" && t.SpecVersion == nil && t.DesiredState > api.TaskStateCompleted && boundNode(t) == "" {
		t = shallow(t)
		t.SpecVersion = SpecVersion(t) // so that the scheduler ends it; see requeue
	}
	return schedulerSetTask(p.Scheduler, ctx, t) || t.Status.State == api.TaskStatePending
}

// note passes a change of the store to the scheduler.
func (p *placer) note(ctx context.Context, e events.Event) {
	due := false
	switch e := e.(type) {
	case api.EventCreateTask:
		due = p.offer(ctx, e.Task)
	case api.EventUpdateTask:
		due = p.offer(ctx, e.Task)
		p.stale = p.stale || reserved(&e.OldTask.Spec) != reserved(&e.Task.Spec)
	case api.EventDeleteTask:
		delete(p.waiting, e.Task.ID)
		due = schedulerDeleteTask(p.Scheduler, e.Task)
	case api.EventCreateNode:
		schedulerSetNode(p.Scheduler, e.Node)
		due = true
	case api.EventUpdateNode:
		schedulerSetNode(p.Scheduler, e.Node)
		due = true
	case api.EventDeleteNode:
		p.stale = true
	}
	p.due = p.due || due || p.stale
}
