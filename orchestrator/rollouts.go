// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/condition"
	"satld/internal/loop"
	"satld/internal/reason"
	"satld/internal/revision"
)

// rolloutPlanner moves slots to the current spec, some at a time, and waits
// until each is proven. It pauses the rollout or rolls it back when too many
// fail.
type rolloutPlanner struct {
	*snapshot
	progress []*progress // of the slots that rollouts work on
}

func newRolloutPlanner(s *snapshot) rolloutPlanner {
	return rolloutPlanner{snapshot: s, progress: s.progress()}
}

func (r rolloutPlanner) plan() (changes []Change, next time.Time) {
	switch {
	case r.rollout.paused:
		for _, p := range r.progress {
			changes = append(changes, r.superseded(p)...)
		}
		return append(changes, r.heedJobs()...), time.Time{}
	case !r.rollout.active && r.mustBegin():
		return []Change{r.begin()}, time.Time{}
	case !r.rollout.active:
		return r.advance() // for tasks that are proven after the end of a rollout
	}
	changes, deadline := r.failOverdue()
	if len(changes) > 0 {
		return changes, time.Time{}
	}
	if change, tooMany := r.tooManyFailures(); tooMany {
		return []Change{change}, time.Time{}
	}
	changes, proof := r.advance()
	if status := r.heedJobs(); len(status) > 0 || r.gate.closed() {
		return append(changes, status...), earliest(r.gate.until, earliest(deadline, proof))
	}
	if r.canaries.holds {
		if changes = append(changes, r.placeCanaries()...); len(changes) == 0 {
			changes, next = r.watchCanaries()
		}
		return changes, earliest(next, earliest(deadline, proof))
	}
	if announcesCanaries(r.Service.UpdateStatus) { // the phase has ended without a promotion
		return []Change{r.announce(api.UpdateStatus_UPDATING, inProgress)}, time.Time{}
	}
	changes = append(changes, r.startSlots()...)
	if len(changes) == 0 && !slices.ContainsFunc(r.progress, (*progress).unfinished) {
		changes = append(changes, r.complete())
	}
	if u := r.Service.UpdateStatus; len(changes) == 0 && !r.rollout.back {
		if stalled := slices.ContainsFunc(r.progress, r.stalled); stalled && u.Message == inProgress {
			changes = append(changes, r.announce(u.State, sparesLast))
		} else if !stalled && u.Message == sparesLast {
			changes = append(changes, r.announce(u.State, inProgress))
		}
	}
	return changes, earliest(deadline, proof)
}

// stalled reports whether a slot's old task would stop if it were not the last that serves. Other slots
// are updated meanwhile, since only they can change that.
func (r rolloutPlanner) stalled(p *progress) bool {
	return p.new != nil && slices.ContainsFunc(p.old, func(old *api.Task) bool { return r.yields(p.new, old) && r.spared(old) })
}

// mustBegin reports whether a rollout has to begin. A new update also watches
// the tasks that a superseded one left unproven.
func (r rolloutPlanner) mustBegin() bool {
	isNew := r.Service.UpdateStatus == nil // each update clears it
	return r.canaries.holds || slices.ContainsFunc(r.progress, func(p *progress) bool {
		return p.notStarted() || isNew && p.new != nil && (len(p.old) > 0 || unproven(p.new))
	})
}

// Messages of an update that is under way.
const (
	inProgress = "update in progress"
	sparesLast = inProgress + ": the last serving task stays until another one serves"
)

// begin marks a rollout as started.
func (r rolloutPlanner) begin() Change {
	state, message := api.UpdateStatus_UPDATING, inProgress
	if r.rollout.back {
		state, message = api.UpdateStatus_ROLLBACK_STARTED, "rollback in progress"
	} else if r.canaries.holds {
		message = canariesBegin
	}
	service := r.Service.Copy()
	service.UpdateStatus = &api.UpdateStatus{State: state, Message: message, StartedAt: timestamp(r.now)}
	return Change{Reason: message, Service: service}
}

// announce changes the status of a rollout that has begun.
func (r rolloutPlanner) announce(state api.UpdateStatus_UpdateState, message string) Change {
	service := r.Service.Copy()
	service.UpdateStatus.State, service.UpdateStatus.Message = state, message
	return Change{Reason: message, Service: service}
}

// failOverdue marks new tasks as failed if they missed their start deadline, or their node had to restart them.
// next is the first deadline that is still ahead.
func (r rolloutPlanner) failOverdue() (changes []Change, next time.Time) {
	for _, p := range r.progress {
		if !p.inFlight() || label(p.new, LabelFailed) == r.rollout.id && label(p.new, LabelReason) != "" {
			continue
		}
		deadline, limit := p.startDeadline(p.new, r.now)
		why := "it failed while there was no leader, and was restarted by its node"
		if !unproven(p.new) || condition.Of(p.new).Restarts.Count == 0 {
			if deadline.IsZero() || deadline.After(r.now) {
				next = earliest(next, deadline)
				continue
			}
			why = overdue(p.new, limit)
		}
		t := p.new.Copy()
		setLabel(t, LabelFailed, r.rollout.id)
		delete(t.Annotations.Labels, LabelProven) // inherited from a predecessor
		setLabel(t, LabelReason, why)
		changes = append(changes, Change{Reason: "task does not start", Update: []*api.Task{t}})
	}
	return changes, next
}

// overdue describes a task that did not start within its limit.
func overdue(t *api.Task, limit time.Duration) string {
	text := fmt.Sprintf("still %s after %s", strings.ToLower(t.Status.State.String()), shortDuration(limit))
	if t.Status.State == api.TaskStateStarting && t.Status.Err == "" {
		return text + ": it has not passed its probes"
	}
	if detail := cmp.Or(t.Status.Err, t.Status.Message); detail != "" {
		text += ": " + detail
	}
	return text
}

// failures counts the slots that failed and all slots of the rollout, and
// returns the task that failed last.
func (r rolloutPlanner) failures() (failed, total int, last *api.Task) {
	for _, p := range r.progress {
		if p.attempted || p.unfinished() || p.failure != nil {
			total++
		}
		if p.failure == nil {
			continue
		}
		failed++
		if last == nil || since(p.failure).After(since(last)) {
			last = p.failure
		}
	}
	if r.canaries.holds {
		total = r.wantedCanaries()
	}
	return failed, total, last
}

// rollsBack reports whether the rollout is rolled back if this slot fails too.
func (r rolloutPlanner) rollsBack(key slotKey) bool {
	c := r.rollout.config
	if !r.rollout.active || r.rollout.back || c.action != api.UpdateConfig_ROLLBACK {
		return false
	}
	failed, total, _ := r.failures()
	for _, p := range r.progress {
		if p.key == key && p.failure == nil {
			failed++
		}
	}
	return c.exceeds(failed, total) && r.withFallback().PreviousSpec != nil
}

// withFallback returns a copy of the service whose previous spec is the one to return to after a failure.
func (r rolloutPlanner) withFallback() *api.Service {
	service := r.Service.Copy()
	if !r.rollout.back {
		service.PreviousSpec, service.PreviousSpecVersion = fallback(service, r.revisions())
	}
	return service
}

// tooManyFailures returns the change that pauses the rollout or rolls it back,
// if more slots failed than allowed.
func (r rolloutPlanner) tooManyFailures() (change Change, tooMany bool) {
	c := r.rollout.config
	failed, total, last := r.failures()
	if !c.exceeds(failed, total) {
		return Change{}, false
	}
	service := r.withFallback()
	because := fmt.Sprintf("due to failure or early termination of task %s: %s", last.ID, describe(last))
	switch {
	case r.rollout.back: // a rollback is never rolled back
		service.UpdateStatus.State = api.UpdateStatus_ROLLBACK_PAUSED
		service.UpdateStatus.Message = "rollback paused " + because
	case c.action == api.UpdateConfig_ROLLBACK && service.PreviousSpec != nil:
		service.Spec = *service.PreviousSpec
		service.SpecVersion = service.PreviousSpecVersion
		service.PreviousSpec, service.PreviousSpecVersion = nil, nil
		service.UpdateStatus = &api.UpdateStatus{
			State:     api.UpdateStatus_ROLLBACK_STARTED,
			Message:   reason.RolledBack.String() + because,
			StartedAt: timestamp(r.now),
		}
		change.revisions = r.concluding(service, revision.Failed, service.UpdateStatus.Message)
	default:
		service.UpdateStatus.State = api.UpdateStatus_PAUSED
		service.UpdateStatus.Message = "update paused " + because
		if c.action == api.UpdateConfig_ROLLBACK {
			service.UpdateStatus.Message += "; there is no previous spec to roll back to"
		}
	}
	change.Reason, change.Service, change.Unchanged = service.UpdateStatus.Message, service, []*api.Task{last}
	return change, true
}

// advance marks new tasks as proven and stops the old tasks that they replace.
// next is when another task may be proven.
//
// A serving task may be stopped before its replacement is proven, but in no more
// slots at a time than the parallelism allows. Slots that a superseded rollout
// or a drain disrupted count as well.
func (r rolloutPlanner) advance() (changes []Change, next time.Time) {
	room := len(r.progress) // in how many more slots a serving task may be stopped
	if limit := r.rollout.config.parallelism; limit > 0 {
		room = limit
		for _, p := range r.progress {
			if p.disrupted() || p.failure == nil && p.relocating(r.now) {
				room--
			}
		}
	}
	for _, p := range r.progress {
		for _, t := range p.duplicates { // not created by this orchestrator
			changes = append(changes, Change{Reason: "slot has two tasks", Update: []*api.Task{stop(t, r.now)}, Unchanged: []*api.Task{p.new}})
		}
		if superseded := r.superseded(p); len(superseded) > 0 || p.new == nil {
			changes = append(changes, superseded...)
			continue
		}
		proof, serves := r.provenAt(p.new)
		proven := serves && !proof.After(r.now)
		if serves && !proven {
			next = earliest(next, proof)
		}
		change := Change{}
		if proven && unproven(p.new) {
			t := p.new.Copy()
			setLabel(t, LabelProven, formatTime(r.now))
			change = Change{Reason: "task is proven", Update: []*api.Task{t}}
		}
		disrupts := !proven && unproven(p.new) && best(p.old) >= fitRunning
		for _, t := range p.old {
			if !r.canaries.holds && (proven || r.yields(p.new, t) && (!disrupts || room > 0) && !r.spared(t)) {
				change.Reason = "old task is replaced"
				change.Update = append(change.Update, stop(t, r.now))
				change.Unchanged = []*api.Task{p.new}
			}
		}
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

// superseded stops the unproven tasks of earlier updates while the task that they were to replace still
// serves, or while they wait for a node. Otherwise each update that follows quickly would add a task to the slot.
func (r rolloutPlanner) superseded(p *progress) (changes []Change) {
	if len(p.old) < 2 {
		return nil
	}
	stays := firstOf(p.old, func(t *api.Task) bool { return r.standing(t) == dependable })
	kept := cmp.Or(stays, firstOf(p.old, func(t *api.Task) bool { return !unproven(t) }), p.old[0])
	for _, t := range p.old {
		if t != kept && unproven(t) && (stays != nil || t.Status.State <= api.TaskStatePending) {
			changes = append(changes, Change{Reason: "update is superseded", Update: []*api.Task{stop(t, r.now)}, Unchanged: []*api.Task{kept}, reliesOn: stays})
		}
	}
	return changes
}

// provenAt returns when a task will have served for the monitoring window
// without a break. ok is false if it does not serve now.
func (r rolloutPlanner) provenAt(t *api.Task) (at time.Time, ok bool) {
	if !sound(t) || t.DesiredState != api.TaskStateRunning {
		return time.Time{}, false
	}
	if label(t, labelPromoted) != "" {
		return time.Time{}, true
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
	if r.rollout.config.startFirst || label(next, labelPromoted) != "" { // the latter is about to get traffic
		return false
	}
	if next.Status.State >= api.TaskStateReady {
		return !ended(next) && !dueAt(next, r.now).After(r.now)
	}
	return pendingFor(next, reason.MaxReplicasPerNode) || pendingFor(next, reason.InsufficientResources) && r.fitsInstead(next, old)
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
	t := r.newTask(p.key, !r.rollout.config.startFirst || len(p.old) == 0)
	setLabel(t, LabelRollout, r.rollout.id)
	if label(p.last(), LabelAwaits) != "" || endsByDesign(r.Service, r.Tasks) {
		t = r.hold(t)
	}
	return Change{Reason: "slot is updated", Create: []*api.Task{t}, Unchanged: p.tasks}
}

// complete marks a rollout as finished.
func (r rolloutPlanner) complete() Change {
	failed, total, _ := r.failures()
	service := r.Service.Copy()
	if r.rollout.config.tooMany(failed, total) {
		service = r.withFallback()
	}
	u := service.UpdateStatus
	u.CompletedAt = timestamp(r.now)
	switch {
	case !r.rollout.back:
		u.State, u.Message = api.UpdateStatus_COMPLETED, "update completed"
	case reason.RolledBack.In(u.Message):
		u.State = api.UpdateStatus_ROLLBACK_COMPLETED // the message keeps the reason
	default:
		u.State, u.Message = api.UpdateStatus_ROLLBACK_COMPLETED, "rollback completed"
	}
	if failed > 0 {
		u.Message += fmt.Sprintf("; %d of %d slots failed", failed, len(r.progress))
	}
	outcome, why := revision.Completed, ""
	if r.rollout.config.tooMany(failed, total) {
		outcome, why = revision.Failed, u.Message
	} else if len(r.progress) == 0 {
		outcome = revision.NotRun
	}
	return Change{Reason: u.Message, Service: service, revisions: r.concluding(service, outcome, why)}
}
