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
	p := placer{Scheduler: scheduler.New(s), due: true}
	var changes chan events.Event
	cancel := func() {}
	err := s.Update(func(tx store.Tx) error { // the lock keeps changes from falling between the two
		changes, cancel = storewatch.Watch(s.WatchQueue(), state.EventCommit{},
			api.EventCreateTask{}, api.EventUpdateTask{}, api.EventDeleteTask{}, api.EventCreateNode{}, api.EventUpdateNode{}, api.EventDeleteNode{})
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
}

// note passes a change of the store to the scheduler.
func (p *placer) note(ctx context.Context, e events.Event) {
	due := false
	switch e := e.(type) {
	case api.EventCreateTask:
		due = schedulerSetTask(p.Scheduler, ctx, e.Task) || e.Task.Status.State == api.TaskStatePending
	case api.EventUpdateTask:
		due = schedulerSetTask(p.Scheduler, ctx, e.Task) || e.Task.Status.State == api.TaskStatePending
		p.stale = p.stale || reserved(&e.OldTask.Spec) != reserved(&e.Task.Spec)
	case api.EventDeleteTask:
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
