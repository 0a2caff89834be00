// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	cerrdefs "github.com/containerd/errdefs"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/liveness"
	"satld/internal/store/limits"
	"satld/internal/store/storepeek"
	"satld/internal/store/storewatch"
	"satld/internal/util/loop"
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
// never counts as down; see asSeenBy.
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
	o.store.View(func(tx store.ReadTx) { views, history = allViews(tx, o.leader), planRemoved(storepeek.EachTask(tx)) })
	for id, v := range views {
		if slices.Contains(a.fresh, id) {
			continue
		}
		changes, next := o.plan(ctx, v)
		switch {
		case len(changes) > 0:
			a.schedule(id, now)
		case v.dependsOnOthers():
			a.schedule(id, earliest(next, now.Add(o.period)))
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
			views[id] = bareView(tx, id)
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
	if err := o.write(ctx, View{}, changes); err != nil && ctx.Err() == nil && !cerrdefs.IsUnavailable(err) {
		o.log.Warn("cannot delete task history; will retry", "err", err)
	}
}

// plan calls Plan with the current time, and with what the leader knows beside the store.
func (o *Orchestrator) plan(ctx context.Context, v View) ([]Change, time.Time) {
	now := time.Now()
	v.Stepped = o.steps.observe(now.Round(0), now.Sub(o.steps.base))
	v.elected = o.steps.base
	var again time.Time
	known := map[string]bool{} // so that a plan has one answer for each task
	v.unreachable = func(t *api.Task) bool {
		if _, ok := known[t.ID]; !ok {
			started := t.Status.State >= api.TaskStateRunning
			known[t.ID] = o.Liveness.Unreachable(ctx, t.NodeID) || started && o.Liveness.Disowned(t.ID)
		}
		if known[t.ID] {
			again = now.Add(fullPeriod) // no event says that it answers again
		}
		return known[t.ID]
	}
	changes, next := Plan(v, now)
	return changes, earliest(next, again)
}

// confirm reports whether the tasks that the changes rely on are still there. A machine may
// have been lost a moment ago.
func (o *Orchestrator) confirm(ctx context.Context, changes []Change) bool {
	var tasks []*api.Task
	if i := slices.IndexFunc(changes, func(c Change) bool { return c.reliesOn != nil }); i >= 0 {
		tasks = append(tasks, changes[i].reliesOn)
	}
	for _, c := range changes {
		tasks = append(tasks, c.majority...)
	}
	for _, t := range tasks {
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
		o.store.View(func(tx store.ReadTx) { v = viewOf(tx, serviceID, o.leader) })
		changes, next := o.plan(ctx, v)
		if len(changes) == 0 {
			a.charge(v, time.Now())
			if v.dependsOnOthers() {
				next = earliest(next, loop.Later(time.Now().Add(o.period), a.routine))
			}
			return next, nil
		}
		if !o.confirm(ctx, changes) {
			return time.Now(), nil // the next plan does without that node
		}
		o.allocate(v, changes)
		if err := o.write(ctx, v, changes); err != nil {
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

// write applies changes, each in full or not at all. A change whose basis has
// changed in the store is dropped; the next plan decides again.
func (o *Orchestrator) write(ctx context.Context, v View, changes []Change) error {
	return o.store.Batch(func(batch *store.Batch) error {
		for _, c := range changes {
			if err := ctx.Err(); err != nil {
				return err
			}
			err := batch.Update(func(tx store.Tx) error { return c.apply(tx, v) })
			switch {
			case errors.Is(err, errServiceChanged):
				return nil // it holds for all further changes
			case errors.Is(err, errChanged):
				continue
			case err != nil:
				return err
			}
			o.logChange(v, c)
		}
		return nil
	})
}

// logChange logs an applied change. Changes of a rollout's state and exhausted
// budgets are what operators look for; everything else is debug output.
func (o *Orchestrator) logChange(v View, c Change) {
	level := slog.LevelDebug
	args := []any{"reason", c.Reason}
	if v.Service != nil {
		args = append(args, "service", v.Service.Spec.Annotations.Name)
	}
	for _, t := range c.Update {
		args = append(args, "task_id", t.ID)
		if c.exhaustsBudget {
			level = slog.LevelWarn
			args = append(args, "err", t.Status.Err)
		}
	}
	if c.Service != nil {
		level = slog.LevelInfo
	}
	for _, t := range c.Create {
		args = append(args, "new_task_id", t.ID)
	}
	o.log.Log(context.Background(), level, "service updated", args...)
}
