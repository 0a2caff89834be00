// SPDX-License-Identifier: BSD-2-Clause

package reference

import (
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/condition"
	"satld/internal/model/facts"
	"satld/internal/model/taskstate"
	"satld/internal/util/loop"
)

// replacement is the one way from a task to its successor: place, prepare, prove, stop. It stores no step, because
// that follows from the two tasks. The package comment has the table of causes.
type replacement struct {
	*snapshot
	slot  *slot
	cause cause
	old   *api.Task // nil if the rollout has stopped it already
	next  *api.Task // nil until it is created
}

// step is how far a replacement has come.
type step int

const (
	stepPlace     step = iota // the successor has no node
	stepShareRoom             // it can only get one in the old task's place: see shareRoom
	stepPrepare               // its node gets and checks all that it needs
	stepProve                 // it starts and serves beside the old task
	stepStopFirst             // the old task stops, because the successor lacks nothing else
	stepStop                  // the old task stops, because the successor is proven
	stepFailed                // the old task stays
)

// roomPatience is how long a successor waits for room that may soon be free, before the preset's order gives way.
const roomPatience = PendingLimit / 2

// step returns the present step, and when time alone may change it. Each stop must still pass allowedStops.
func (r replacement) step() (step, time.Time) {
	if r.cause.watchesSuccessor() && r.standInFailed(r.next) {
		return stepFailed, time.Time{}
	}
	current, next := r.stepOfSuccessor()
	if current == stepPlace && r.standsIn(r.next) {
		return current, next // another one would do no better, and its cause has a deadline
	}
	switch current {
	case stepPlace, stepPrepare, stepProve:
		deadline, _ := r.slot.startDeadline(r.next, r.now)
		if reached(deadline, r.now) {
			return stepFailed, time.Time{}
		}
		return current, earliest(next, deadline)
	}
	return current, next
}

func (r replacement) stepOfSuccessor() (step, time.Time) {
	proven, at := r.proven()
	switch {
	case proven:
		return stepStop, time.Time{}
	case ended(r.next):
		return stepFailed, time.Time{}
	case r.next.Status.State < api.TaskStateAssigned:
		return r.placingStep()
	case r.next.Status.State < api.TaskStateReady, r.dueAt(r.next, r.now).After(r.now):
		return stepPrepare, at
	case r.old != nil && r.mustFinish(r.old):
		return stepPrepare, at
	case r.overlaps() && !r.waitsInPlace(r.next):
		return stepProve, at
	case r.stateOf(r.next).Rollout.Promoted():
		return stepProve, at // it is about to get traffic
	}
	return stepStopFirst, at
}

// placingStep returns the step of a successor without a node.
func (r replacement) placingStep() (step, time.Time) {
	lacksPort := pendingFor(r.next, taskstate.PortInUse)
	if r.cause == forDrain && lacksPort {
		return stepStopFirst, time.Time{} // each other node has a replica, so this one cannot move
	}
	if r.cause != forUpdate || r.old == nil || r.waitsInPlace(r.next) {
		return stepPlace, time.Time{}
	}
	if lacksPort || lacksRoom(r.next) && !r.overlaps() {
		return stepShareRoom, time.Time{}
	}
	if !lacksRoom(r.next) || !r.presetChose(facts.UpdateOrder) {
		return stepPlace, time.Time{}
	}
	freesRoom := slices.ContainsFunc(r.slots, func(sl *slot) bool { return len(sl.stopping) > 0 })
	worthWaiting := freesRoom || len(r.progress()) == 1
	if until := createdAt(r.next).Add(roomPatience); worthWaiting && until.After(r.now) {
		return stepPlace, until
	}
	return stepShareRoom, time.Time{}
}

// shareRoom lets the scheduler give the successor what the old task holds. Its node then prepares it while
// the old task still serves, so that a missing image or device costs nothing.
func (r replacement) shareRoom() Change {
	t := taskstate.With(r.next, func(state *taskstate.State) { state.Placement.InPlace = true })
	t.DesiredState = api.TaskStateReady // no node has seen it yet
	return Change{Reason: "task needs the room of the old one", Update: []*api.Task{t}, Unchanged: []*api.Task{r.old}}
}

// proven reports whether the successor has served for its window without a break. If it is on its way, at is when it will have.
func (r replacement) proven() (proven bool, at time.Time) {
	t := r.next
	if ended(t) {
		return r.standsIn(t) && !r.standInFailed(t), time.Time{} // it was meant to run once
	}
	if !r.sound(t) || t.DesiredState != api.TaskStateRunning {
		return false, time.Time{}
	}
	if r.old != nil && !r.reaches(t) {
		return false, time.Time{} // its status may be from before a power cut
	}
	window, watched := r.window()
	if !watched || r.stateOf(t).Rollout.Promoted() {
		return true, time.Time{}
	}
	if condition.Of(t).Unconfirmed {
		return false, time.Time{}
	}
	if at = loop.Later(since(t), r.Stepped).Add(window); at.After(r.now) {
		return false, at
	}
	return true, time.Time{}
}

// begin returns the change that creates a successor, in the order that the service allows.
func (r replacement) begin(t *api.Task) Change {
	t.DesiredState = api.TaskStateReady
	if r.old != nil && r.overlaps() {
		t.DesiredState = api.TaskStateRunning
	}
	taskstate.Update(t, r.mark)
	return Change{Reason: r.cause.String(), Create: []*api.Task{t}, Unchanged: r.slot.tasks}
}

// pendingFor reports whether the scheduler finds no node for a task, for one of some reasons among others.
func pendingFor(t *api.Task, kinds taskstate.Refusals) bool {
	return t.Status.State == api.TaskStatePending && taskstate.Of(t).Placement.Refusals.Has(kinds)
}

// lacksRoom reports whether other tasks have what a task needs to get a node.
func lacksRoom(t *api.Task) bool {
	return pendingFor(t, taskstate.PortInUse|taskstate.NoResources|taskstate.NodeLimitReached)
}

// waitsInPlace reports whether a task starts only after the others of its slot, because it needs their room.
func (states taskStates) waitsInPlace(t *api.Task) bool {
	return states.stateOf(t).Placement.Waits(t)
}
