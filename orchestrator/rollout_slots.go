// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"cmp"
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/condition"
	"satld/internal/loop"
	"satld/internal/reason"
	"satld/internal/taskstate"
)

// advance marks new tasks as proven and stops the old tasks that they replace.
// next is when another task may be proven.
func (r rolloutPlanner) advance() (changes []Change, next time.Time) {
	room := r.roomToDisrupt()
	for _, p := range r.progress {
		for _, t := range p.duplicates { // not created by this orchestrator
			changes = append(changes, Change{Reason: "slot has two tasks", Update: []*api.Task{stop(t, r.now)}, Unchanged: []*api.Task{p.new}})
		}
		superseded := r.superseded(p)
		if len(superseded) > 0 || p.new == nil {
			changes = append(changes, superseded...)
			continue
		}
		proof, serves := r.provenAt(p.new)
		if serves && len(p.old) > 0 && !r.reaches(p.new) {
			serves = false // its status may be from before a power cut
		}
		proven := serves && !proof.After(r.now) || r.provenByExit(p)
		if serves && !proven {
			next = earliest(next, proof)
		}
		onTrial := r.unproven(p.new) && !proven
		disrupts := onTrial && best(p.old) >= fitRunning
		if disrupts && room <= 0 {
			continue // its old task serves until another slot is done
		}
		change := r.advanceSlot(p, proven)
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
func (r rolloutPlanner) advanceSlot(p *progress, proven bool) (change Change) {
	if proven && r.unproven(p.new) {
		marked := taskstate.With(p.new, func(state *taskstate.State) { state.Rollout.ProvenAt = r.now })
		change = Change{Reason: "task is proven", Update: []*api.Task{marked}}
	}
	if r.canaries.holds {
		return change // old tasks stay until the promotion
	}
	for _, old := range p.old {
		if proven || r.mayStopEarly(p.new, old) {
			change.Reason = "old task is replaced"
			change.Update = append(change.Update, stop(old, r.now))
			change.Unchanged = []*api.Task{p.new}
		}
	}
	return change
}

// mayStopEarly reports whether an old task yields to an unproven one, and is not the last that serves.
func (r rolloutPlanner) mayStopEarly(next, old *api.Task) bool {
	return r.yields(next, old) && !r.spared(old)
}

// stalled reports whether a slot's old task would stop if it were not the last that serves. Other slots
// are updated meanwhile, since only they can change that.
func (r rolloutPlanner) stalled(p *progress) bool {
	return p.new != nil && slices.ContainsFunc(p.old, func(old *api.Task) bool { return r.yields(p.new, old) && r.spared(old) })
}

// superseded stops the unproven tasks of earlier updates while the task that they were to replace still
// serves, or while they wait for a node. Otherwise each update that follows quickly would add a task to the slot.
func (r rolloutPlanner) superseded(p *progress) (changes []Change) {
	if len(p.old) < 2 {
		return nil
	}
	stays := firstOf(p.old, func(t *api.Task) bool { return r.standing(t) == dependable })
	kept := cmp.Or(stays, firstOf(p.old, func(t *api.Task) bool { return !r.unproven(t) }), p.old[0])
	for _, t := range p.old {
		if t == kept || !r.unproven(t) {
			continue
		}
		waitsForNode := t.Status.State <= api.TaskStatePending
		if stays != nil || waitsForNode {
			changes = append(changes, Change{Reason: "update is superseded", Update: []*api.Task{stop(t, r.now)}, Unchanged: []*api.Task{kept}, reliesOn: stays})
		}
	}
	return changes
}

// provenAt returns when a task will have served for the monitoring window
// without a break. ok is false if it does not serve now, or needs another pass.
func (r rolloutPlanner) provenAt(t *api.Task) (at time.Time, ok bool) {
	if !r.sound(t) || t.DesiredState != api.TaskStateRunning {
		return time.Time{}, false
	}
	if r.stateOf(t).Rollout.Promoted() {
		return time.Time{}, true // it was watched as a canary
	}
	if condition.Of(t).Unconfirmed {
		return time.Time{}, false
	}
	return loop.Later(since(t), r.Stepped).Add(r.rollout.config.window), true
}

// yields reports whether an old task stops before the new one is proven.
//
// With stop-first it does once the new task is prepared, with its image pulled
// and its container created, so that a failure up to there costs nothing. It
// also does if the new task waits for something that the old one holds; with
// start-first only a host-mode port counts (case update-7).
func (r rolloutPlanner) yields(next, old *api.Task) bool {
	if pendingFor(next, reason.HostPortInUse) {
		return true
	}
	if r.rollout.config.startFirst {
		return false
	}
	if r.stateOf(next).Rollout.Promoted() {
		return false // it is about to get traffic
	}
	if next.Status.State >= api.TaskStateReady {
		return !ended(next) && !r.dueAt(next, r.now).After(r.now)
	}
	return r.lacksRoomOf(next, old)
}

// lacksRoomOf reports whether a task finds no node for lack of a replica's place, or of resources that another one reserves.
func (v View) lacksRoomOf(waiting, holder *api.Task) bool {
	if pendingFor(waiting, reason.MaxReplicasPerNode) {
		return true
	}
	return pendingFor(waiting, reason.InsufficientResources) && v.fitsInstead(waiting, holder)
}

// pendingFor reports whether the scheduler finds no node for a task, for a reason among others.
func pendingFor(t *api.Task, why reason.Reason) bool {
	return t.Status.State == api.TaskStatePending && why.In(t.Status.Err)
}

// fitsInstead reports whether a task has room on the node of another once that has stopped.
func (v View) fitsInstead(next, old *api.Task) bool {
	return v.Nodes[old.NodeID] != nil && v.Free.copy().take(old.NodeID, growth(old, next))
}

// startSlots creates new tasks in as many further slots as the parallelism
// allows, beginning with the slots that serve least, then those on draining nodes.
// Slots that are disrupted already do not wait.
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
		case p.notStarted() && p.disrupted():
			now = append(now, p)
		case p.notStarted():
			waiting = append(waiting, p)
		}
	}
	rank := func(p *progress) int {
		if slices.ContainsFunc(p.old, r.lingers) {
			return 2*best(p.old) - 1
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
	startsBesideOld := r.rollout.config.startFirst && len(p.old) > 0
	t := r.newTask(p.key, !startsBesideOld)
	taskstate.Update(t, func(state *taskstate.State) { state.Rollout.ID = r.rollout.id })
	stillWaits := len(r.stateOf(p.last()).Awaits) > 0
	if stillWaits || endsByDesign(r.Service, r.Tasks) {
		t = r.hold(t)
	}
	return Change{Reason: "slot is updated", Create: []*api.Task{t}, Unchanged: p.tasks}
}
