// SPDX-License-Identifier: BSD-2-Clause

package reference

import (
	"cmp"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/condition"
	"satld/internal/model/jobrun"
	"satld/internal/model/liveness"
	"satld/internal/model/restart"
	"satld/internal/model/rolloutstate"
	"satld/internal/model/taskstate"
	"satld/internal/model/traits"
	"satld/internal/util/loop"
	"satld/swarmspec"
)

// restartPlanner gives each task that ended or lost its node one successor, and
// starts successors when they are due.
type restartPlanner struct{ *snapshot }

func (r restartPlanner) plan() (changes []Change, next time.Time) {
	for _, sl := range r.slots {
		if r.surplus[sl.key] {
			continue // about to be removed
		}
		decided, at := r.planSlot(sl)
		changes, next = append(changes, decided...), earliest(next, at)
		changes = append(changes, r.restoreBudgetNote(sl)...)
	}
	return changes, next
}

func (r restartPlanner) planSlot(sl *slot) (changes []Change, next time.Time) {
	mayStart := true
	for _, t := range sl.live() {
		if r.moves(t) {
			continue // balancePlanner decides about it
		}
		if r.failedBeforeDue(t) {
			next = earliest(next, r.dueAt(t, r.now))
			mayStart = false
			continue
		}
		if ended(t) || r.nodeLost(t) {
			changes = append(changes, r.replace(sl, t))
			mayStart = false
			continue
		}
		if !mayStart || t.DesiredState == api.TaskStateRunning {
			continue
		}
		at := waitsUntil(sl, t, r.now)
		if at.After(r.now) {
			next = earliest(next, at)
			continue
		}
		awaitsServices := len(r.stateOf(t).Awaits) > 0 && len(r.held) > 0 // see View.dependsOnOthers
		if awaitsServices || r.blocked(sl, t) {
			continue
		}
		if waits, at := r.waitsItsTurn(t); waits {
			next = earliest(next, at)
			continue
		}
		changes = append(changes, r.start(sl, t))
		mayStart = false // one start at a time in a slot
	}
	return changes, next
}

// restoreBudgetNote puts the note about an exhausted budget back into the error of a slot's last task. A node
// that repeats its report overwrites it.
func (r restartPlanner) restoreBudgetNote(sl *slot) []Change {
	last := sl.last()
	if last == nil {
		return nil
	}
	own := &r.stateOf(last).Restart
	stopped := ended(last) && toldToStop(last)
	if !stopped || !own.Exhausted() {
		return nil
	}
	noted := errorWithBudget(last, own.ExhaustedBudget)
	if last.Status.Err == noted {
		return nil
	}
	last = last.Copy()
	last.Status.Err = noted
	return []Change{{Reason: "restore note about the restart budget", Update: []*api.Task{last}}}
}

// failedBeforeDue reports whether a task failed while it was being prepared,
// before it was due to start. It is then replaced at the due time: otherwise a
// service whose image cannot be pulled would restart without any delay.
func (r restartPlanner) failedBeforeDue(t *api.Task) bool {
	endedWaiting := t.DesiredState < api.TaskStateRunning && endedByItself(t)
	return endedWaiting && r.dueAt(t, r.now).After(r.now)
}

// waitsUntil returns the earliest time at which a task in desired state READY
// may start: after its restart delay, and after the others in its slot that are
// stopping.
func waitsUntil(sl *slot, t *api.Task, now time.Time) time.Time {
	return loop.Later(sl.dueAt(t, now), sl.stopsUntil(t))
}

// blocked reports whether another live task keeps a waiting one from starting.
func (r restartPlanner) blocked(sl *slot, t *api.Task) bool {
	if r.earlierRunGoesOn() {
		return true
	}
	if r.waitsInPlace(t) && len(sl.live())+len(sl.standIns) > 1 {
		return true
	}
	if r.rollout.config.startFirst {
		return false
	}
	for _, o := range sl.live() {
		if o.ID == t.ID || r.moves(o) {
			continue
		}
		if o.DesiredState == api.TaskStateRunning {
			return true
		}
		if r.outdated[o.ID] && !r.outdated[t.ID] {
			return true // the rollout stops it first
		}
	}
	return false
}

// start starts a task that waits in desired state READY.
func (r restartPlanner) start(sl *slot, t *api.Task) Change {
	t = taskstate.With(t, func(state *taskstate.State) { state.Awaits, state.Placement.InPlace = nil, false })
	if r.migration { // its wait for the previous run does not count toward its start deadline
		taskstate.Update(t, func(state *taskstate.State) { state.Restart.DueAt = r.now })
	}
	t.DesiredState = api.TaskStateRunning
	return Change{Reason: "restart is due", Update: []*api.Task{t}, Unchanged: sl.others(t)}
}

// replace takes a task out of its slot and, unless the slot must stay empty, creates its
// successor in the same change.
func (r restartPlanner) replace(sl *slot, t *api.Task) Change {
	if endedByItself(t) {
		return r.restart(sl, t)
	}
	old := r.vacate(t)
	change := Change{Reason: "task's node is lost", Update: []*api.Task{old}}
	if r.volumeLost(t) {
		change.Reason = r.stateOf(t).Volume.LostReason
	} else if r.misplaced(t) {
		change.Reason = misplacedReason
		taskstate.Update(old, func(state *taskstate.State) { state.Stop.Misplaced = true })
	}
	if r.mayHaveSuccessor(sl, t) {
		r.addSuccessor(&change, sl, old, r.used(t), r.now)
	}
	return change
}

// restart replaces a task that ended by itself, if its restart policy and budget
// allow that.
func (r restartPlanner) restart(sl *slot, t *api.Task) Change {
	old := stop(t, r.now)
	change := Change{Reason: "task ended", Update: []*api.Task{old}}
	policy, used, endedAt := restart.PolicyOf(t), r.used(t), since(t)
	end := endOf(policy, t)
	counts := !excused(t) || end != taskstate.NoEnd // a rollout must not go on from a slot that stays empty
	if counts {
		completed := didItsWork(t, policy) || r.exitsByDesign(sl, t)
		if end == taskstate.Completed && r.endsServer(sl, t) {
			completed = false
		}
		failed := r.recordOutcome(sl, old, completed)
		if failed && !r.firstCrashWithData(t) && newRolloutPlanner(r.snapshot).rollsBack(sl.key) {
			return change // the rollback replaces the task
		}
	}
	deferred := r.nodeIsPaused(sl) && !r.outdated[t.ID]
	if !deferred && !r.mayHaveSuccessor(sl, t) {
		return change // the slot stays empty for now
	}
	if end != taskstate.NoEnd {
		taskstate.Update(old, func(state *taskstate.State) { state.Restart.End = end })
		if r.migration {
			r.chargeCurrentSpec(old) // see runsAgain
		}
		return change
	}
	if counts && used.Exhausted(policy, endedAt) {
		exhaust(&change, old, policy)
		r.chargeCurrentSpec(old)
		old.Status.Err = errorWithBudget(old, describeBudget(policy))
		return change
	}
	if deferred {
		return change // the successor follows when the node is active: see deferredTally
	}
	delay := policy.Delay
	if counts {
		delay, used = policy.Next(t.ID, used, t.Status.State == api.TaskStateCompleted, endedAt)
	}
	successor := r.addSuccessor(&change, sl, old, used, loop.Later(endedAt, r.dueAt(t, r.now)).Add(delay-delaySpentInDoubt(t)))
	if EndedByItself(t) {
		taskstate.Update(successor, func(state *taskstate.State) { state.Restart.FailingSince = FailingSince(t) })
	}
	return change
}

// nodeIsPaused reports whether a slot of a global service is on a node that keeps its task, but takes no new one.
func (r restartPlanner) nodeIsPaused(sl *slot) bool {
	if !isGlobal(r.Service) {
		return false
	}
	node := r.Nodes[sl.key.node]
	return r.eligible(node) && !r.accepts(node)
}

// chargeCurrentSpec gives an exhausted task the service's spec version if it matches that spec. Its node
// has then spent the budget of that version, which must not start with a full one.
func (r restartPlanner) chargeCurrentSpec(t *api.Task) {
	current := r.Service.SpecVersion
	if current == nil || r.outdated[t.ID] {
		return
	}
	if !sameVersion(r.specVersionOf(t), current) {
		taskstate.Update(t, func(state *taskstate.State) { state.Origin.SpecVersion = current })
	}
}

// didItsWork reports whether a task has completed, and was meant to run once.
func didItsWork(t *api.Task, p restart.Policy) bool {
	if t.Status.State != api.TaskStateCompleted || restartsAfterEnd(p, t) {
		return false
	}
	// One that is never restarted and has a port was meant to keep serving, unless it is a job.
	return p.Condition != api.RestartOnNone || !publishes(t) || traits.TaskLifetime(t).IsJob()
}

func publishes(t *api.Task) bool { return t.Endpoint != nil && len(t.Endpoint.Ports) > 0 }

// deferredEnd returns the last task of an empty slot, if it ended by itself while its node took no new task of a
// global service. Otherwise it returns nil.
func (r restartPlanner) deferredEnd(sl *slot) *api.Task {
	t := sl.last()
	if t == nil || !isGlobal(r.Service) {
		return nil
	}
	if !EndedByItself(t) || !sameVersion(r.specVersionOf(t), r.Service.SpecVersion) {
		return nil
	}
	return t
}

// spentUnnoticed reports whether an empty slot's last attempt has failed without a verdict on its budget, as when its
// node was drained at that moment.
func (r restartPlanner) spentUnnoticed(sl *slot) bool {
	t := r.deferredEnd(sl)
	return t != nil && !excused(t) && r.used(t).Exhausted(restart.PolicyOf(t), since(t))
}

// deferredTally returns the budget that the next task of an empty slot has used.
func (r restartPlanner) deferredTally(sl *slot) restart.Tally {
	if last := sl.last(); last != nil && isGlobal(r.Service) && r.stoppedInDelay(last) {
		return r.used(last)
	}
	t := r.deferredEnd(sl)
	if t == nil {
		return restart.Tally{}
	}
	if excused(t) {
		return r.used(t)
	}
	return r.used(t).Plus(restart.PolicyOf(t), since(t))
}

// stoppedInDelay reports whether a task of the current spec was stopped before its restart was due, as by a drain.
func (r restartPlanner) stoppedInDelay(t *api.Task) bool {
	own := r.stateOf(t)
	return toldToStop(t) && own.Stop.OrderedAt.Before(own.Restart.DueAt) && sameVersion(r.specVersionOf(t), r.Service.SpecVersion)
}

// used returns what counts against the budget of a task's successor. A new spec
// starts with a full budget, less the restarts of a node without a leader since then.
func (r restartPlanner) used(t *api.Task) restart.Tally {
	if !r.outdated[t.ID] && !sameVersion(r.specVersionOf(t), r.Service.SpecVersion) {
		if own := condition.Of(t).Restarts; own.Last.After(swarmspec.Time(r.Service.Meta.UpdatedAt)) {
			return own
		}
		return restart.Tally{}
	}
	used, until := r.tallyOf(t), r.now
	if ended(t) {
		until = since(t)
	}
	if Served(t) && until.Sub(StartedAt(t)) >= restart.PolicyOf(t).Backoff.ResetAfter {
		used.InRow = 0
	}
	return used
}

// addSuccessor adds to a change the task that follows old in its slot: its stand-in, or else
// a new one, and returns it. Unless it runs already, it starts when due.
func (r restartPlanner) addSuccessor(change *Change, sl *slot, old *api.Task, used restart.Tally, due time.Time) *api.Task {
	t := r.usableStandIn(sl, old)
	if t != nil {
		t = promote(t)
		if t.Status.State < api.TaskStateAssigned {
			t = r.holdSuccessor(t, old)
		}
		change.Update = append(change.Update, t)
	} else {
		t = r.holdSuccessor(r.again(old, sl.key), old)
		change.Create = append(change.Create, t)
	}
	inherited := r.stateOf(old).Rollout
	taskstate.Update(t, func(state *taskstate.State) {
		state.Restart.Used, state.Restart.DueAt = used, due
		// A stand-in that was a canary may be part of a rollout by itself.
		own := &state.Rollout
		own.ID = cmp.Or(inherited.ID, own.ID)
		own.ProvenAt = cmp.Or(inherited.ProvenAt, own.ProvenAt)
		own.FailedIn = cmp.Or(inherited.FailedIn, own.FailedIn)
	})
	return t
}

// recordOutcome marks a task that ended by itself as proven or failed, if a
// rollout still watches its slot, and reports whether it failed. A task that was
// meant to end is proven when it completes.
func (r restartPlanner) recordOutcome(sl *slot, t *api.Task, completed bool) (failed bool) {
	_, old := r.bySpec(sl)
	failsLate := t.Status.State == api.TaskStateFailed && r.staysWatched(t)
	watched := r.unproven(t) || len(old) > 0 || failsLate
	if !watched || r.outdated[t.ID] {
		return false
	}
	if completed {
		taskstate.Update(t, func(state *taskstate.State) { state.Rollout.ProvenAt = r.now })
		return false
	}
	if !r.rollout.Active() {
		return false
	}
	if r.firstCrashWithData(t) && endOf(restart.PolicyOf(t), t) == taskstate.NoEnd {
		// Its successor decides, and so must not inherit a proof.
		taskstate.Update(t, func(state *taskstate.State) { state.Rollout.ProvenAt = time.Time{} })
		return false
	}
	taskstate.Update(t, func(state *taskstate.State) { state.Rollout.Fail(r.rollout.id) })
	return true
}

// mayHaveSuccessor reports whether a slot may get another task of the same spec
// as t now.
func (r restartPlanner) mayHaveSuccessor(sl *slot, t *api.Task) bool {
	if isGlobal(r.Service) && !r.accepts(r.Nodes[sl.key.node]) {
		return false
	}
	if r.usableStandIn(sl, t) != nil && r.shutsDown(t) {
		return true // it may be all that is left of the service
	}
	// A rollback replaces an outdated task anyway, when it reaches the slot.
	return r.rollout.Phase != rolloutstate.RollingBack || !r.outdated[t.ID]
}

// misplacedReason is Docker's text.
const misplacedReason = "assigned node no longer meets constraints"

// nodeError returns why a task has given up its slot for a cause outside its program, or "".
func nodeError(t *api.Task, state *taskstate.State) string {
	switch {
	case recalled(t):
		return recalledReason
	case liveness.Absent(t):
		return "its node is down"
	case toldToStop(t) && state.Stop.Misplaced:
		return misplacedReason
	case state.Stop.Evicted:
		return evictedReason
	}
	return jobrun.Interruption(t)
}
