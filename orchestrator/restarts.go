// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"strconv"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/condition"
	"satld/internal/jobrun"
	"satld/internal/liveness"
	"satld/internal/loop"
	"satld/internal/restart"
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
		settled := true
		for _, t := range sl.live() {
			switch {
			case moves(t): // balancePlanner's
			case failedBeforeDue(t, r.now):
				next = earliest(next, dueAt(t, r.now))
				settled = false
			case ended(t) || r.nodeLost(t):
				changes = append(changes, r.replace(sl, t))
				settled = false
			case t.DesiredState < api.TaskStateRunning && settled:
				at := waitsUntil(sl, t, r.now)
				switch {
				case at.After(r.now):
					next = earliest(next, at)
				case label(t, LabelAwaits) != "" && len(r.held) > 0: // see View.dependsOnOthers
				case !r.blocked(sl, t):
					changes = append(changes, start(sl, t))
					settled = false // one start at a time in a slot
				}
			}
		}
		// A node that repeats its report overwrites the note about the budget.
		if last := sl.last(); last != nil && ended(last) && last.DesiredState > api.TaskStateRunning {
			if _, ok := Exhausted(last); ok && last.Status.Err != markExhausted(last) {
				last = last.Copy()
				last.Status.Err = markExhausted(last)
				changes = append(changes, Change{Reason: "restore note about the restart budget", Update: []*api.Task{last}})
			}
		}
	}
	return changes, next
}

// failedBeforeDue reports whether a task failed while it was being prepared,
// before it was due to start. It is then replaced at the due time: otherwise a
// service whose image cannot be pulled would restart without any delay.
func failedBeforeDue(t *api.Task, now time.Time) bool {
	return t.DesiredState < api.TaskStateRunning && endedByItself(t) && dueAt(t, now).After(now)
}

// waitsUntil returns the earliest time at which a task in desired state READY
// may start: after its restart delay, and after the others in its slot that are
// stopping.
func waitsUntil(sl *slot, t *api.Task, now time.Time) time.Time {
	return loop.Later(dueAt(t, now), sl.stopsUntil(t))
}

// blocked reports whether another live task keeps a waiting one from starting.
func (r restartPlanner) blocked(sl *slot, t *api.Task) bool {
	if r.rollout.config.startFirst {
		return false
	}
	for _, o := range sl.live() {
		switch {
		case o.ID == t.ID || moves(o):
		case o.DesiredState == api.TaskStateRunning:
			return true
		case r.outdated[o.ID] && !r.outdated[t.ID]:
			return true // the rollout stops it first
		}
	}
	return false
}

// start starts a task that waits in desired state READY.
func start(sl *slot, t *api.Task) Change {
	t = t.Copy()
	t.DesiredState = api.TaskStateRunning
	delete(t.Annotations.Labels, LabelAwaits)
	return Change{Reason: "restart is due", Update: []*api.Task{t}, Unchanged: sl.others(t)}
}

// replace takes a task out of its slot and, unless the slot must stay empty, creates its
// successor in the same change.
func (r restartPlanner) replace(sl *slot, t *api.Task) Change {
	if endedByItself(t) {
		return r.restart(sl, t)
	}
	old := r.vacate(t)
	reason := "task's node is lost"
	if lost := label(t, LabelVolumeLost); lost != "" {
		reason = lost
	} else if r.misplaced(t) {
		reason = misplacedReason
		setLabel(old, labelMisplaced, "true")
	}
	change := Change{Reason: reason, Update: []*api.Task{old}}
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
	p, used, at := restart.PolicyOf(t), r.used(t), since(t)
	end := endReason(p, t)
	counts := !excused(t) || end != "" // a rollout must not go on from a slot that stays empty
	failedInRollout := counts && r.recordOutcome(sl, old, end == "complete" || ranOnce(t, p))
	node := r.Nodes[sl.key.node]
	paused := isGlobal(r.Service) && r.eligible(node) && !r.accepts(node) && !r.outdated[t.ID]
	switch {
	case failedInRollout && newRolloutPlanner(r.snapshot).rollsBack(sl.key):
		// The rollback replaces the task.
	case !paused && !r.mayHaveSuccessor(sl, t):
		// The slot stays empty for now.
	case end != "":
		setLabel(old, LabelEnd, end)
	case counts && used.Exhausted(p, at):
		setLabel(old, LabelExhausted, describeBudget(p))
		if v := r.Service.SpecVersion; !r.outdated[t.ID] && v != nil && !sameVersion(SpecVersion(t), v) { // its node has spent the new spec's budget
			setLabel(old, labelSpecVersion, strconv.FormatUint(v.Index, 10))
		}
		old.Status.Err = markExhausted(old)
		change.Reason = exhaustedReason
	case paused:
		// The successor follows when the node is active: see deferredTally.
	default:
		delay := p.Delay
		if counts {
			delay, used = p.DelayAfter(t.ID, used.InRow), used.Plus(p, at)
		}
		next := r.addSuccessor(&change, sl, old, used, loop.Later(at, dueAt(t, r.now)).Add(delay))
		if began := FailingSince(t); EndedByItself(t) && !began.IsZero() {
			setLabel(next, LabelFailing, formatTime(began))
		}
	}
	return change
}

// ranOnce reports whether a task that is never restarted has done its work. One with a port was meant to keep serving.
func ranOnce(t *api.Task, p restart.Policy) bool {
	publishes := t.Endpoint != nil && len(t.Endpoint.Ports) > 0
	return p.Condition == api.RestartOnNone && t.Status.State == api.TaskStateCompleted && !publishes
}

// deferredTally returns the budget that the next task of an empty slot has used. That is none, unless the last
// one ended by itself while its node took no new task of a global service.
func (r restartPlanner) deferredTally(sl *slot) restart.Tally {
	t := sl.last()
	if t == nil || !isGlobal(r.Service) || !EndedByItself(t) || !sameVersion(SpecVersion(t), r.Service.SpecVersion) {
		return restart.Tally{}
	}
	if excused(t) {
		return r.used(t)
	}
	return r.used(t).Plus(restart.PolicyOf(t), since(t))
}

// used returns what counts against the budget of a task's successor. A new spec
// starts with a full budget, less the restarts of a node without a leader since then.
func (r restartPlanner) used(t *api.Task) restart.Tally {
	if !r.outdated[t.ID] && !sameVersion(SpecVersion(t), r.Service.SpecVersion) {
		if own := condition.Of(t).Restarts; own.Last.After(swarmspec.Time(r.Service.Meta.UpdatedAt)) {
			return own
		}
		return restart.Tally{}
	}
	used, until := tallyOf(t), r.now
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
	t := sl.standInFor(old)
	if t != nil && !r.standInFailed(t) {
		if t = promote(t); t.Status.State < api.TaskStateAssigned {
			t = r.hold(t)
		}
		change.Update = append(change.Update, t)
	} else {
		t = r.hold(r.again(old, sl.key))
		change.Create = append(change.Create, t)
	}
	writeTally(used, t)
	inherit(old, t, LabelRollout, LabelProven, LabelFailed)
	setLabel(t, LabelDue, formatTime(due))
	return t
}

// recordOutcome labels a task that ended by itself as proven or failed, if a
// rollout still watches its slot, and reports whether it failed. A task that was
// meant to run once is proven when it completes.
func (r restartPlanner) recordOutcome(sl *slot, t *api.Task, completed bool) (failed bool) {
	if r.outdated[t.ID] {
		return false
	}
	if _, old := r.bySpec(sl); !unproven(t) && len(old) == 0 {
		return false
	}
	switch {
	case completed:
		setLabel(t, LabelProven, formatTime(r.now))
	case r.rollout.active:
		setLabel(t, LabelFailed, r.rollout.id)
		delete(t.Annotations.Labels, LabelProven)
		return true
	}
	return false
}

// mayHaveSuccessor reports whether a slot may get another task of the same spec
// as t now.
func (r restartPlanner) mayHaveSuccessor(sl *slot, t *api.Task) bool {
	if isGlobal(r.Service) && !r.accepts(r.Nodes[sl.key.node]) {
		return false
	}
	// A rollback replaces such a task anyway, when it reaches the slot.
	return !(r.rollout.active && r.rollout.back && r.outdated[t.ID])
}

// misplacedReason is Docker's text.
const misplacedReason = "assigned node no longer meets constraints"

// nodeError returns why a task has given up its slot for a cause outside its program, or "".
func nodeError(t *api.Task) string {
	switch {
	case liveness.Absent(t):
		return "its node is down"
	case toldToStop(t) && label(t, labelMisplaced) != "":
		return misplacedReason
	case label(t, labelEvicted) != "":
		return evictedReason
	}
	return jobrun.Interruption(t)
}
