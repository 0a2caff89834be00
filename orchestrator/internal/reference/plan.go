// SPDX-License-Identifier: BSD-2-Clause

package reference

import (
	"errors"
	"fmt"
	"iter"
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/revision"
	"satld/internal/store/storepeek"
)

// Change is applied to the store in full, or not at all if the objects that it
// is based on have changed.
type Change struct {
	Reason  string
	Service *api.Service // new value; nil: unchanged
	Update  []*api.Task  // new values
	Create  []*api.Task
	Delete  []*api.Task
	// Unchanged lists further tasks that the decision is based on.
	Unchanged []*api.Task

	// reliesOn is the task that keeps serving when the change stops others. Its node must answer first.
	reliesOn *api.Task
	// majority has the members that keep serving when the change stops one. Their nodes must answer too.
	majority []*api.Task
	// exhaustsBudget is set if the change leaves a slot empty, because its restart budget is exhausted.
	exhaustsBudget bool
	// revisions are those of the service. They are saved unless they are nil.
	revisions revision.History
}

// Plan returns the changes that a service needs now or, if it needs none, the
// time of the next look; zero means the next change in the store. Once the
// changes are applied, Plan may return more: the first planner that has
// anything to do decides alone.
func Plan(v View, now time.Time) (changes []Change, next time.Time) {
	if v.Service == nil {
		return planOrphans(v), time.Time{}
	}
	if !managed(v.Service) {
		return newJobPlanner(v, now).plan()
	}
	s := newSnapshot(v, now)
	for _, plan := range []func() ([]Change, time.Time){
		clockPlanner{s}.plan,
		migrationPlanner{s}.plan,
		absencePlanner{s}.plan,
		canaryPlanner{s}.plan,
		relabelPlanner{s}.plan,
		resizePlanner{s}.plan,
		restartPlanner{s}.plan,
		crowdingPlanner{s}.plan,
		func() ([]Change, time.Time) { return newRolloutPlanner(s).plan() }, // examines all slots, so not before its turn
		drainPlanner{s}.plan,
		reliefPlanner{s}.plan,
		replicaPlanner{s}.plan,
		balancePlanner{s}.plan,
	} {
		changes, at := plan()
		if changes = s.allowedStops(changes); len(changes) > 0 {
			return changes, time.Time{}
		}
		next = earliest(next, at)
	}
	inDoubt := func(t *api.Task) bool { return s.awaitsReport(t) && !serving(t) }
	if s.quorum().stale || slices.ContainsFunc(s.Tasks, inDoubt) {
		next = earliest(next, now.Add(reportTime))
	}
	return nil, next
}

// allowedStops is the one check of all stops. It drops the changes that would cost the quorum or the last serving task.
func (s *snapshot) allowedStops(changes []Change) []Change { return s.spareLast(s.keepQuorum(changes)) }

// mustStay reports whether allowedStops would drop a change that only stops t.
func (s *snapshot) mustStay(t *api.Task) bool { return s.spared(t) || s.holdsQuorum(t) }

// errChanged means that the store changed after the decision. Nothing was
// written.
var errChanged = errors.New("the store changed meanwhile")

// errServiceChanged is an errChanged that holds for all further changes of a plan.
var errServiceChanged = fmt.Errorf("the service was updated: %w", errChanged)

// apply writes the change in a transaction. It returns errChanged before it
// writes anything.
func (c Change) apply(tx store.Tx, v View) error {
	if err := c.holds(tx, v); err != nil {
		return err
	}
	if c.Service != nil {
		if err := store.UpdateService(tx, shallow(c.Service)); err != nil {
			return err
		}
	}
	if c.revisions != nil {
		if err := c.revisions.Save(tx, v.Service.ID); err != nil {
			return err
		}
	}
	for _, t := range c.Update {
		if err := store.UpdateTask(tx, shallow(t)); err != nil {
			return err
		}
	}
	for _, t := range c.Create {
		if err := store.CreateTask(tx, shallow(t)); err != nil {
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

// shallow returns a copy for a write. The store sets its version, and keeps a deep copy of its own.
func shallow[T any](object *T) *T {
	c := *object
	return &c
}

// holds returns errChanged if the objects that the change is based on have
// changed: the service, the tasks it names, or the set of tasks in a slot that
// gets a new one.
func (c Change) holds(tx store.ReadTx, v View) error {
	if v.Service != nil {
		now := storepeek.Service(tx, v.Service.ID)
		if now == nil || now.Meta.Version != v.Service.Meta.Version {
			return errServiceChanged
		}
	}
	if v.Service == nil && len(v.Tasks) > 0 && storepeek.Service(tx, v.Tasks[0].ServiceID) != nil {
		return errChanged
	}
	for _, tasks := range [][]*api.Task{c.Update, c.Delete, c.Unchanged, c.majority} {
		for _, t := range tasks {
			now := storepeek.Task(tx, t.ID)
			if now == nil || now.Meta.Version != t.Meta.Version {
				return errChanged
			}
		}
	}
	for _, t := range c.Create {
		var there iter.Seq[*api.Task]
		if perNode(v.Service) {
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
