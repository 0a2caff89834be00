// SPDX-License-Identifier: BSD-2-Clause

package reference

import (
	"fmt"
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/condition"
	"satld/internal/model/rolloutstate"
	"satld/internal/model/taskstate"
	"satld/internal/util/loop"
	"satld/swarmspec"
)

// canaryPhase is the first part of an update with canaries. It lasts while no ordinary task runs the
// service's spec, so promoting one canary ends it. Only while there are no tasks does the update's status decide.
type canaryPhase struct {
	swarmspec.Canaries
	holds bool // old tasks stay, and new tasks of the service's spec are canaries
}

// sound reports whether a task serves, or would if it were not a canary.
func (states taskStates) sound(t *api.Task) bool {
	if serving(t) {
		return true
	}
	runningCanary := t.Status.State == api.TaskStateRunning && states.isCanary(t)
	return runningCanary && condition.Of(t).Traffic() == condition.Standby
}

func (s *snapshot) canaryPhase() canaryPhase {
	config, _ := swarmspec.CanariesOf(s.Service.Spec.Annotations.Labels) // the API refuses invalid labels
	if config.Count == 0 || s.rollout.IsRollback() {
		return canaryPhase{}
	}
	if s.rollout.Phase != rolloutstate.NotBegun && !s.rollout.Unfinished() {
		return canaryPhase{} // the update has completed
	}
	hasCanary := false
	for _, sl := range s.slots {
		if s.rollout.id != "" && attempted(sl, s.rollout.id) {
			return canaryPhase{} // promoted, even if that task has ended
		}
		for _, t := range sl.live() {
			if s.outdated[t.ID] {
				continue
			}
			if !s.isCanary(t) {
				return canaryPhase{} // an ordinary task runs the spec
			}
			hasCanary = true
		}
	}
	return canaryPhase{Canaries: config, holds: hasCanary || s.findModel() != nil}
}

// kind returns what the canaries of the phase are marked as.
func (c canaryPhase) kind() taskstate.Canary { return taskstate.Canary(c.Traffic) }

// canaryPlanner keeps the state of canaries true to the phase, and stops those of an update that
// was rolled back or superseded. rolloutPlanner starts and watches them.
type canaryPlanner struct{ *snapshot }

func (c canaryPlanner) plan() (changes []Change, next time.Time) {
	if !slices.ContainsFunc(c.Tasks, c.isCanary) {
		return nil, time.Time{}
	}
	for _, sl := range c.slots {
		for _, t := range slices.Concat(sl.live(), sl.standIns, sl.absent) {
			if c.isCanary(t) {
				changes = append(changes, c.planCanary(t)...)
			}
		}
	}
	return changes, time.Time{}
}

func (c canaryPlanner) planCanary(t *api.Task) []Change {
	if c.isOutdated(t) {
		return c.discard(t)
	}
	if !c.canaries.holds {
		return []Change{{Reason: "canary is promoted", Update: []*api.Task{c.promoted(t)}}}
	}
	if c.stateOf(t).Rollout.Canary == c.canaries.kind() {
		return nil
	}
	changed := taskstate.With(t, func(state *taskstate.State) { state.Rollout.Canary = c.canaries.kind() })
	return []Change{{Reason: "traffic of canaries changed", Update: []*api.Task{changed}}}
}

// discard stops an outdated canary.
func (c canaryPlanner) discard(t *api.Task) []Change {
	if c.standsIn(t) {
		return nil // drainPlanner removes it
	}
	if serving(t) && !c.served() {
		return nil // it is all that the service has
	}
	return []Change{{Reason: "canary is discarded", Update: []*api.Task{stop(t, c.now)}}}
}

// served reports whether any task serves that is not an outdated canary.
func (c canaryPlanner) served() bool {
	return slices.ContainsFunc(c.Tasks, func(t *api.Task) bool {
		if t.DesiredState != api.TaskStateRunning || !serving(t) {
			return false
		}
		outdatedCanary := c.isCanary(t) && c.outdated[t.ID]
		return c.reaches(t) && !outdatedCanary
	})
}

// promoted returns a copy of a canary that is an ordinary task of the rollout.
func (s *snapshot) promoted(t *api.Task) *api.Task {
	id := s.rollout.IDFor(s.Service.SpecVersion) // not that of the canary phase
	return taskstate.With(t, func(state *taskstate.State) {
		state.Rollout.Canary = taskstate.NoCanary
		if id != "" {
			state.Rollout.ID = id
		}
		if s.sound(t) {
			state.Rollout.PromotedAt = s.now
		}
	})
}

// wantedCanaries returns how many slots should have a canary.
func (r rolloutPlanner) wantedCanaries() int { return min(r.canaries.Count, len(r.progress)) }

// placeCanaries starts canaries in further slots, and stops those that are too many since the label changed.
func (r rolloutPlanner) placeCanaries() (changes []Change) {
	if !r.headStartEnd().IsZero() {
		return nil
	}
	missing := r.wantedCanaries()
	var free, earlier []*progress
	for _, p := range r.progress {
		if p.new == nil && !r.concluded(p.slot) {
			free = append(free, p)
			continue
		}
		missing--
		besideOld := p.new != nil && len(p.old) > 0
		if besideOld && r.stateOf(p.new).Rollout.ID != r.rollout.id {
			earlier = append(earlier, p)
		}
	}
	for _, p := range earlier[:min(len(earlier), max(-missing, 0))] {
		changes = append(changes, Change{Reason: "surplus canary", Update: []*api.Task{stop(p.new, r.now)}})
	}
	for _, p := range free[:min(len(free), max(missing, 0), maxFilled)] {
		changes = append(changes, r.startSlot(p))
	}
	return changes
}

// soundCanaries returns the canaries that are healthy now.
func (r rolloutPlanner) soundCanaries() (tasks []*api.Task) {
	for _, p := range r.progress {
		running := p.new != nil && p.new.DesiredState == api.TaskStateRunning
		if running && r.sound(p.new) {
			tasks = append(tasks, p.new)
		}
	}
	return tasks
}

// healthySince returns since when all canaries have passed every probe, or zero if one is missing
// or fails. Their nodes renew their status at each change.
func (r rolloutPlanner) healthySince() (at time.Time) {
	tasks := r.soundCanaries()
	if len(tasks) < r.wantedCanaries() {
		return time.Time{}
	}
	for _, t := range tasks {
		if condition.Of(t).Streak {
			return time.Time{}
		}
		began := since(t)
		if own := swarmspec.Time(t.Status.Timestamp); own.After(createdAt(t)) && own.Before(began) {
			began = own // however long ago: a new leader has only heard it again
		}
		at = loop.Later(at, loop.Later(began, r.Stepped))
	}
	return at
}

// promoteAt returns when the canaries are promoted if they stay healthy, or zero if that is not in sight.
func (r rolloutPlanner) promoteAt() time.Time {
	at := r.healthySince()
	automatic := r.canaries.PromoteAfter > 0 && r.rollout.Active()
	if at.IsZero() || !automatic {
		return time.Time{}
	}
	return at.Add(max(r.canaries.PromoteAfter, r.rollout.config.window))
}

// watchCanaries promotes the canaries when their time has come. Until then it keeps the update's status current.
func (r rolloutPlanner) watchCanaries() (changes []Change, next time.Time) {
	next = r.promoteAt()
	if reached(next, r.now) {
		return []Change{r.promotion(r.soundCanaries())}, time.Time{}
	}
	state := r.canaryProgress()
	if state.ShownBy(r.Service.UpdateStatus) {
		return nil, next
	}
	return []Change{r.announce(state)}, time.Time{}
}

// canaryProgress returns the state that the rollout should have while its canaries are not promoted.
func (r rolloutPlanner) canaryProgress() rolloutstate.State {
	advice := fmt.Sprintf("continue with 'satl service promote %s', or undo with 'satl service rollback %[1]s'", r.Service.Spec.Annotations.Name)
	hasNoNode := r.wantsNoTask() && r.wantedCanaries() == 0
	if r.scaledToZero() || hasNoNode {
		// There is no canary to wait for.
		return r.rollout.Enter(rolloutstate.AwaitingPromotion, advice)
	}
	proven, wanted := len(slices.DeleteFunc(r.soundCanaries(), r.unproven)), r.wantedCanaries()
	if proven < max(wanted, 1) {
		return r.rollout.Enter(rolloutstate.StartingCanaries, fmt.Sprintf("%d of %d healthy", proven, wanted))
	}
	if r.canaries.PromoteAfter > 0 {
		return r.rollout.Enter(rolloutstate.WatchingCanaries, "the update continues when they have been healthy for "+shortDuration(r.canaries.PromoteAfter))
	}
	return r.rollout.Enter(rolloutstate.AwaitingPromotion, advice)
}

// promotion ends the canary phase by promoting the first of some canaries. canaryPlanner promotes
// the others, which may be too many for one write.
func (r rolloutPlanner) promotion(canaries []*api.Task) Change {
	change := r.announce(r.rollout.Enter(rolloutstate.Updating, ""))
	change.Reason, change.Update, change.Unchanged = "canaries are promoted", []*api.Task{r.promoted(canaries[0])}, canaries[1:]
	return change
}

// beginCanaries returns the first state of a rollout's canary phase.
func beginCanaries(state rolloutstate.State) rolloutstate.State {
	return state.Enter(rolloutstate.StartingCanaries, "starting")
}
