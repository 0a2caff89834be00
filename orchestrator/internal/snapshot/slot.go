// SPDX-License-Identifier: BSD-2-Clause

package snapshot

import (
	"cmp"
	"slices"
	"strings"

	"satld/internal/model/taskstate"
	"satld/orchestrator/internal/placement"
	"satld/orchestrator/internal/specs"
	"satld/orchestrator/internal/view"
	"satld/orchestrator/task"
	"satld/swarmspec"
)

// List is a list of tasks.
type List []*Task

// First returns the first task that matches, or nil.
func (l List) First(matches func(*Task) bool) *Task {
	if i := slices.IndexFunc(l, matches); i >= 0 {
		return l[i]
	}
	return nil
}

// Any reports whether a task matches.
func (l List) Any(matches func(*Task) bool) bool { return slices.ContainsFunc(l, matches) }

// Only returns the tasks that match.
func (l List) Only(matches func(*Task) bool) (found List) {
	for _, t := range l {
		if matches(t) {
			found = append(found, t)
		}
	}
	return found
}

// Without returns the tasks except one.
func (l List) Without(t *Task) List { return l.Only(func(o *Task) bool { return o != t }) }

// Runs reports whether a task is RUNNING.
func (l List) Runs() bool { return l.Any((*Task).Runs) }

// Best returns the highest reported role.
func (l List) Best() (best Role) {
	for _, t := range l {
		best = max(best, t.Reported)
	}
	return best
}

// Fittest returns the first task with that role, or nil.
func (l List) Fittest() *Task {
	best := l.Best()
	return l.First(func(t *Task) bool { return t.Reported == best })
}

// NewestFirst orders tasks by their creation.
func NewestFirst(a, b *Task) int { return task.NewestFirst(a.Task, b.Task) }

// Key identifies a slot: by number, or by node for a global service.
type Key struct {
	Number uint64
	NodeID string
}

func (k Key) compare(o Key) int {
	return cmp.Or(cmp.Compare(k.Number, o.Number), strings.Compare(k.NodeID, o.NodeID))
}

// Slot is the place of one replica. It holds one task at a time, or two while a successor takes over.
type Slot struct {
	Key
	Tasks    List // newest first, without StandIns and Gone
	Live     List // those of Tasks that are live
	StandIns List
	Gone     List // marked for removal
	Absent   List // those of all whose nodes went Down
	Stopping List // those of all that were told to stop and may still run
	Surplus  bool // it is to be removed, because there are more slots than replicas

	s *Snapshot
}

func (s *Snapshot) sortIntoSlots() {
	perNode, byKey := specs.PerNode(s.Service), map[Key]*Slot{}
	for _, t := range s.Tasks {
		key := Key{Number: t.Task.Slot}
		if perNode {
			key = Key{NodeID: t.NodeID}
		}
		if byKey[key] == nil {
			byKey[key] = &Slot{Key: key, s: s}
			s.Slots = append(s.Slots, byKey[key])
		}
		byKey[key].add(t)
	}
	slices.SortFunc(s.Slots, func(a, b *Slot) int { return a.compare(b.Key) })
	for _, sl := range s.Slots {
		slices.SortFunc(sl.Tasks, NewestFirst)
		sl.Live = sl.Tasks.Only(func(t *Task) bool { return t.Live })
		s.Live = append(s.Live, sl.Live...)
	}
}

func (sl *Slot) add(t *Task) {
	t.Slot = sl
	switch {
	case task.MarkedForRemoval(t.Task):
		sl.Gone = append(sl.Gone, t)
	case t.StandsIn():
		sl.StandIns = append(sl.StandIns, t)
	default:
		sl.Tasks = append(sl.Tasks, t)
	}
	if t.Absent() {
		sl.Absent = append(sl.Absent, t)
	}
	if t.Stopping() {
		sl.Stopping = append(sl.Stopping, t)
	}
}

// Last returns the newest task, or nil if all are marked for removal.
func (sl *Slot) Last() *Task {
	if len(sl.Tasks) == 0 {
		return nil
	}
	return sl.Tasks[0]
}

// StandInFor returns the stand-in of a task, or nil.
func (sl *Slot) StandInFor(t *Task) *Task {
	return sl.StandIns.First(func(o *Task) bool { return o.State.Drain.StandsInFor == t.ID })
}

// ReplacedBy returns the task that a stand-in is to take over from, or nil.
func (sl *Slot) ReplacedBy(standIn *Task) *Task {
	return sl.Tasks.First(func(t *Task) bool { return t.ID == standIn.State.Drain.StandsInFor })
}

// Occupied reports whether a slot needs no new task: it has one, its last task
// must have no successor, or the rollout will create one.
func (sl *Slot) Occupied() bool {
	last := sl.Last()
	if last == nil {
		return false
	}
	if len(sl.Live) > 0 {
		return true
	}
	own := &last.State.Restart
	if own.End != taskstate.NoEnd {
		return !runsAgain(last)
	}
	if last.Outdated {
		rolloutFillsIt := !sl.s.Rollout.Paused() && !sl.s.UpdateIsHeld()
		return own.Exhausted() || rolloutFillsIt
	}
	// A new spec starts with a full budget (case budget-2).
	return own.Exhausted() && last.HasCurrentVersion()
}

// runsAgain reports whether a migration was deployed again after the last task of a slot had failed.
func runsAgain(last *Task) bool {
	if !last.s.Migration || last.Outdated || last.Completed() {
		return false
	}
	return !last.HasCurrentVersion()
}

// InScope reports whether rollouts work on a slot.
func (sl *Slot) InScope() bool {
	if sl.Surplus || len(sl.Tasks) == 0 {
		return false
	}
	s, n := sl.s, sl.s.Nodes[sl.NodeID]
	return !s.Global || s.Accepts(n) && placement.Allows(s.Service.Spec.Task.Placement, n)
}

// Reboots reports whether the node of a global service's slot shuts down, and has not been given up.
func (sl *Slot) Reboots() bool {
	n := sl.s.Nodes[sl.NodeID]
	return n != nil && swarmspec.ShutsDown(n) && !view.IsDown(n)
}
