// SPDX-License-Identifier: BSD-2-Clause

package intent

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"slices"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/revision"
	"satld/internal/store/storepeek"
	"satld/internal/util/fault"
	"satld/orchestrator/internal/snapshot"
	"satld/orchestrator/internal/specs"
	"satld/orchestrator/internal/view"
)

// Change is applied to the store in full, or not at all if the objects that it is based on have changed.
type Change struct {
	Reason  string
	Service *api.Service // new value; nil: unchanged
	Update  []*api.Task  // new values
	Create  []*api.Task
	Delete  []*api.Task
	// Unchanged lists further tasks that the decision is based on.
	Unchanged []*api.Task

	reliesOn  *api.Task        // see guard.Verdict
	majority  []*api.Task      // likewise
	warn      bool             // see Write
	revisions revision.History // likewise
}

// Witnesses returns the tasks whose nodes must answer before changes are written, because their stops rely on them.
// One task that keeps serving is enough for all changes.
func Witnesses(changes []Change) (tasks []*api.Task) {
	if i := slices.IndexFunc(changes, func(c Change) bool { return c.reliesOn != nil }); i >= 0 {
		tasks = append(tasks, changes[i].reliesOn)
	}
	for _, c := range changes {
		tasks = append(tasks, c.majority...)
	}
	return tasks
}

// errChanged means that the store changed after the decision. Nothing was
// written.
var errChanged = errors.New("the store changed meanwhile")

// errServiceChanged is an errChanged that holds for all further changes of a plan.
var errServiceChanged = fmt.Errorf("the service was updated: %w", errChanged)

// Commit executes an intent in the transaction that its snapshot is from.
func Commit(tx store.Tx, s *snapshot.Snapshot, i Intent) error {
	result := Execute(s, i)
	if len(result.Refusals) > 0 {
		return fault.Conflict("cannot stop task %s: %v", result.Refusals[0].Task.ID, result.Refusals[0])
	}
	for _, c := range result.Changes {
		if err := c.apply(tx, s.View); err != nil {
			return err
		}
	}
	return nil
}

// Store writes changes, each in full or not at all. A change whose basis has
// changed in the store is dropped; the next plan decides again.
func Store(ctx context.Context, s *store.MemoryStore, v view.View, changes []Change, log *slog.Logger) error {
	return s.Batch(func(batch *store.Batch) error {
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
			c.log(ctx, log, v.Service)
		}
		return nil
	})
}

// apply writes the change in a transaction. It returns errChanged before it
// writes anything. The store sets the version of what it gets, so it gets copies.
func (c Change) apply(tx store.Tx, v view.View) error {
	if err := c.holds(tx, v); err != nil {
		return err
	}
	if c.Service != nil {
		if err := store.UpdateService(tx, new(*c.Service)); err != nil {
			return err
		}
	}
	if c.revisions != nil {
		if err := c.revisions.Save(tx, v.Service.ID); err != nil {
			return err
		}
	}
	for _, t := range c.Update {
		if err := store.UpdateTask(tx, new(*t)); err != nil {
			return err
		}
	}
	for _, t := range c.Create {
		if err := store.CreateTask(tx, new(*t)); err != nil {
			return err
		}
	}
	for _, t := range c.Delete {
		if err := store.DeleteTask(tx, t.ID); err != nil {
			return err
		}
	}
	return nil
}

// holds returns errChanged if the objects that the change is based on have
// changed: the service, the tasks it names, or the set of tasks in a slot that
// gets a new one.
func (c Change) holds(tx store.ReadTx, v view.View) error {
	if v.Service != nil {
		now := storepeek.Service(tx, v.Service.ID)
		if now == nil || now.Meta.Version != v.Service.Meta.Version {
			return errServiceChanged
		}
	}
	if v.Service == nil && len(v.Tasks) > 0 && storepeek.Service(tx, v.Tasks[0].ServiceID) != nil {
		return errChanged
	}
	for _, tasks := range [][]*api.Task{c.Update, c.Delete, c.Unchanged} {
		for _, t := range tasks {
			now := storepeek.Task(tx, t.ID)
			if now == nil || now.Meta.Version != t.Meta.Version {
				return errChanged
			}
		}
	}
	for _, t := range c.Create {
		var there iter.Seq[*api.Task]
		if specs.PerNode(v.Service) {
			there = storepeek.EachTaskOn(tx, t.NodeID)
		} else {
			there = slices.Values(storepeek.TasksIn(tx, t.ServiceID, t.Slot))
		}
		for o := range there {
			if o.ServiceID == t.ServiceID && !slices.ContainsFunc(v.Tasks, func(known *api.Task) bool { return known.ID == o.ID }) {
				return errChanged
			}
		}
	}
	return nil
}

// log logs an applied change. Changes of a rollout's state and exhausted
// budgets are what operators look for; everything else is debug output.
func (c Change) log(ctx context.Context, log *slog.Logger, service *api.Service) {
	level := slog.LevelDebug
	args := []any{"reason", c.Reason}
	if service != nil {
		args = append(args, "service", service.Spec.Annotations.Name)
	}
	for _, t := range c.Update {
		args = append(args, "task_id", t.ID)
		if c.warn {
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
	log.Log(ctx, level, "service updated", args...)
}
