// SPDX-License-Identifier: BSD-2-Clause

package reference

import (
	"cmp"
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/restart"
	"satld/internal/model/taskstate"
)

// drainPlanner moves tasks away from draining nodes, as many at a time as the service's update
// parallelism allows. Each gets a stand-in with the same spec on another node. Restarts and
// rollouts do not see a stand-in until it takes over, which restartPlanner also lets it do if
// the old task ends, loses its node or reaches the deadline.
type drainPlanner struct{ *snapshot }

func (d drainPlanner) plan() (changes []Change, next time.Time) {
	if changes, next = d.mark(); len(changes) > 0 {
		return changes, time.Time{}
	}
	changes, proof := d.advance()
	if len(d.allowedStops(changes)) > 0 {
		return changes, time.Time{}
	}
	changes, retry := d.begin()
	if len(changes) > 0 {
		return changes, time.Time{}
	}
	changes, unplaced := d.markStaying()
	return changes, earliest(earliest(next, unplaced), earliest(proof, retry))
}

// mark records on tasks when their drain began. next is the first deadline.
func (d drainPlanner) mark() (changes []Change, next time.Time) {
	for _, sl := range d.slots {
		for _, t := range sl.live() {
			marked := !d.stateOf(t).Drain.Since.IsZero()
			lingers := d.mayLinger(t)
			switch {
			case lingers && marked:
				next = earliest(next, d.drainEnd(t, d.now))
			case lingers:
				changes = append(changes, markDraining(t, d.now))
			case marked && !draining(d.Nodes[t.NodeID]):
				changes = append(changes, unmarkDraining(t))
			}
		}
	}
	return changes, next
}

// wantsStandIn reports whether the drain has to move a task.
func (d drainPlanner) wantsStandIn(sl *slot, t *api.Task) bool {
	if !d.lingers(t) || d.surplus[sl.key] || d.mustFinish(t) || d.keepsHeld(t) {
		return false
	}
	if !canMove(d.Service, t, d.Nodes) {
		return false
	}
	cannotWait := d.shutsDown(t) && d.mayOverlap(t, forShutdown) // not even for a rollback
	return cannotWait || restartPlanner(d).mayHaveSuccessor(sl, t)
}

// leaving returns the replacement of a task on a draining node. standIn may be nil.
func (d drainPlanner) leaving(sl *slot, old, standIn *api.Task) replacement {
	if d.shutsDown(old) {
		return replacement{d.snapshot, sl, forShutdown, old, standIn}
	}
	return replacement{d.snapshot, sl, forDrain, old, standIn}
}

// advance lets stand-ins take over, and removes those that failed or are not needed any more.
// next is when another one may take over.
func (d drainPlanner) advance() (changes []Change, next time.Time) {
	room := d.updateConfig().parallelism - d.slotsDown() // for tasks that stop before their stand-ins start
	for _, sl := range d.slots {
		for _, t := range sl.standIns {
			old := sl.replacedBy(t)
			if reliefPlanner(d).awaitsRelief(sl, old) {
				continue // it takes over when the old task ends
			}
			if !d.needsStandIn(sl, old, t) {
				changes = append(changes, Change{Reason: "stand-in is not needed", Update: []*api.Task{remove(t, d.now)}})
				continue
			}
			current, at := d.leaving(sl, old, t).step()
			next = earliest(next, at)
			hasTurn := room > 0 && !d.shutsDown(old) // a node that shuts down has its own order
			switch {
			case current == stepFailed, d.keepsSlotEmpty(t):
				changes = append(changes, d.fail(sl, old, t))
			case current == stepStop:
				changes = append(changes, d.takeOver(sl, old))
			case current == stepStopFirst && hasTurn && !d.mustStay(old):
				room--
				changes = append(changes, d.takeOver(sl, old))
			}
		}
	}
	return changes, next
}

// needsStandIn reports whether a task, which may be nil, still needs a stand-in like the one that it has.
func (d drainPlanner) needsStandIn(sl *slot, old, standIn *api.Task) bool {
	if old == nil || !d.wantsStandIn(sl, old) {
		return false
	}
	startsAtOnce := standIn.DesiredState == api.TaskStateRunning
	return startsAtOnce == d.leaving(sl, old, standIn).overlaps()
}

// slotsDown counts the slots that should have a running task and have none.
func (d drainPlanner) slotsDown() (n int) {
	for _, sl := range d.slots {
		if live := sl.live(); len(live) > 0 && best(live) < fitRunning {
			n++
		}
	}
	return n
}

// takeOver stops a task, and makes its stand-in its successor.
func (d drainPlanner) takeOver(sl *slot, old *api.Task) Change {
	change := restartPlanner(d).replace(sl, old)
	change.Reason = "task has left a draining node"
	return change
}

// fail removes a stand-in that failed. The old task keeps the reason.
func (d drainPlanner) fail(sl *slot, old, t *api.Task) Change {
	var why string
	switch {
	case ended(t):
		unnumbered := *t
		unnumbered.Slot = 0
		why = describe(&unnumbered)
	case d.nodeLost(t) && d.shutsDown(old):
		// A failure could end the node's wait, although another stand-in may serve in time.
		return Change{Reason: "stand-in has lost its node", Update: []*api.Task{remove(t, d.now)}}
	case d.nodeLost(t):
		why = "its node became unavailable"
	case d.keepsSlotEmpty(t):
		why = evictedReason
	default:
		_, limit := sl.startDeadline(t, d.now)
		why = overdue(t, limit)
	}
	old = taskstate.With(old, func(state *taskstate.State) {
		if d.shutsDown(old) && !state.Drain.StandInFailedAt.IsZero() {
			state.Drain.Stays = true // the first failure may have been the fault of one node
		}
		state.Drain.StandInFailedAt, state.Drain.StandInError = d.now, why
	})
	return Change{Reason: "stand-in failed: " + why, Update: []*api.Task{old, remove(t, d.now)}}
}

// begin creates stand-ins for as many further tasks as the parallelism allows, first for those
// that get no traffic. next is when a move that failed may be retried.
func (d drainPlanner) begin() (changes []Change, next time.Time) {
	lastFailure := func(t *api.Task) time.Time { return d.stateOf(t).Drain.StandInFailedAt }
	room := d.updateConfig().parallelism
	var waiting []replacement
	for _, sl := range d.slots {
		room -= len(sl.standIns)
		if len(sl.standIns) > 0 {
			continue // one at a time in a slot
		}
		for _, t := range sl.live() {
			if !d.wantsStandIn(sl, t) || d.replacedAnyway(sl, t) {
				continue
			}
			retry := lastFailure(t).Add(max(restart.PolicyOf(t).Delay, DefaultDelay))
			nodeWaits := d.shutsDown(t) && !d.stateOf(t).Drain.Stays
			if retry.After(d.now) && !nodeWaits {
				next = earliest(next, retry)
				continue
			}
			waiting = append(waiting, d.leaving(sl, t, nil))
			break
		}
	}
	slices.SortStableFunc(waiting, func(a, b replacement) int {
		return cmp.Or(lastFailure(a.old).Compare(lastFailure(b.old)), cmp.Compare(fitness(a.old), fitness(b.old)))
	})
	for _, r := range waiting {
		if len(changes) == maxFilled {
			break
		}
		if len(changes) >= room && r.cause != forShutdown {
			continue // only a shutdown cannot wait for its turn
		}
		changes = append(changes, r.begin(d.again(r.old, r.slot.key)))
	}
	return changes, next
}

// replacedAnyway reports whether a rollout or a move for balance is replacing a task right now.
func (d drainPlanner) replacedAnyway(sl *slot, t *api.Task) bool {
	if slices.ContainsFunc(sl.live(), d.moves) {
		return true
	}
	replacesOldTasks := d.rollout.Active() && !d.canaries.holds
	if !replacesOldTasks || !d.outdated[t.ID] {
		return false
	}
	return progressOf(sl, d.snapshot).inFlight()
}

// standInFailed reports whether a stand-in cannot take over. One that was meant to run once, and
// has completed, can.
func (s *snapshot) standInFailed(t *api.Task) bool {
	if ended(t) {
		return t.Status.State != api.TaskStateCompleted || endOf(restart.PolicyOf(t), t) == taskstate.NoEnd
	}
	return s.nodeLost(t)
}

// usableStandIn returns the stand-in that can take over from a task, or nil.
func (s *snapshot) usableStandIn(sl *slot, old *api.Task) *api.Task {
	if t := sl.standInFor(old); t != nil && !s.standInFailed(t) {
		return t
	}
	return nil
}

// promote returns a copy of a stand-in that is an ordinary task of its slot.
func promote(t *api.Task) *api.Task {
	return taskstate.With(t, func(state *taskstate.State) {
		state.Drain.StandsInFor = ""
		if t.Status.State < api.TaskStateRunning {
			state.Drain.Relocated = true
		}
	})
}

// standInFor returns the stand-in of a task, or nil.
func (sl *slot) standInFor(t *api.Task) *api.Task {
	return firstOf(sl.standIns, func(o *api.Task) bool { return sl.stateOf(o).Drain.StandsInFor == t.ID })
}

// replacedBy returns the task that a stand-in is to take over from, or nil.
func (sl *slot) replacedBy(standIn *api.Task) *api.Task {
	id := sl.stateOf(standIn).Drain.StandsInFor
	return firstOf(sl.tasks, func(t *api.Task) bool { return t.ID == id })
}

// relocating reports whether a drain has stopped the slot's task, and its successor is still
// within its time to start.
func (sl *slot) relocating(now time.Time) bool {
	live := sl.live()
	return best(live) < fitRunning && slices.ContainsFunc(live, func(t *api.Task) bool {
		if !sl.stateOf(t).Drain.Relocated {
			return false
		}
		deadline, _ := sl.startDeadline(t, now)
		return !reached(deadline, now)
	})
}

// drainError returns why a running task has not left its draining node yet, if a stand-in failed.
func drainError(t *api.Task, state *taskstate.State) string {
	if state.Drain.StandInError == "" || t.DesiredState != api.TaskStateRunning {
		return ""
	}
	return "a successor on another node failed: " + state.Drain.StandInError
}
