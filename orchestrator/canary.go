// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/condition"
	"satld/internal/loop"
	"satld/internal/reason"
	"satld/swarmspec"
)

// labelPromoted is set on a canary that was healthy when it was promoted. It needs no monitoring window.
const labelPromoted = "satl.rollout.promoted"

// canaryPhase is the first part of an update with canaries. It lasts while no ordinary task runs the
// service's spec, so promoting one canary ends it. Only while there are no tasks does the update's status decide.
type canaryPhase struct {
	swarmspec.Canaries
	holds bool // old tasks stay, and new tasks of the service's spec are canaries
}

func isCanary(t *api.Task) bool { return swarmspec.CanaryOf(t) != swarmspec.NoCanary }

// sound reports whether a task serves, or would if it were not a canary.
func sound(t *api.Task) bool {
	return serving(t) || t.Status.State == api.TaskStateRunning && isCanary(t) && condition.Of(t).Traffic() == condition.Standby
}

func (s *snapshot) canaryPhase() canaryPhase {
	config, _ := swarmspec.CanariesOf(s.Service.Spec.Annotations.Labels) // the API refuses invalid labels
	if config.Count == 0 || s.rollout.back || s.Service.UpdateStatus != nil && !s.rollout.active && !s.rollout.paused {
		return canaryPhase{}
	}
	phase := canaryPhase{Canaries: config}
	for _, sl := range s.slots {
		if s.rollout.id != "" && attempted(sl, s.rollout.id) {
			return canaryPhase{} // promoted, even if that task has ended
		}
		for _, t := range sl.live() {
			switch old := s.outdated[t.ID]; {
			case !old && !isCanary(t):
				return canaryPhase{}
			case !old:
				phase.holds = true
			}
		}
	}
	phase.holds = phase.holds || s.findModel() != nil
	return phase
}

// canaryPlanner keeps the labels of canaries true to the phase, and stops those of an update that
// was rolled back or superseded. rolloutPlanner starts and watches them.
type canaryPlanner struct{ *snapshot }

func (c canaryPlanner) plan() (changes []Change, next time.Time) {
	if !slices.ContainsFunc(c.Tasks, isCanary) {
		return nil, time.Time{}
	}
	for _, sl := range c.slots {
		for _, t := range slices.Concat(sl.live(), sl.standIns, sl.absent) {
			switch {
			case !isCanary(t):
			case IsOutdated(t, c.Service, c.Nodes[t.NodeID]):
				// drainPlanner removes a stand-in. A canary stays while it is all that the service has.
				if !standsIn(t) && (!serving(t) || c.served()) {
					changes = append(changes, Change{Reason: "canary is discarded", Update: []*api.Task{stop(t, c.now)}})
				}
			case !c.canaries.holds:
				changes = append(changes, Change{Reason: "canary is promoted", Update: []*api.Task{c.promoted(t)}})
			case swarmspec.CanaryOf(t) != c.canaries.Traffic:
				t = t.Copy()
				setLabel(t, swarmspec.LabelCanary, string(c.canaries.Traffic))
				changes = append(changes, Change{Reason: "traffic of canaries changed", Update: []*api.Task{t}})
			}
		}
	}
	return changes, time.Time{}
}

// served reports whether any task serves that is not an outdated canary.
func (c canaryPlanner) served() bool {
	return slices.ContainsFunc(c.Tasks, func(t *api.Task) bool {
		return t.DesiredState == api.TaskStateRunning && serving(t) && c.reaches(t) && (!isCanary(t) || !c.outdated[t.ID])
	})
}

// promoted returns a copy of a canary that is an ordinary task of the rollout.
func (s *snapshot) promoted(t *api.Task) *api.Task {
	out := t.Copy()
	delete(out.Annotations.Labels, swarmspec.LabelCanary)
	if id := rolloutOf(s.Service).id; id != "" {
		setLabel(out, LabelRollout, id)
	}
	if sound(t) {
		setLabel(out, labelPromoted, formatTime(s.now))
	}
	return out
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
		if p.new != nil && len(p.old) > 0 && label(p.new, LabelRollout) != r.rollout.id {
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
		if p.new != nil && p.new.DesiredState == api.TaskStateRunning && sound(p.new) {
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
	if at.IsZero() || r.canaries.PromoteAfter == 0 || !r.rollout.active {
		return time.Time{}
	}
	return at.Add(max(r.canaries.PromoteAfter, r.rollout.config.window))
}

// watchCanaries promotes the canaries when their time has come. Until then it keeps the update's status current.
func (r rolloutPlanner) watchCanaries() (changes []Change, next time.Time) {
	tasks := r.soundCanaries()
	if next = r.promoteAt(); !next.IsZero() && !next.After(r.now) {
		return []Change{r.promotion(tasks)}, time.Time{}
	}
	proven, wanted := len(slices.DeleteFunc(tasks, unproven)), r.wantedCanaries()
	state, message := api.UpdateStatus_UPDATING, fmt.Sprintf("%v%d of %d healthy", reason.CanariesStarting, proven, wanted)
	switch name := r.Service.Spec.Annotations.Name; {
	case proven < cmp.Or(wanted, 1) && !r.scaledToZero():
	case r.canaries.PromoteAfter > 0 && !r.scaledToZero():
		message = fmt.Sprintf("%vthe update continues when they have been healthy for %s", reason.CanariesWatched, shortDuration(r.canaries.PromoteAfter))
	default:
		// Clients return when an update pauses, and a leader that knows no canaries leaves it alone.
		state = api.UpdateStatus_PAUSED
		message = fmt.Sprintf("%vcontinue with 'satl service promote %s', or undo with 'satl service rollback %[2]s'", reason.CanariesHeld, name)
	}
	if u := r.Service.UpdateStatus; u.State != state || u.Message != message {
		return []Change{r.announce(state, message)}, time.Time{}
	}
	return nil, next
}

// promotion ends the canary phase by promoting the first of some canaries. canaryPlanner promotes
// the others, which may be too many for one write.
func (r rolloutPlanner) promotion(canaries []*api.Task) Change {
	change := r.announce(api.UpdateStatus_UPDATING, inProgress)
	change.Reason, change.Update, change.Unchanged = "canaries are promoted", []*api.Task{r.promoted(canaries[0])}, canaries[1:]
	return change
}

// canariesBegin is the first message of the canary phase.
var canariesBegin = reason.CanariesStarting.String() + "starting"

// announcesCanaries reports whether the status of an update is one of the canary phase.
func announcesCanaries(u *api.UpdateStatus) bool {
	return reason.CanariesStarting.In(u.Message) || reason.CanariesWatched.In(u.Message) || reason.CanariesHeld.In(u.Message)
}
