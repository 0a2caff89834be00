// SPDX-License-Identifier: BSD-2-Clause

package reference

import (
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/healthcheck"
	"satld/internal/model/condition"
)

// MayReplace reports whether an unhealthy task may be stopped and replaced now,
// and whether that must be recorded first, as a grant on the task.
//
// Only some slots of a service may be under replacement: see replaceLimit. For a slot that begins with
// the grant or the stand-in. It ends when the next task is RUNNING or misses its start deadline, or when
// there will be no next task.
func MayReplace(v View, taskID string, now time.Time) (may, grant bool) {
	if v.Service == nil || !managed(v.Service) {
		return true, false
	}
	s := newSnapshot(v, now)
	if s.replaceLimit() == unlimited {
		return true, false
	}
	for _, sl := range s.slots {
		t := firstOf(sl.tasks, func(t *api.Task) bool { return t.ID == taskID })
		if t == nil {
			continue
		}
		leaving := toldToStop(t) || ended(t)
		if leaving || sl.granted(t, now) {
			return true, false // already being replaced
		}
		may = s.mayStopUnhealthy(sl, t)
		return may, may
	}
	return true, false // a stand-in, or a task that is being removed
}

func (s *snapshot) mayStopUnhealthy(sl *slot, t *api.Task) bool {
	if s.quorum().lost() {
		userLimit := s.Service.Spec.Annotations.Labels[LabelParallelism] != ""
		return s.mayRestartMember(sl, t) && (!userLimit || s.hasTurn())
	}
	if s.isLastFallback(t) {
		return false
	}
	relief := reliefPlanner{s}
	if !relief.startsSuccessorFirst(sl, t) {
		return s.hasTurn()
	}
	standIn := sl.standInFor(t)
	return standIn != nil && relief.relieved(sl, t, standIn)
}

// keepsUnhealthy reports whether the unhealthy tasks of the service may get traffic.
func (s *snapshot) keepsUnhealthy() bool {
	return s.hasPreset() || s.Service.Spec.Annotations.Labels[healthcheck.LabelFailOpen] == "true"
}

// isLastFallback reports whether a task is all that its service can route to, while another replica tries to start.
func (s *snapshot) isLastFallback(t *api.Task) bool {
	if !s.keepsUnhealthy() || condition.Of(t).Stalled {
		return false
	}
	starts := false
	for _, o := range s.Tasks {
		if o == t || !isLive(o) || condition.Held(o) {
			continue
		}
		if o.Status.State == api.TaskStateRunning && condition.Of(o).Stop == condition.Live {
			return false
		}
		otherSlot := o.Slot != t.Slot || isGlobal(s.Service) && o.NodeID != t.NodeID
		if otherSlot && !findsNoNode(o) {
			starts = true
		}
	}
	return starts
}

// findsNoNode reports whether the allocator or the scheduler has said why it cannot place a task.
func findsNoNode(t *api.Task) bool {
	return t.Status.State < api.TaskStateAssigned && t.Status.Err != ""
}

const unlimited = math.MaxInt

// replaceLimit returns how many slots may be under replacement at a time.
func (s *snapshot) replaceLimit() int {
	if limit, err := strconv.Atoi(s.Service.Spec.Annotations.Labels[LabelParallelism]); err == nil && limit > 0 {
		return limit
	}
	if !s.keepsUnhealthy() {
		return unlimited
	}
	// Replacement may not cure a failure that all tasks share. So it begins with one, and speeds up as successors serve.
	healthy := 0
	for _, sl := range s.slots {
		if slices.ContainsFunc(sl.live(), serving) || slices.ContainsFunc(sl.standIns, serving) {
			healthy++
		}
	}
	return max(1, healthy/2)
}

// hasTurn reports whether another replacement may begin.
func (s *snapshot) hasTurn() bool {
	busy := 0
	for _, sl := range s.slots {
		if slices.ContainsFunc(sl.standIns, serving) {
			continue // it has helped, even if the old task is kept a little longer
		}
		relieves := func(standIn *api.Task) bool { return reliefPlanner{s}.awaitsRelief(sl, sl.replacedBy(standIn)) }
		if sl.underReplacement(s.now) || slices.ContainsFunc(sl.standIns, relieves) {
			busy++
		}
	}
	return busy < s.replaceLimit()
}

// granted reports whether a task has a grant that has not expired. A grant
// expires after the time that a stop takes, because a task that passes its probe
// again before its node hears of the grant keeps running.
func (sl *slot) granted(t *api.Task, now time.Time) bool {
	at := sl.stateOf(t).Stop.GrantedAt
	return !at.IsZero() && at.Add(unhealthyStopBound(t)).After(now)
}

// underReplacement reports whether a task of the slot was granted its
// replacement, and neither it nor its successor serves yet.
func (sl *slot) underReplacement(now time.Time) bool {
	var successor *api.Task // the newest task that should run
	for _, t := range sl.tasks {
		if successor == nil && toldToStop(t) && len(sl.live()) > 0 {
			continue // an older task has kept the slot, as after a rollback
		}
		if !sl.stateOf(t).Stop.GrantedAt.IsZero() {
			return sl.stillReplacing(t, successor, now)
		}
		if t.Status.State == api.TaskStateRunning && isLive(t) {
			return false // running again
		}
		if successor == nil && !toldToStop(t) {
			successor = t
		}
	}
	return false
}

// stillReplacing reports whether the replacement that a task was granted goes on. successor may be nil.
func (sl *slot) stillReplacing(t, successor *api.Task, now time.Time) bool {
	if !ended(t) && !toldToStop(t) {
		// Its node has not stopped it yet.
		return sl.granted(t, now)
	}
	if successor == nil {
		// Nothing follows it yet, or ever will.
		return !sl.isFinal(t) && sl.last() == t
	}
	deadline, _ := sl.startDeadline(successor, now)
	return !reached(deadline, now)
}
