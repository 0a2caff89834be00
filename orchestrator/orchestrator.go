// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"context"
	"fmt"
	"log/slog"
	"slices"
	"time"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/liveness"
	"satld/internal/model/taskstate"
	"satld/internal/store/limits"
	"satld/internal/store/storepeek"
	"satld/internal/store/storewatch"
	"satld/internal/util/loop"
	"satld/orchestrator/internal/intent"
	"satld/orchestrator/internal/placement"
	"satld/orchestrator/internal/view"
	"satld/orchestrator/task"
)

const (
	// fullPeriod is the time between two full passes, which look at all
	// services, if they are cheap. They limit the harm of a missed event to a short delay.
	fullPeriod = time.Second
	// retryWait is the wait after a write that failed or whose outcome is
	// unknown.
	retryWait = 200 * time.Millisecond
	// limitRetry is the wait after there was no room for tasks.
	limitRetry = 5 * time.Second
	// limitWarning is the time between warnings that there is no room for tasks.
	limitWarning = time.Minute
	// maxRounds is how often a service is planned before the others get their
	// turn.
	maxRounds = 16
)

// Orchestrator looks after the services in the store while this node leads.
type Orchestrator struct {
	// Allocate, unless nil, may allocate tasks of a service before they are created, which saves
	// a write for each. It may assign their fields, but not modify what these refer to.
	Allocate func(*api.Service, []*api.Task)
	// Liveness, unless nil, finds the nodes that are lost but not Down yet. No stop relies on their tasks.
	Liveness *liveness.Checker

	store  *store.MemoryStore
	leader string
	log    *slog.Logger
	steps  stepDetector
	period time.Duration // between full passes
}

// New returns an orchestrator; Run starts it. leader is the ID of this node. It
// never counts as down.
func New(s *store.MemoryStore, leader string, log *slog.Logger) *Orchestrator {
	return &Orchestrator{store: s, leader: leader, log: log, steps: stepDetector{base: time.Now()}, period: fullPeriod}
}

// Run looks after the services until ctx is done. A change in the store
// triggers a look at the services concerned; all services are looked at once a
// second, or less often if that takes long.
func (o *Orchestrator) Run(ctx context.Context) error {
	watch := storewatch.Collect(o.store.WatchQueue(), (*news).note,
		api.EventCreateService{}, api.EventUpdateService{}, api.EventDeleteService{},
		api.EventCreateTask{}, api.EventUpdateTask{}, api.EventDeleteTask{},
		api.EventCreateNode{}, api.EventUpdateNode{}, api.EventDeleteNode{},
	)
	defer watch.Cancel()
	a := &agenda{services: map[string]time.Time{}}
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return ctx.Err()
		case <-watch.Changed:
		case <-timer.C:
		}
		a.add(watch.Take(), o.store, time.Now())
		o.pass(ctx, a)
		timer.Reset(time.Until(a.first(time.Now())))
	}
}

// pass looks at everything that is due.
func (o *Orchestrator) pass(ctx context.Context, a *agenda) {
	begun := time.Now()
	if !a.full.After(begun) {
		history := o.full(ctx, a, begun)
		a.full, a.created = begun.Add(storewatch.FullPassWait(o.period, time.Since(begun))), 0
		o.deleteTasks(ctx, history)
	}
	if a.untidy != nil && !a.tidy.After(begun) {
		o.tidy(ctx, a.untidy)
		a.untidy, a.tidy = nil, time.Time{}
	}
	for _, id := range a.due(begun) {
		next, err := o.settle(ctx, a, id)
		if ctx.Err() != nil {
			return
		}
		if cerrdefs.IsResourceExhausted(err) {
			if time.Since(a.warned) > limitWarning {
				a.warned = time.Now()
				o.log.Warn("cannot create tasks", "service_id", id, "err", err)
			}
			a.schedule(id, time.Now().Add(limitRetry))
			continue
		}
		if err != nil {
			// The outcome may be unknown, so the service is read again.
			a.schedule(id, time.Now().Add(retryWait))
			if !cerrdefs.IsUnavailable(err) {
				o.log.Error("cannot update service; will retry", "service_id", id, "err", err)
			}
			continue
		}
		if !next.IsZero() {
			a.schedule(id, next)
		}
	}
}

// full schedules a look at each service that needs changes, now or later. It
// returns the changes that delete removed tasks, and keep the task history within its limit.
func (o *Orchestrator) full(ctx context.Context, a *agenda, now time.Time) (history []Change) {
	var views map[string]View
	o.store.View(func(tx store.ReadTx) { views, history = view.All(tx, o.leader), planRemoved(storepeek.EachTask(tx)) })
	for id, v := range views {
		if slices.Contains(a.fresh, id) {
			continue
		}
		result := o.plan(ctx, a, v)
		switch next := result.Next; {
		case len(result.Changes) > 0:
			a.schedule(id, now)
		case view.DependsOnOthers(v):
			a.schedule(id, loop.Earliest(next, now.Add(o.period)))
		case !next.IsZero():
			a.schedule(id, next)
		}
	}
	return append(history, planHistory(views, limits.History().Bytes, now)...)
}

// tidy deletes tasks of some services, because in a large cluster the next full pass may be a minute away.
func (o *Orchestrator) tidy(ctx context.Context, serviceIDs map[string]bool) {
	var removed []Change
	views := map[string]View{}
	o.store.View(func(tx store.ReadTx) {
		for id := range serviceIDs {
			views[id] = view.Bare(tx, id)
			removed = append(removed, planRemoved(slices.Values(views[id].Tasks))...)
		}
	})
	o.deleteTasks(ctx, append(removed, planHistory(views, limits.History().Bytes, time.Now())...))
}

// deleteTasks applies deletions. If that fails, the next full pass repeats them.
func (o *Orchestrator) deleteTasks(ctx context.Context, changes []Change) {
	if len(changes) == 0 {
		return
	}
	if err := intent.Store(ctx, o.store, View{}, changes, o.log); err != nil && ctx.Err() == nil && !cerrdefs.IsUnavailable(err) {
		o.log.Warn("cannot delete task history; will retry", "err", err)
	}
}

// observe adds to a view what the leader knows beside the store. It may start to ping nodes.
func (o *Orchestrator) observe(ctx context.Context, v *View, now time.Time) {
	v.Stepped, v.Elected = o.steps.observe(now.Round(0), now.Sub(o.steps.base)), o.steps.base
	v.Unreachable = map[string]bool{}
	lost := map[string]bool{} // by node ID, so that a plan has one answer for each
	for _, t := range v.Tasks {
		if t.DesiredState != api.TaskStateRunning || !task.Occupies(t) || view.IsDown(v.Nodes[t.NodeID]) {
			continue
		}
		if _, asked := lost[t.NodeID]; !asked {
			lost[t.NodeID] = o.Liveness.Unreachable(ctx, t.NodeID)
		}
		if lost[t.NodeID] || t.Status.State == api.TaskStateRunning && o.Liveness.Disowned(t.ID) {
			v.Unreachable[t.ID] = true
		}
	}
}

// plan plans a service at the current time.
func (o *Orchestrator) plan(ctx context.Context, a *agenda, v View) intent.Result {
	now := time.Now()
	o.observe(ctx, &v, now)
	result := Plan(v, now)
	if len(v.Unreachable) > 0 { // no event says that a node answers again
		result.Next = loop.Earliest(result.Next, loop.Later(now.Add(fullPeriod), a.routine))
	}
	return result
}

// confirm reports whether the tasks that the changes rely on are still there. A machine may
// have been lost a moment ago.
func (o *Orchestrator) confirm(ctx context.Context, changes []Change) bool {
	for _, t := range intent.Witnesses(changes) {
		if !o.Liveness.Confirm(ctx, t.NodeID) || !o.Liveness.Vouched(ctx, t.ID) {
			return false
		}
	}
	return true
}

// settle plans and writes until nothing is left to do for a service. It returns
// the time of the next look, zero if that is the next change in the store.
func (o *Orchestrator) settle(ctx context.Context, a *agenda, serviceID string) (time.Time, error) {
	for range maxRounds {
		if err := ctx.Err(); err != nil {
			return time.Time{}, err
		}
		var v View
		o.store.View(func(tx store.ReadTx) { v = view.Of(tx, serviceID, o.leader) })
		result := o.plan(ctx, a, v)
		changes, next := result.Changes, result.Next
		if len(changes) == 0 {
			for _, r := range result.Refusals {
				o.log.Debug("stop refused", "task_id", r.Task.ID, "cause", r.Cause, "reason", r)
			}
			a.charge(v, time.Now())
			if view.DependsOnOthers(v) {
				next = loop.Earliest(next, loop.Later(time.Now().Add(o.period), a.routine))
			}
			return next, nil
		}
		if !o.confirm(ctx, changes) {
			return time.Now(), nil // the next plan does without that node
		}
		o.allocate(v, changes)
		if err := intent.Store(ctx, o.store, v, changes, o.log); err != nil {
			return time.Time{}, fmt.Errorf("write service %s: %w", serviceID, err)
		}
	}
	o.log.Warn("service does not settle; will retry", "service_id", serviceID, "rounds", maxRounds)
	return time.Now().Add(retryWait), nil
}

// allocate passes the tasks that changes create to o.Allocate.
func (o *Orchestrator) allocate(v View, changes []Change) {
	var created []*api.Task
	for _, c := range changes {
		created = append(created, c.Create...)
	}
	if o.Allocate != nil && len(created) > 0 {
		o.Allocate(v.Service, created)
	}
}

// MayReplace calls the function MayReplace for a task in the store, and records
// the grant there, so that the next leader knows of it. After an error the task
// stays withdrawn, and its node asks again.
func (o *Orchestrator) MayReplace(ctx context.Context, taskID string) (bool, error) {
	if err := ctx.Err(); err != nil {
		return false, err
	}
	decide := func(tx store.ReadTx) (t *api.Task, may, grant bool) {
		t = store.GetTask(tx, taskID)
		if t == nil {
			return nil, true, false // already removed
		}
		may, grant = MayReplace(view.Of(tx, t.ServiceID, o.leader), taskID, time.Now())
		return t, may, grant
	}
	var may, grant bool
	o.store.View(func(tx store.ReadTx) { _, may, grant = decide(tx) })
	if !grant {
		return may, nil
	}
	err := o.store.Update(func(tx store.Tx) error {
		var t *api.Task
		t, may, grant = decide(tx)
		if !grant {
			return nil
		}
		taskstate.Update(t, func(state *taskstate.State) { state.Stop.GrantedAt = time.Now() })
		return store.UpdateTask(tx, t)
	})
	if err != nil {
		return false, fmt.Errorf("grant the replacement of task %s: %w", taskID, err)
	}
	return may, nil
}

// Schedule assigns tasks to nodes until ctx is done. origin returns the ID of the node on which a stack was last
// deployed, or "", and the specs of its running deploys.
func Schedule(ctx context.Context, s *store.MemoryStore, origin func(tx store.ReadTx, stack string) (string, []*api.ServiceSpec)) error {
	placement.Run(ctx, s, origin)
	return nil
}
