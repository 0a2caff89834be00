// SPDX-License-Identifier: BSD-2-Clause

package intent

import (
	"slices"
	"time"

	"satld/internal/model/condition"
	"satld/internal/model/policy"
	"satld/internal/model/taskstate"
	"satld/internal/model/traits"
	"satld/internal/util/loop"
	"satld/orchestrator/internal/cause"
	"satld/orchestrator/internal/guard"
	"satld/orchestrator/internal/snapshot"
	"satld/orchestrator/internal/view"
	"satld/orchestrator/task"
)

// Replace hands a slot from old tasks to a successor, in four steps: place, prepare, prove and stop. No step is
// stored, because it follows from the tasks. The cause's row in package cause says what differs.
//
// For example, a start-first update with a window of 5 s creates a successor at 0 s. That gets a node, and passes its
// probe at 8 s. At 13 s it is proven, and one write records that and stops the old task. With stop-first, the
// old task stops as soon as the successor is prepared, and the successor starts once the old one has ended.
type Replace struct {
	Cause cause.Cause
	// Deadline, unless it is zero, is when the old task goes although its successor is not proven, or does not exist yet.
	Deadline time.Time
	Slot     *snapshot.Slot
	Old      snapshot.List  // exactly one if there is a Deadline, or the successor is a stand-in
	Next     *snapshot.Task // nil until it is created
	// Create is the successor to create. If it is nil, that is a copy of the old task.
	Create *snapshot.Draft
	// Turns, unless it is nil, counts how many more old tasks may stop before their successors are proven. Replacements can share it.
	Turns *int
}

// step is how far a replacement has come.
type step int

const (
	stepPlace     step = iota // the successor has no node
	stepShareRoom             // it can only get one in the old task's place
	stepPrepare               // its node gets and checks all that it needs
	stepProve                 // it starts and serves beside the old task
	stepStopFirst             // the old task stops, because the successor lacks nothing else
	stepStop                  // the old task stops, because the successor is proven
	stepFailed                // the old task stays
)

func (r Replace) carryOut(x *execution) {
	if x.Reached(r.Deadline) {
		handOver(x.Snapshot, r.Old[0], r.Cause).carryOut(x)
		return
	}
	Wait(r.Deadline).carryOut(x)
	if r.Next == nil {
		r.create(x.Snapshot).carryOut(x)
		return
	}
	if old := r.Old.First(r.splitsData); old != nil { // the node that had its data is gone
		stop := StopOf(r.Cause, old)
		stop.With = Write{Reason: "old task has no node", Unchanged: snapshot.List{r.Next}}
		stop.carryOut(x)
		return
	}
	current, at := r.step(x.Snapshot)
	Wait(at).carryOut(x)
	refusals := r.Refusals(x.Snapshot)
	x.Refusals = append(x.Refusals, refusals...)
	switch {
	case r.givesUp(current):
		r.giveUp(x.Snapshot).carryOut(x)
	case current == stepShareRoom:
		r.shareRoom().carryOut(x)
	case current == stepStop:
		r.takeOver(x.Snapshot, r.Old, true).carryOut(x)
	case current == stepStopFirst:
		r.stopFirst(x, refusals)
	}
}

// stopFirst stops the old tasks that the guard lets go, if the replacement has its turn.
func (r Replace) stopFirst(x *execution, refusals []guard.Refusal) {
	yielding := r.Old.Only(func(t *snapshot.Task) bool {
		return !slices.ContainsFunc(refusals, func(refusal guard.Refusal) bool { return refusal.Task == t })
	})
	if len(yielding) == 0 || r.Cause.Rules().OldStops != cause.WhenNeeded {
		return
	}
	if r.Turns != nil {
		if *r.Turns <= 0 {
			return
		}
		*r.Turns--
	}
	r.takeOver(x.Snapshot, yielding, false).carryOut(x)
}

// Refusals returns the guard's refusals that hold a replacement up: its successor needs the stop of the old tasks.
func (r Replace) Refusals(s *snapshot.Snapshot) (refusals []guard.Refusal) {
	if r.Next == nil {
		return nil
	}
	awaitsMembers := false
	for _, old := range r.Old {
		if refusal := guard.Ask(s, old, r.Cause); refusal != nil {
			refusals, awaitsMembers = append(refusals, *refusal), awaitsMembers || refusal.AwaitedMembers != ""
		}
	}
	if len(refusals) == 0 || awaitsMembers && r.Next.WaitsForVolume() {
		return refusals
	}
	if current, _ := r.step(s); current != stepStopFirst {
		return nil
	}
	return refusals
}

// Decided reports whether the successor is proven or has failed.
func (r Replace) Decided(s *snapshot.Snapshot) bool {
	current, _ := r.step(s)
	return current == stepStop || current == stepFailed
}

// overlaps reports whether the successor starts before the old task stops.
func (r Replace) overlaps() bool { return len(r.Old) == 0 || r.Old.Fittest().Overlaps(r.Cause) }

// splitsData reports whether an old task and its successor in a rollout could each get a node of their own, and create the data there.
func (r Replace) splitsData(old *snapshot.Task) bool {
	if r.Cause.Rules().Successor != cause.InRollout || old.Overlaps(r.Cause) {
		return false
	}
	unbound := old.NodeID == "" && old.State.Volume.NodeID == ""
	return task.AwaitsScheduler(old.Task) && unbound && traits.OfTask(old.Task).Pinned()
}

// step returns the present step, and when time alone may change it.
func (r Replace) step(s *snapshot.Snapshot) (step, time.Time) {
	kind := r.Cause.Rules().Successor
	if (kind == cause.StandIn || kind == cause.Move) && cannotTakeOver(r.Next) {
		return stepFailed, time.Time{} // other successors are restarted like any task
	}
	current, next := r.stepOfSuccessor(s)
	if current == stepPlace && r.Next.StandsIn() {
		return current, next // another one would do no better, and its cause has a deadline
	}
	switch current {
	case stepPlace, stepPrepare, stepProve:
		deadline, _ := r.Next.StartDeadline()
		if s.Reached(deadline) {
			return stepFailed, time.Time{}
		}
		return current, loop.Earliest(next, deadline)
	}
	return current, next
}

func (r Replace) stepOfSuccessor(s *snapshot.Snapshot) (step, time.Time) {
	proven, at := r.Proven(s)
	switch t := r.Next; {
	case proven:
		return stepStop, time.Time{}
	case t.Role == snapshot.Ended:
		return stepFailed, time.Time{}
	case !task.Placed(t.Task):
		return r.placingStep(s)
	case !task.Prepared(t.Task), t.DueAt().After(s.Now):
		return stepPrepare, at
	case len(r.Old) > 0 && r.Old.Fittest().MustFinish():
		return stepPrepare, at
	case r.overlaps() && !t.WaitsInPlace():
		return stepProve, at
	case t.State.Rollout.Promoted():
		return stepProve, at // it is about to get traffic
	}
	return stepStopFirst, at
}

// roomPatience is how long a successor waits for room that may soon be free, before a derived order gives way.
const roomPatience = task.PendingLimit / 2

// placingStep returns the step of a successor without a node.
func (r Replace) placingStep(s *snapshot.Snapshot) (step, time.Time) {
	rule := r.Cause.Rules().NoRoom
	lacksPort, lacksRoom := task.PendingFor(r.Next.Task, taskstate.PortInUse), task.LacksRoom(r.Next.Task)
	if rule == cause.FreePort && lacksPort {
		return stepStopFirst, time.Time{} // each other node has a replica, so this one cannot move
	}
	if rule != cause.ShareRoom || !lacksRoom || len(r.Old) == 0 || r.Next.WaitsInPlace() {
		return stepPlace, time.Time{}
	}
	if lacksPort || !r.overlaps() {
		return stepShareRoom, time.Time{}
	}
	if !s.Policy.Derived.Has(policy.UpdateOrder) {
		return stepPlace, time.Time{}
	}
	worthWaiting := freesRoom(s) || len(s.Progress()) == 1
	if until := task.CreatedAt(r.Next.Task).Add(roomPatience); worthWaiting && until.After(s.Now) {
		return stepPlace, until
	}
	return stepShareRoom, time.Time{}
}

// freesRoom reports whether an old task of the service is stopping, or the tasks of a wave can take turns at the room for one more.
func freesRoom(s *snapshot.Snapshot) bool {
	if slices.ContainsFunc(s.Slots, func(sl *snapshot.Slot) bool { return len(sl.Stopping) > 0 }) {
		return true
	}
	return s.InWaves() && slices.ContainsFunc(s.Progress(), fitsBesideOld)
}

// fitsBesideOld reports whether the new task of a slot has room of its own, or had that until its proof stopped the old one.
func fitsBesideOld(p *snapshot.Progress) bool {
	if p.New == nil || !task.Occupies(p.New.Task) || p.New.WaitsInPlace() {
		return false
	}
	own := &p.New.State.Rollout
	stoppedByProof := func(t *snapshot.Task) bool { return own.Proven() && t.State.Stop.OrderedAt.Equal(own.ProvenAt) }
	return len(p.Old) > 0 || p.Tasks.Any(stoppedByProof)
}

// Proven reports whether the successor has served for its window without a break. If it is on its way, at is when it will have.
func (r Replace) Proven(s *snapshot.Snapshot) (proven bool, at time.Time) {
	t := r.Next
	if r.provenByExit(s) {
		return true, time.Time{}
	}
	if t.Role == snapshot.Ended {
		return t.StandsIn() && !cannotTakeOver(t), time.Time{} // it was meant to run once
	}
	if !t.Sound() || !t.ToldToRun() {
		return false, time.Time{}
	}
	if len(r.Old) > 0 && !t.Reachable() {
		return false, time.Time{} // its status may be from before a power cut
	}
	if t.OwesAnswer() && !t.State.Rollout.Promoted() {
		return false, time.Time{}
	}
	window, watched := r.window(s)
	if !watched || t.State.Rollout.Promoted() {
		return true, time.Time{}
	}
	c := condition.Of(t.Task)
	if c.Unconfirmed || t.AwaitsPort() {
		return false, time.Time{}
	}
	if at = loop.Later(task.Since(t.Task).Add(-c.Confirming), s.Stepped).Add(window); at.After(s.Now) {
		return false, at
	}
	return true, time.Time{}
}

// provenByExit reports whether a successor follows one that has exited by design, which the policy accepts. It may never run for a whole window.
func (r Replace) provenByExit(s *snapshot.Snapshot) bool {
	own := &r.Next.State.Rollout
	if r.Cause.Rules().Successor != cause.InRollout || len(r.Old) == 0 || !own.Proven() {
		return false
	}
	return s.Policy.Rollout.Proves && r.Next.Slot.Tasks.Any(func(t *snapshot.Task) bool {
		return t.Completed() && t.State.Rollout.ID == own.ID
	})
}

// window returns how long the successor must serve. watched is false if it need only pass its probe.
func (r Replace) window(s *snapshot.Snapshot) (window time.Duration, watched bool) {
	const share = 10 // so that a long update delay does not use up the deadline of a drain
	switch r.Cause.Rules().Window {
	case cause.RolloutWindow:
		if r.Next.AwaitsListener() {
			return max(s.Window(), task.ListenLimit), true
		}
		return s.Window(), !r.Next.FollowsProof(r.Old)
	case cause.DrainWindow:
		return min(s.Updates.Window, view.DrainLimit(r.Old[0].Node)/share), true
	case cause.WhileOldServes:
		return s.Updates.Window, r.Old.Best() == snapshot.Serving
	}
	return 0, false
}
