// SPDX-License-Identifier: BSD-2-Clause

package reference

import (
	"cmp"
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/taskstate"
)

// advance marks new tasks as proven and stops the old tasks that they replace.
// next is when another task may be proven.
func (r rolloutPlanner) advance() (changes []Change, next time.Time) {
	room := r.roomToDisrupt()
	for _, p := range r.progress {
		for _, t := range p.duplicates { // not created by this orchestrator
			changes = append(changes, Change{Reason: "slot has two tasks", Update: []*api.Task{stop(t, r.now)}, Unchanged: []*api.Task{p.new}})
		}
		if p.new == nil && len(p.old) > 0 && r.hasCompleted(p.slot) {
			changes = append(changes, r.stopAfterCompletion(p))
			continue
		}
		superseded := r.superseded(p, r.dependableOld(p))
		if len(superseded) > 0 || p.new == nil {
			changes = append(changes, superseded...)
			continue
		}
		if old := firstOf(p.old, r.splitsData); old != nil && !r.canaries.holds { // the node that had its data is gone
			changes = append(changes, Change{Reason: "old task has no node", Update: []*api.Task{stop(old, r.now)}, Unchanged: []*api.Task{p.new}})
			continue
		}
		if !p.awaitsProof() {
			continue
		}
		current, at := r.stepIn(p)
		next = earliest(next, at)
		if current == stepShareRoom {
			changes = append(changes, r.replacing(p).shareRoom())
			continue
		}
		onTrial := r.unproven(p.new) && current != stepStop
		disrupts := onTrial && best(p.old) >= fitRunning && !r.updatesAtOnce(p)
		if disrupts && room <= 0 {
			continue // its old task serves until another slot is done
		}
		change := r.advanceSlot(p, current)
		if len(change.Update) == 0 {
			continue
		}
		if disrupts {
			room--
		}
		changes = append(changes, change)
	}
	return changes, next
}

// stopAfterCompletion stops the old tasks of a slot whose new task has completed beside them.
func (r rolloutPlanner) stopAfterCompletion(p *progress) Change {
	change := Change{Reason: "new task has completed"}
	for _, old := range p.old {
		change.Update = append(change.Update, stop(old, r.now))
	}
	return change
}

// roomToDisrupt returns in how many more slots a serving task may be stopped before its replacement is proven. The
// parallelism limits that. Slots that a superseded rollout or a drain disrupted count as well.
func (r rolloutPlanner) roomToDisrupt() int {
	room := r.rollout.config.parallelism
	if room == 0 {
		return len(r.progress)
	}
	for _, p := range r.progress {
		if p.failure != nil {
			continue
		}
		if p.disrupted() || p.relocating(r.now) {
			room--
		}
	}
	return room
}

// advanceSlot records the proof of a slot's new task, and stops the old tasks that give way to it. The change may be empty.
func (r rolloutPlanner) advanceSlot(p *progress, current step) (change Change) {
	proven := current == stepStop
	if proven && r.unproven(p.new) {
		marked := taskstate.With(p.new, func(state *taskstate.State) { state.Rollout.ProvenAt = r.now })
		change = Change{Reason: "task is proven", Update: []*api.Task{marked}}
	}
	if r.canaries.holds {
		return change // old tasks stay until the promotion
	}
	for _, old := range p.old {
		yields := current == stepStopFirst && !r.mustStay(old)
		if proven || yields {
			change.Reason = "old task is replaced"
			change.Update = append(change.Update, stop(old, r.now))
			change.Unchanged = []*api.Task{p.new}
		}
	}
	return change
}

// replacing returns the replacement in a slot.
func (r rolloutPlanner) replacing(p *progress) replacement {
	if r.canaries.holds {
		return replacement{r.snapshot, p.slot, forCanary, fittest(p.old), p.new}
	}
	return replacement{r.snapshot, p.slot, forUpdate, fittest(p.old), p.new}
}

// stepIn returns the step of a slot that has a new task.
func (r rolloutPlanner) stepIn(p *progress) (step, time.Time) {
	if r.provenByExit(p) {
		return stepStop, time.Time{}
	}
	return r.replacing(p).step()
}

// stalled reports whether a slot's old task would stop if it were not the last that serves, or needed for the quorum. Other slots
// are updated meanwhile, since only they can change that.
func (r rolloutPlanner) stalled(p *progress) bool {
	if p.new == nil || !slices.ContainsFunc(p.old, r.mustStay) {
		return false
	}
	current, _ := r.stepIn(p)
	return current == stepStopFirst || r.waitsForVolume(p.new) && slices.ContainsFunc(p.old, r.holdsQuorum)
}

// dependableOld returns an old task that can stay in place of the slot's other old ones.
func (r rolloutPlanner) dependableOld(p *progress) *api.Task {
	if len(p.old) < 2 {
		return nil
	}
	return firstOf(p.old, func(t *api.Task) bool { return r.standing(t) == dependable })
}

// superseded stops the unproven tasks of earlier updates if another old task stays and
// serves, or while they wait for a node. Otherwise each update that follows quickly would add a task to the slot.
func (r rolloutPlanner) superseded(p *progress, stays *api.Task) (changes []Change) {
	if len(p.old) < 2 {
		return nil
	}
	kept := cmp.Or(stays, firstOf(p.old, func(t *api.Task) bool { return !r.unproven(t) }), p.old[0])
	for _, t := range p.old {
		if t == kept || !r.unproven(t) {
			continue
		}
		mayNeedRoom := p.new != nil && findsNoNode(p.new)
		if r.rollout.Active() && !mayNeedRoom && slices.Contains(r.lastInNetworks(), t) {
			continue // it stops with the other old task
		}
		waitsForNode := t.Status.State <= api.TaskStatePending || r.waitsInPlace(t)
		if stays != nil || waitsForNode {
			changes = append(changes, Change{Reason: "update is superseded", Update: []*api.Task{stop(t, r.now)}, Unchanged: []*api.Task{kept}, reliesOn: stays})
		}
	}
	return changes
}

// startSlots creates new tasks in as many further slots as the parallelism
// allows, beginning with the slots that serve least, then those on draining nodes. The only task in a
// network goes last. Slots that are disrupted already do not wait.
func (r rolloutPlanner) startSlots() (changes []Change) {
	if !r.headStartEnd().IsZero() {
		return nil
	}
	var now, waiting []*progress
	inFlight := 0
	for _, p := range r.progress {
		switch {
		case p.waits(), r.stalled(p):
		case p.inFlight():
			inFlight++
		case p.notStarted() && (p.disrupted() || r.updatesAtOnce(p)):
			now = append(now, p)
		case p.notStarted():
			waiting = append(waiting, p)
		}
	}
	needed := r.lastInNetworks()
	rank := func(p *progress) int {
		if slices.ContainsFunc(p.old, r.lingers) {
			return 2*best(p.old) - 1
		}
		if slices.Contains(needed, fittest(p.old)) {
			return 2*best(p.old) + 1
		}
		return 2 * best(p.old)
	}
	slices.SortStableFunc(waiting, func(a, b *progress) int { return cmp.Compare(rank(a), rank(b)) })
	if limit := r.rollout.config.parallelism; limit > 0 {
		waiting = waiting[:min(len(waiting), max(limit-inFlight-len(now), 0))]
	}
	for _, p := range append(now, waiting...) {
		changes = append(changes, r.startSlot(p))
	}
	return changes
}

// startSlot creates the new task of a slot.
func (r rolloutPlanner) startSlot(p *progress) Change {
	change := r.replacing(p).begin(r.newTask(p.key))
	stillWaits := len(r.stateOf(p.last()).Awaits) > 0
	if stillWaits || r.migration || endsByDesign(r.Service, r.Tasks) {
		change.Create[0] = r.hold(change.Create[0])
	}
	for _, old := range p.old {
		// The migration of its version may never run.
		overtaken := len(r.jobs) > 0 && len(r.stateOf(old).Awaits) > 0
		if r.splitsData(old) || overtaken {
			change.Update = append(change.Update, stop(old, r.now))
		}
	}
	return change
}

// splitsData reports whether an old task and its successor could each get a node of their own, and create the data there.
func (r rolloutPlanner) splitsData(old *api.Task) bool {
	return !r.rollout.config.startFirst && awaitsFirstNode(old)
}
