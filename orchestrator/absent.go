// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/condition"
	"satld/internal/model/restart"
	"satld/internal/model/traits"
	"satld/internal/store/storepeek"
	"satld/orchestrator/internal/cause"
	"satld/orchestrator/internal/intent"
	"satld/orchestrator/internal/snapshot"
	"satld/orchestrator/internal/specs"
	"satld/orchestrator/internal/view"
	"satld/orchestrator/task"
	"satld/swarmspec"
)

// planAbsences decides about absent tasks (see liveness.Absent). An order to stop is final once its
// node has it, so such a task gets it only when a successor serves. If its node is back first, it stays instead.
func planAbsences(s *snapshot.Snapshot) (intents []intent.Intent) {
	for _, sl := range s.Slots {
		for _, t := range sl.Absent {
			decided, next := planAbsence(s, t)
			intents = append(append(intents, decided...), intent.Wait(next))
			if len(decided) > 0 {
				break // the decisions in a slot depend on each other
			}
		}
	}
	return intents
}

func planAbsence(s *snapshot.Snapshot, t *snapshot.Task) (_ []intent.Intent, next time.Time) {
	giveUp := intent.StopOf(cause.Absence, t)
	giveUp.With.Unchanged = t.Slot.Live
	if cannotReturn(s, t) || t.Has(cause.Recalled) && !snapshot.MayResume(t) {
		return []intent.Intent{giveUp}, time.Time{}
	}
	if view.IsDown(t.Node) || t.Has(cause.Recalled) {
		return nil, time.Time{} // it may still serve
	}
	// Its node is back.
	successors := t.Slot.Live.Only(func(o *snapshot.Task) bool { return alike(o, t) || wouldOverlap(o, t) })
	started := successors.Best() >= snapshot.Starting
	if started && t.Reported < successors.Best() {
		return []intent.Intent{giveUp}, time.Time{}
	}
	wait := swarmspec.Time(t.Node.Meta.UpdatedAt).Add(snapshot.ReportTime).Sub(s.Now)
	reportIsDue := wait > 0 && wait <= snapshot.ReportTime
	if started && reportIsDue {
		// If the machine has restarted, the task is dead, and the successor's start must not be wasted.
		return nil, s.Now.Add(wait)
	}
	return reinstate(t, successors), time.Time{}
}

// cannotReturn reports whether an absent task has lost its slot, whatever becomes of its node.
func cannotReturn(s *snapshot.Snapshot, t *snapshot.Task) bool {
	if t.Node == nil || t.Role == snapshot.Ended || t.Has(cause.VolumeLost) {
		return true
	}
	doesItsWork := func(o *snapshot.Task) bool {
		proven, _ := intent.Replace{Cause: cause.Absence, Slot: t.Slot, Old: snapshot.List{t}, Next: o}.Proven(s)
		onlyCanary := o.IsCanary() && !t.IsCanary()
		olderSpec := o.Outdated && !t.Outdated
		return proven && !onlyCanary && !olderSpec
	}
	return t.Slot.Live.Any(doesItsWork) || volumeTakenOver(t)
}

// alike reports whether a task plays the same part in its slot as an absent one.
func alike(o, t *snapshot.Task) bool {
	return o.IsCanary() == t.IsCanary() && o.HasOlderSpec() == t.Outdated
}

// wouldOverlap reports whether a task of another spec was told to start, although it must not run beside an absent
// one. That permission cannot be taken back, and the rollout may have to wait before it stops the old task.
func wouldOverlap(o, t *snapshot.Task) bool {
	return o.ToldToRun() && !t.Overlaps(cause.Update)
}

// volumeTakenOver reports whether a later task may have written to a volume that an absent one has open.
func volumeTakenOver(t *snapshot.Task) bool {
	return traits.OfTask(t.Task).Roams() && t.Slot.Tasks.Any(func(o *snapshot.Task) bool {
		laterElsewhere := snapshot.NewestFirst(o, t) < 0 && o.NodeID != t.NodeID
		mayHaveRun := task.Placed(o.Task) && !task.ToldToWait(o.Task)
		return laterElsewhere && mayHaveRun
	})
}

// reinstate gives an absent task its slot back. It removes all successors, because the newest task of
// a slot has its restart budget, and counts their failures.
func reinstate(t *snapshot.Task, successors snapshot.List) []intent.Intent {
	back, stop := t.Edit(), intent.RemovalOf(cause.NodeReturned, successors...)
	back.State.Absent, stop.With.Update = false, []*snapshot.Draft{back}
	intents := []intent.Intent{stop}
	for _, o := range t.Slot.Tasks {
		stoppedSuccessor := task.ToldToStop(o.Task) && snapshot.NewestFirst(o, t) < 0 && alike(o, t)
		if stoppedSuccessor {
			intents = append(intents, intent.RemovalOf(cause.NodeReturned, o))
		}
		if stoppedSuccessor || slices.Contains(successors, o) {
			takeBudget(back, o)
		}
	}
	return intents
}

// takeBudget gives a task what its successor has used of the budget, which may be that of a later spec version.
func takeBudget(t *snapshot.Draft, successor *snapshot.Task) {
	own, later := &t.State.Restart.Used, successor.Tally()
	if !specs.SameVersion(successor.Version(), specs.VersionOf(t.Task, &t.State)) {
		if t.Base.Outdated || !successor.HasCurrentVersion() {
			return
		}
		// A new spec starts with a full budget.
		t.State.Origin.SpecVersion, *own = successor.Version(), restart.Tally{}
	}
	if later.Count <= own.And(condition.Of(t.Task).Restarts).Count {
		return
	}
	later.InRow = cmp.Or(later.InRow, own.InRow)
	if len(later.Times) == 0 {
		later.Times = own.Times
	}
	*own = later
}

// Recall returns new values for the tasks of a Down node whose orders to stop are taken back, because their services
// have lost all other tasks since. They must be stored when the node returns, and before it gets its orders.
//
// A recalled task is absent, and never gets its slot back: Plan repeats the order as soon as it can.
func Recall(tx store.ReadTx, nodeID string, now time.Time) (tasks []*api.Task) {
	wasReplaced := func(t *api.Task) bool {
		return t.NodeID == nodeID && task.Canceled(t) && !task.MarkedForRemoval(t) && condition.Serving(t)
	}
	for _, serviceID := range servicesOf(slices.DeleteFunc(storepeek.TasksOn(tx, nodeID), func(t *api.Task) bool { return !wasReplaced(t) })) {
		v := view.Of(tx, serviceID, "")
		if v.Service == nil || v.Service.Spec.GetReplicated() == nil {
			continue
		}
		for _, t := range snapshot.New(v, now).Tasks {
			if wasReplaced(t.Task) && snapshot.MayResume(t) {
				back := t.Edit()
				back.DesiredState, back.State.Absent, back.State.Stop.OrderedAt = api.TaskStateRunning, true, now
				tasks = append(tasks, back.Encode())
			}
		}
	}
	return tasks
}

// servicesOf returns the IDs of the services of some tasks. Network attachments have none.
func servicesOf(tasks []*api.Task) []string {
	ids := map[string]bool{}
	for _, t := range tasks {
		ids[t.ServiceID] = true
	}
	delete(ids, "")
	return slices.Sorted(maps.Keys(ids))
}
