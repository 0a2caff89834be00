// SPDX-License-Identifier: BSD-2-Clause

package rollout

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/condition"
	"satld/internal/model/rolloutstate"
	"satld/internal/model/taskstate"
	"satld/internal/model/traits"
	"satld/internal/util/fault"
	"satld/internal/util/loop"
	"satld/orchestrator/internal/cause"
	"satld/orchestrator/internal/intent"
	"satld/orchestrator/internal/snapshot"
	"satld/orchestrator/internal/specs"
	"satld/orchestrator/internal/view"
	"satld/orchestrator/task"
	"satld/swarmspec"
)

// PlanCanaries keeps the state of canaries true to their phase, and stops those of an update that
// was rolled back or superseded. Plan starts and watches them.
func PlanCanaries(s *snapshot.Snapshot) (intents []intent.Intent) {
	if !s.Tasks.Any((*snapshot.Task).IsCanary) {
		return nil
	}
	for _, sl := range s.Slots {
		for _, t := range slices.Concat(sl.Live, sl.StandIns, sl.Absent).Only((*snapshot.Task).IsCanary) {
			intents = append(intents, planCanary(s, t)...)
		}
	}
	return intents
}

func planCanary(s *snapshot.Snapshot, t *snapshot.Task) []intent.Intent {
	if t.HasOlderSpec() {
		return discard(s, t)
	}
	if !s.Canaries.Holds {
		return []intent.Intent{intent.Update("canary is promoted", promoted(s, t))}
	}
	if t.State.Rollout.Canary == s.Canaries.Kind() {
		return nil
	}
	changed := t.Edit()
	changed.State.Rollout.Canary = s.Canaries.Kind()
	return []intent.Intent{intent.Update("traffic of canaries changed", changed)}
}

// discard stops an outdated canary.
func discard(s *snapshot.Snapshot, t *snapshot.Task) []intent.Intent {
	if t.StandsIn() {
		return nil // the drain removes it
	}
	servesInstead := func(o *snapshot.Task) bool {
		outdatedCanary := o.IsCanary() && o.Outdated
		return o.ToldToRun() && o.Reported == snapshot.Serving && o.Reachable() && !outdatedCanary
	}
	if t.Reported == snapshot.Serving && !s.Tasks.Any(servesInstead) {
		return nil // it is all that the service has
	}
	return []intent.Intent{intent.StopOf(cause.Discarded, t)}
}

// promoted returns a canary as an ordinary task of the rollout.
func promoted(s *snapshot.Snapshot, t *snapshot.Task) *snapshot.Draft {
	d := t.Edit()
	own := &d.State.Rollout
	own.Canary = taskstate.NoCanary
	own.ID = cmp.Or(s.Rollout.IDFor(s.Service.SpecVersion), own.ID) // not that of the canary phase
	if t.Sound() {
		own.PromotedAt = s.Now
	}
	return d
}

// wantedCanaries returns how many slots should have a canary.
func wantedCanaries(s *snapshot.Snapshot) int { return min(s.Canaries.Count, len(s.Progress())) }

// placeCanaries starts canaries in further slots, and stops those that are too many since the label changed.
func placeCanaries(s *snapshot.Snapshot) (intents []intent.Intent) {
	if !headStartEnd(s).IsZero() {
		return nil
	}
	missing := wantedCanaries(s)
	var free, earlier []*snapshot.Progress
	for _, p := range s.Progress() {
		if p.New == nil && !p.Concluded() {
			free = append(free, p)
			continue
		}
		missing--
		besideOld := p.New != nil && len(p.Old) > 0
		if besideOld && p.New.State.Rollout.ID != s.Rollout.ID {
			earlier = append(earlier, p)
		}
	}
	for _, p := range earlier[:min(len(earlier), max(-missing, 0))] {
		intents = append(intents, intent.StopOf(cause.Unneeded, p.New))
	}
	for _, p := range free[:min(len(free), max(missing, 0), intent.MaxCreated)] {
		intents = append(intents, startSlot(s, p))
	}
	return intents
}

// soundCanaries returns the canaries that are healthy now.
func soundCanaries(s *snapshot.Snapshot) (tasks snapshot.List) {
	for _, p := range s.Progress() {
		if p.New != nil && p.New.ToldToRun() && p.New.Sound() && !p.New.OwesAnswer() {
			tasks = append(tasks, p.New)
		}
	}
	return tasks
}

// healthySince returns since when all canaries have passed every probe, or zero if one is missing
// or fails. Their nodes renew their status at each change.
func healthySince(s *snapshot.Snapshot) (at time.Time) {
	tasks := soundCanaries(s)
	if len(tasks) < wantedCanaries(s) {
		return time.Time{}
	}
	for _, t := range tasks {
		if condition.Of(t.Task).Streak {
			return time.Time{}
		}
		began := task.Since(t.Task)
		if own := swarmspec.Time(t.Status.Timestamp); own.After(task.CreatedAt(t.Task)) && own.Before(began) {
			began = own // however long ago: a new leader has only heard it again
		}
		at = loop.Later(at, loop.Later(began, s.Stepped))
	}
	return at
}

// promoteAt returns when the canaries are promoted if they stay healthy, or zero if that is not in sight.
func promoteAt(s *snapshot.Snapshot) time.Time {
	at := healthySince(s)
	automatic := s.Canaries.PromoteAfter > 0 && s.Rollout.Active()
	if at.IsZero() || !automatic {
		return time.Time{}
	}
	return at.Add(max(s.Canaries.PromoteAfter, s.Rollout.Config.Window))
}

// watchCanaries promotes the canaries when their time has come. Until then it keeps the update's status current.
func watchCanaries(s *snapshot.Snapshot) []intent.Intent {
	due := promoteAt(s)
	if s.Reached(due) {
		return []intent.Intent{promotion(s)}
	}
	if state := canaryProgress(s); !state.ShownBy(s.Service.UpdateStatus) {
		return []intent.Intent{announce(s, state)}
	}
	return []intent.Intent{intent.Wait(due)}
}

// canaryProgress returns the state that the rollout should have while its canaries are not promoted.
func canaryProgress(s *snapshot.Snapshot) rolloutstate.State {
	advice := fmt.Sprintf("continue with 'satl service promote %s', or undo with 'satl service rollback %[1]s'", s.Service.Spec.Annotations.Name)
	wanted := wantedCanaries(s)
	hasNoNode := wantsNoTask(s) && wanted == 0
	if s.ScaledToZero() || hasNoNode {
		// There is no canary to wait for.
		return s.Rollout.Enter(rolloutstate.AwaitingPromotion, advice)
	}
	proven := len(slices.DeleteFunc(soundCanaries(s), (*snapshot.Task).Unproven))
	if proven < max(wanted, 1) {
		return s.Rollout.Enter(rolloutstate.StartingCanaries, fmt.Sprintf("%d of %d healthy", proven, wanted))
	}
	if s.Canaries.PromoteAfter > 0 {
		return s.Rollout.Enter(rolloutstate.WatchingCanaries, "the update continues when they have been healthy for "+task.ShortDuration(s.Canaries.PromoteAfter))
	}
	return s.Rollout.Enter(rolloutstate.AwaitingPromotion, advice)
}

// promotion ends the canary phase by promoting the first canary. PlanCanaries promotes the others, which may be too many for one write.
func promotion(s *snapshot.Snapshot) intent.Write {
	canaries, write := soundCanaries(s), announce(s, s.Rollout.Enter(rolloutstate.Updating, ""))
	write.Reason, write.Update, write.Unchanged = "canaries are promoted", []*snapshot.Draft{promoted(s, canaries[0])}, canaries[1:]
	return write
}

// CanaryState is how far an update has come whose canaries are not promoted yet.
type CanaryState struct {
	Traffic      swarmspec.CanaryTraffic
	Wanted       int
	Healthy      int
	HealthySince time.Time     // since when all have passed every probe; zero if one is missing or fails
	PromoteAfter time.Duration // 0 if they wait for an operator
	PromoteAt    time.Time     // when they are promoted if they stay healthy; zero if that is not in sight
}

// CanariesOf returns the state of a service's canaries, or nil if no update waits for any.
func CanariesOf(v view.View) *CanaryState {
	s := holding(v, time.Time{})
	if s == nil {
		return nil
	}
	return &CanaryState{
		Traffic: s.Canaries.Traffic, Wanted: wantedCanaries(s), Healthy: len(soundCanaries(s)),
		HealthySince: healthySince(s), PromoteAfter: s.Canaries.PromoteAfter, PromoteAt: promoteAt(s),
	}
}

// holding returns the snapshot of a service whose update waits for its canaries, or nil.
func holding(v view.View, now time.Time) *snapshot.Snapshot {
	if !specs.Managed(v.Service) || v.Service.Spec.Annotations.Labels[traits.LabelCanaries] == "" {
		return nil
	}
	if s := snapshot.New(v, now); s.Canaries.Holds {
		return s
	}
	return nil
}

// Promote lets an update continue whose canaries are all healthy. v is from tx.
func Promote(tx store.Tx, v view.View, now time.Time) error {
	s, name := holding(v, now), v.Service.Spec.Annotations.Name
	if s == nil {
		return fault.Conflict("service %s has no canaries to promote", name)
	}
	if s.ScaledToZero() {
		return fault.Conflict("service %s cannot be promoted: it has no canaries while it is scaled to 0", name)
	}
	for _, p := range s.Progress() {
		if p.New != nil && (!p.New.Sound() || condition.Of(p.New.Task).Streak) {
			return fault.Conflict("service %s cannot be promoted: a canary is not healthy: %s", name, task.Describe(p.New.Task))
		}
	}
	healthy, wanted := len(soundCanaries(s)), wantedCanaries(s)
	if healthy < max(wanted, 1) {
		return fault.Conflict("service %s cannot be promoted: %d of %d canaries are healthy", name, healthy, wanted)
	}
	if s.Rollout.Phase == rolloutstate.NotBegun { // updated a moment ago
		v.Service = announce(s, Beginning(s)).Service
		s = snapshot.New(v, now)
	}
	return intent.Commit(tx, s, promotion(s))
}
