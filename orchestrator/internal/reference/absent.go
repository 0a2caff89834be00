// SPDX-License-Identifier: BSD-2-Clause

package reference

import (
	"cmp"
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/restart"
	"satld/internal/model/taskstate"
	"satld/internal/model/traits"
	"satld/swarmspec"
)

// reportTime is how long a node that has returned may take to report what has become of its tasks.
const reportTime = 3 * time.Second

// absencePlanner decides about absent tasks (see liveness.Absent). An order to stop is final once its
// node has it, so such a task gets it only when a successor serves. If its node is back first, it stays instead.
type absencePlanner struct{ *snapshot }

func (a absencePlanner) plan() (changes []Change, next time.Time) {
	for _, sl := range a.slots {
		for _, t := range sl.absent {
			decided, at := a.decide(sl, t)
			changes, next = append(changes, decided...), earliest(next, at)
			if len(decided) > 0 {
				break // the decisions in a slot depend on each other
			}
		}
	}
	return changes, next
}

func (a absencePlanner) decide(sl *slot, t *api.Task) (changes []Change, next time.Time) {
	node, live := a.Nodes[t.NodeID], sl.live()
	giveUp := func() ([]Change, time.Time) {
		return []Change{{Reason: forAbsence.String(), Update: []*api.Task{stop(t, a.now)}, Unchanged: live}}, time.Time{}
	}
	if a.cannotReturn(sl, t) || recalled(t) && !a.isLastResort(t) {
		return giveUp()
	}
	if isDown(node) || recalled(t) {
		return nil, time.Time{} // it may still serve
	}
	// Its node is back.
	successors := slices.DeleteFunc(slices.Clone(live), func(o *api.Task) bool { return !a.alike(o, t) && !a.wouldShareData(o, t) })
	started := best(successors) >= fitStarting
	if started && fitness(t) < best(successors) {
		return giveUp()
	}
	wait := swarmspec.Time(node.Meta.UpdatedAt).Add(reportTime).Sub(a.now)
	reportIsDue := wait > 0 && wait <= reportTime
	if started && reportIsDue {
		// If the machine has restarted, the task is dead, and the successor's start must not be wasted.
		return nil, a.now.Add(wait)
	}
	return a.reinstate(sl, t, successors), time.Time{}
}

// cannotReturn reports whether an absent task has lost its slot, whatever becomes of its node.
func (a absencePlanner) cannotReturn(sl *slot, t *api.Task) bool {
	gone := a.Nodes[t.NodeID] == nil || ended(t)
	if gone || a.volumeLost(t) {
		return true
	}
	replaced := slices.ContainsFunc(sl.live(), func(o *api.Task) bool { return a.succeeds(sl, o, t) })
	return replaced || volumeTakenOver(sl, t)
}

// alike reports whether two tasks play the same part in their slot.
func (a absencePlanner) alike(o, t *api.Task) bool {
	return a.isCanary(o) == a.isCanary(t) && a.isOutdated(o) == a.outdated[t.ID]
}

// wouldShareData reports whether a task of another spec may start on an absent task's data as soon as it gets the
// node. That permission cannot be taken back, and the rollout may have to wait before it stops the old task.
func (a absencePlanner) wouldShareData(o, t *api.Task) bool {
	released := o.DesiredState == api.TaskStateRunning && o.Status.State < api.TaskStateAssigned
	follows := o.NodeID == "" && traits.OfTask(t).Pinned() // it learns of a directory only when it is allocated
	sameData := volumeBusy(o, t) || follows
	return released && sameData && !a.rollout.config.startFirst
}

// succeeds reports whether a live task does the work of an absent one.
func (a absencePlanner) succeeds(sl *slot, o, t *api.Task) bool {
	current, _ := replacement{a.snapshot, sl, forAbsence, t, o}.step()
	if current != stepStop {
		return false
	}
	onlyCanary := a.isCanary(o) && !a.isCanary(t)
	olderSpec := a.outdated[o.ID] && !a.outdated[t.ID]
	return !onlyCanary && !olderSpec
}

// volumeTakenOver reports whether a later task may have written to a volume that an absent one has open.
func volumeTakenOver(sl *slot, t *api.Task) bool {
	return traits.OfTask(t).Roams() && slices.ContainsFunc(sl.tasks, func(o *api.Task) bool {
		laterElsewhere := newestFirst(o, t) < 0 && o.NodeID != t.NodeID
		mayHaveRun := o.DesiredState >= api.TaskStateRunning && o.Status.State >= api.TaskStateAssigned
		return laterElsewhere && mayHaveRun
	})
}

// reinstate gives an absent task its slot back. It removes all successors, because the newest task of
// a slot has its restart budget, and counts their failures.
func (a absencePlanner) reinstate(sl *slot, t *api.Task, successors []*api.Task) []Change {
	const reason = "task's node is back"
	back := taskstate.With(t, func(state *taskstate.State) { state.Absent = false })
	changes := []Change{{Reason: reason, Update: []*api.Task{back}}}
	for _, o := range sl.tasks {
		stoppedLater := toldToStop(o) && newestFirst(o, t) < 0
		switch {
		case slices.Contains(successors, o):
			changes[0].Update = append(changes[0].Update, remove(o, a.now))
		case stoppedLater && a.alike(o, t):
			changes = append(changes, Change{Reason: reason, Update: []*api.Task{remove(o, a.now)}})
		default:
			continue
		}
		a.takeBudget(back, o)
	}
	return changes
}

// takeBudget gives a task what its successor has used of the budget, which may be that of a later spec version.
func (a absencePlanner) takeBudget(t, successor *api.Task) {
	version := a.specVersionOf(successor)
	bothCurrent := !a.outdated[t.ID] && sameVersion(version, a.Service.SpecVersion)
	if bothCurrent && !sameVersion(version, a.specVersionOf(t)) {
		// A new spec starts with a full budget.
		taskstate.Update(t, func(state *taskstate.State) {
			state.Origin.SpecVersion = version
			state.Restart.Used = restart.Tally{}
		})
	}
	used := a.tallyOf(successor)
	if used.Count > a.tallyOf(t).Count && sameVersion(version, a.specVersionOf(t)) {
		taskstate.Update(t, func(state *taskstate.State) { state.Restart.Used = overlay(state.Restart.Used, used) })
	}
}

// overlay returns a later tally, with the back-off and the times of an earlier one where it has none.
func overlay(earlier, later restart.Tally) restart.Tally {
	later.InRow = cmp.Or(later.InRow, earlier.InRow)
	if len(later.Times) == 0 {
		later.Times = earlier.Times
	}
	return later
}

// vacate returns a copy of a task that gives up its slot. It is told to stop, unless its node is only silent.
func (s *snapshot) vacate(t *api.Task) *api.Task {
	mayRun := occupies(t) && t.DesiredState == api.TaskStateRunning
	onlySilent := isDown(s.Nodes[t.NodeID]) && !s.volumeLost(t)
	if mayRun && onlySilent {
		return taskstate.With(t, func(state *taskstate.State) { state.Absent = true })
	}
	return stop(t, s.now)
}

func isDown(n *api.Node) bool { return n != nil && n.Status.State == api.NodeStatus_DOWN }
