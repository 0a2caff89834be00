// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"slices"
	"strconv"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/liveness"
	"satld/swarmspec"
)

// reportTime is how long a node that has returned may take to report what has become of its tasks.
const reportTime = 3 * time.Second

// absencePlanner decides about absent tasks (see liveness.Absent). An order to stop cannot be taken
// back, so such a task gets it only once a successor serves. If its node is back first, it stays instead.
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
	successors := slices.DeleteFunc(slices.Clone(live), func(o *api.Task) bool { return !a.alike(o, t) })
	started := best(successors) >= fitStarting
	switch {
	case node == nil, ended(t), label(t, LabelVolumeLost) != "":
	case slices.ContainsFunc(live, func(o *api.Task) bool { return a.succeeds(o, t) }):
	case a.lostVolume(sl, t):
	case isDown(node):
		return nil, time.Time{}
	case started && fitness(t) < best(successors):
	default:
		// If the machine has restarted, the task is dead, and the successor's start must not be wasted.
		if wait := swarmspec.Time(node.Meta.UpdatedAt).Add(reportTime).Sub(a.now); started && wait > 0 && wait <= reportTime {
			return nil, a.now.Add(wait)
		}
		return a.reinstate(sl, t, successors), time.Time{}
	}
	return []Change{{Reason: "absent task is replaced", Update: []*api.Task{stop(t, a.now)}, Unchanged: live}}, time.Time{}
}

// alike reports whether two tasks play the same part in their slot.
func (a absencePlanner) alike(o, t *api.Task) bool {
	return isCanary(o) == isCanary(t) && IsOutdated(o, a.Service, a.Nodes[o.NodeID]) == a.outdated[t.ID]
}

// succeeds reports whether a live task does the work of an absent one.
func (a absencePlanner) succeeds(o, t *api.Task) bool {
	return sound(o) && a.reaches(o) && (!isCanary(o) || isCanary(t)) && (!a.outdated[o.ID] || a.outdated[t.ID])
}

// lostVolume reports whether a later task may have written to a volume that an absent one has open.
func (s *snapshot) lostVolume(sl *slot, t *api.Task) bool {
	return swarmspec.SharesVolume(t) && slices.ContainsFunc(sl.tasks, func(o *api.Task) bool {
		return newestFirst(o, t) < 0 && o.NodeID != t.NodeID && o.DesiredState >= api.TaskStateRunning && o.Status.State >= api.TaskStateAssigned
	})
}

// reinstate gives an absent task its slot back. It removes all successors, because the newest task of
// a slot has its restart budget, and counts their failures.
func (a absencePlanner) reinstate(sl *slot, t *api.Task, successors []*api.Task) []Change {
	const reason = "task's node is back"
	back := t.Copy()
	delete(back.Annotations.Labels, liveness.LabelAbsent)
	changes := []Change{{Reason: reason, Update: []*api.Task{back}}}
	for _, o := range sl.tasks {
		switch {
		case slices.Contains(successors, o):
			changes[0].Update = append(changes[0].Update, remove(o, a.now))
		case o.DesiredState > api.TaskStateRunning && newestFirst(o, t) < 0 && a.alike(o, t):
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
	version := SpecVersion(successor)
	if !a.outdated[t.ID] && sameVersion(version, a.Service.SpecVersion) && !sameVersion(version, SpecVersion(t)) {
		setLabel(t, labelSpecVersion, strconv.FormatUint(version.Index, 10))
		for _, key := range []string{LabelCount, labelInRow, LabelTimes} {
			delete(t.Annotations.Labels, key)
		}
	}
	if used := tallyOf(successor); used.Count > tallyOf(t).Count && sameVersion(version, SpecVersion(t)) {
		writeTally(used, t)
	}
}

// vacate returns a copy of a task that gives up its slot. It is told to stop, unless its node is only silent.
func (s *snapshot) vacate(t *api.Task) *api.Task {
	if !isDown(s.Nodes[t.NodeID]) || !occupies(t) || t.DesiredState != api.TaskStateRunning || label(t, LabelVolumeLost) != "" {
		return stop(t, s.now)
	}
	t = t.Copy()
	setLabel(t, liveness.LabelAbsent, "true")
	return t
}

func isDown(n *api.Node) bool { return n != nil && n.Status.State == api.NodeStatus_DOWN }
