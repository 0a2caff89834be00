// SPDX-License-Identifier: BSD-2-Clause

package guard

import (
	"maps"
	"slices"

	"satld/internal/model/traits"
	"satld/orchestrator/internal/cause"
	"satld/orchestrator/internal/snapshot"
	"satld/orchestrator/task"
)

// ruling is what a cause says about the stop of the last task.
type ruling int

const (
	undecided ruling = iota // another cause of the task may allow it
	goes
	stays
)

func goesIf(holds bool) ruling {
	if holds {
		return goes
	}
	return stays
}

// exceptions lists the causes for which a task may stop although no other serves then. The first that decides wins,
// so those that always let it go come first.
var exceptions = [...]struct {
	cause cause.Cause
	rule  func(*snapshot.Snapshot, *snapshot.Task) ruling
}{
	{cause.VolumeLost, func(*snapshot.Snapshot, *snapshot.Task) ruling { return goes }},
	{cause.Recalled, func(_ *snapshot.Snapshot, t *snapshot.Task) ruling { return goesIf(!snapshot.MayResume(t)) }},
	{cause.Absence, func(_ *snapshot.Snapshot, t *snapshot.Task) ruling { return goesIf(traits.OfTask(t.Task).Roams()) }},
	{cause.Update, inUpdate},
	{cause.Drain, inDrain},
	{cause.Misplaced, mustLeave},
	{cause.Ineligible, mustLeave},
}

// mayGoLast reports whether the user has asked for the stop of a task, even if no other serves then. Beside the cause
// of the stop, each other one of the task counts: an update that stops all replicas at once does not wait because one of them is also drained.
func mayGoLast(s *snapshot.Snapshot, t *snapshot.Task, c cause.Cause) bool {
	if s.Stopped() {
		return true
	}
	for _, e := range exceptions {
		if e.cause != c && !t.Has(e.cause) {
			continue
		}
		if r := e.rule(s, t); r != undecided {
			return r == goes
		}
	}
	return false
}

func inUpdate(s *snapshot.Snapshot, t *snapshot.Task) ruling {
	if replacesAllAtOnce(s, t) || t.Slot.HasCompleted() { // in the latter case, the service is no longer meant to serve
		return goes
	}
	return undecided
}

func inDrain(s *snapshot.Snapshot, t *snapshot.Task) ruling {
	if s.Reached(t.DrainEnd()) {
		return goes
	}
	if s.Replicas == 1 && !t.Overlaps(cause.Drain) {
		return goes // its stand-in can only start after it
	}
	if data, pinned := traits.OfTask(t.Task).Anchor(); pinned && data.Kind == traits.Unnamed && s.Replicas > 1 && !t.Has(cause.Shutdown) {
		return stays // the user may not know that an image's VOLUME keeps all replicas from moving
	}
	mayRun := t.Lingers || t.MayHaveStarted() && !t.Reachable()
	if mayRun && traits.OfTask(t.Task).AllowsStandIn() {
		return stays // its stand-in starts first
	}
	return mustLeave(s, t)
}

// mustLeave lets a task leave its node if waiting cannot help.
func mustLeave(s *snapshot.Snapshot, t *snapshot.Task) ruling {
	relied, _ := s.Relied()
	return goesIf(len(relied) == 1 && !expectsRelief(s, t))
}

// expectsRelief reports whether another replica may come to serve while a task stays on a node that it must leave.
func expectsRelief(s *snapshot.Snapshot, t *snapshot.Task) bool {
	if s.Global && slices.ContainsFunc(slices.Collect(maps.Values(s.Nodes)), s.Accepts) {
		return true
	}
	return s.Tasks.Any(func(o *snapshot.Task) bool {
		if !o.Live || o.IsCanary() || o.Has(cause.Drain) || o.Has(cause.Misplaced) {
			return false
		}
		if o.Slot.Number == t.Slot.Number {
			return o.ToldToRun() && !task.FindsNoNode(o.Task) // or else it waits for the stop
		}
		// The task's own successor gives its room up to another slot.
		inTheWay := func(next *snapshot.Task) bool {
			return next != t && next.Slot.Number == t.Slot.Number && snapshot.Obstructs(next, o)
		}
		return !task.FindsNoNode(o.Task) || s.Tasks.Any(inTheWay)
	})
}

// replacesAllAtOnce reports whether a rollout is meant to stop all old tasks before it starts new ones.
//
// With stop-first, that is so for 1 replica and the default parallelism of 1, or for 3 replicas and a parallelism of 3 or 0.
// With 2 replicas and a parallelism of 1 it is not, even if one of them is down: the other stays until the first is updated.
func replacesAllAtOnce(s *snapshot.Snapshot, old *snapshot.Task) bool {
	goesOn := s.Rollout.Active() || continuesIn(s, old.Slot)
	if !goesOn || s.Canaries.Holds || s.ScalesDown {
		return false
	}
	replicas := 0
	for _, p := range s.Progress() {
		if p.Unfinished() || !p.Last().Completed() { // or else it was meant to run once
			replicas++
		}
	}
	for _, sl := range s.Slots {
		mayReturn := len(sl.Absent) > 0 || sl.Reboots()
		if mayReturn && !sl.InScope() { // a global service keeps the replica of such a node
			replicas++
		}
	}
	if old.Overlaps(cause.Update) && !traits.OfTask(old.Task).Has(traits.HostPort) {
		return replicas == 1 && s.Tasks.Any((*snapshot.Task).WaitsInPlace) // the derived order has given way
	}
	return s.Rollout.Config.AtATime() >= replicas
}

// continuesIn reports whether a rollout has ended despite a failure in a slot, and a new task is prepared there after all.
func continuesIn(s *snapshot.Snapshot, sl *snapshot.Slot) bool {
	next := sl.Progress().New
	return next != nil && next.Reported == snapshot.Pending && task.Prepared(next.Task) && !s.Rollout.CompletedAt.IsZero()
}
