// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"math"
	"strconv"
	"time"

	"satld/healthcheck"
	"satld/internal/model/condition"
	"satld/internal/model/restart"
	"satld/internal/model/traits"
	"satld/internal/util/loop"
	"satld/orchestrator/internal/cause"
	"satld/orchestrator/internal/intent"
	"satld/orchestrator/internal/snapshot"
	"satld/orchestrator/internal/specs"
	"satld/orchestrator/task"
)

// Only its node stops an unhealthy task, after it has asked MayReplace. By policy.Restart.StandsIn, planRelief first gives the task a stand-in.

// planRelief starts the stand-in of one unhealthy task. planStandIns removes it if the old task recovers.
func planRelief(s *snapshot.Snapshot) (intents []intent.Intent) {
	if !s.Policy.Restart.StandsIn {
		return nil
	}
	for _, sl := range s.Slots {
		old := sl.Live.First(func(t *snapshot.Task) bool { return awaitsRelief(s, t) })
		if old == nil || len(sl.StandIns) > 0 || condition.Of(old.Task).Stop != condition.Live {
			continue
		}
		due := task.Since(old.Task).Add(restart.PolicyOf(old.Task).DelayAfter(old.ID, old.Used().InRow))
		if due.After(s.Now) {
			intents = append(intents, intent.Wait(due))
			continue
		}
		if !hasTurn(s) {
			return append(intents, intent.Wait(s.Now.Add(restart.DefaultDelay))) // turns also end by deadlines
		}
		return []intent.Intent{withStandIn(old, cause.Relief)}
	}
	return intents
}

// awaitsRelief reports whether a task, which may be nil, is to be replaced for its health once its stand-in serves.
func awaitsRelief(s *snapshot.Snapshot, t *snapshot.Task) bool {
	return t != nil && condition.Of(t.Task).Health == condition.Replaceable && getsStandIn(s, t)
}

// getsStandIn reports whether a task gets a stand-in if it is unhealthy.
func getsStandIn(s *snapshot.Snapshot, t *snapshot.Task) bool {
	if !t.Runs() || !t.Live || !s.Policy.Restart.StandsIn || !t.Overlaps(cause.Relief) {
		return false
	}
	leavesAnyway := len(t.Slot.Live) > 1 || t.Slot.Surplus || t.Has(cause.Drain)
	if leavesAnyway {
		return false
	}
	if t.Unproven() || t.IsCanary() {
		return false // its end tells the rollout that it has failed
	}
	restarts := restart.PolicyOf(t.Task)
	if !restarts.Allows(false) || t.Used().Exhausted(restarts, s.Now) {
		return false
	}
	return intent.MayHaveSuccessor(s, t)
}

// MayReplace reports whether an unhealthy task may be stopped and replaced now,
// and whether that must be recorded first, as a grant on the task.
//
// Only some slots of a service may be under replacement. For a slot that begins with the grant or the stand-in.
// It ends when the next task is RUNNING or misses its start deadline, or when there will be no next task.
func MayReplace(v View, taskID string, now time.Time) (may, grant bool) {
	if v.Service == nil || !specs.Managed(v.Service) {
		return true, false
	}
	s := snapshot.New(v, now)
	t := s.Tasks.First(func(t *snapshot.Task) bool { return t.ID == taskID })
	if t == nil || t.StandsIn() || replaceLimit(s) == unlimited {
		return true, false
	}
	if task.ToldToStop(t.Task) || t.Role == snapshot.Ended || granted(s, t) {
		return true, false // already being replaced
	}
	may = mayStopUnhealthy(s, t)
	return may, may
}

func mayStopUnhealthy(s *snapshot.Snapshot, t *snapshot.Task) bool {
	if s.Quorum().Lost() {
		userLimit := s.Service.Spec.Annotations.Labels[healthcheck.LabelReplaceParallelism] != ""
		return mayRestartMember(s, t) && (!userLimit || hasTurn(s))
	}
	if isLastFallback(s, t) {
		return false
	}
	if !getsStandIn(s, t) {
		return hasTurn(s)
	}
	r := withStandIn(t, cause.Relief)
	if r.Next = t.Slot.StandInFor(t); r.Next == nil {
		return false
	}
	// A stand-in that fails or gets no node may need what the old task holds: a lock, or its room.
	return r.Decided(s) || task.FindsNoNode(r.Next.Task) || r.Next.Reported == snapshot.Withdrawn
}

// rejoinTime is how long the members get to find each other after one has started.
const rejoinTime = 30 * time.Second

// mayRestartMember decides about an unhealthy member while no majority serves. Its probe may only say just that.
// Nor can it wait for the usual turn, because a successor may not pass until the next one is replaced.
func mayRestartMember(s *snapshot.Snapshot, t *snapshot.Task) bool {
	present, lastStart := 0, time.Time{}
	for _, sl := range s.Slots {
		if sl.IsPresent() {
			present++
		}
	}
	for _, o := range s.Live {
		if o.Slot == t.Slot {
			continue
		}
		if granted(s, o) {
			return false
		}
		if o.Reported != snapshot.Withdrawn {
			lastStart = loop.Later(lastStart, task.Since(o.Task))
		}
	}
	if s.Now.Sub(task.Since(t.Task)) >= traits.MemberPatience {
		return true
	}
	return present >= s.Quorum().Needed && s.Now.Sub(lastStart) >= rejoinTime
}

// keepsUnhealthy reports whether the unhealthy tasks of a service may get traffic.
func keepsUnhealthy(s *snapshot.Snapshot) bool {
	return s.Policy.Probe.WeighsLoad || s.Service.Spec.Annotations.Labels[healthcheck.LabelFailOpen] == "true"
}

// isLastFallback reports whether a task is all that its service can route to, while another replica tries to start.
func isLastFallback(s *snapshot.Snapshot, t *snapshot.Task) bool {
	if !keepsUnhealthy(s) || condition.Of(t.Task).Stalled {
		return false
	}
	others := s.Tasks.Only(func(o *snapshot.Task) bool { return o != t && o.Live && !condition.Held(o.Task) })
	runs := func(o *snapshot.Task) bool { return o.Runs() && condition.Of(o.Task).Stop == condition.Live }
	starts := func(o *snapshot.Task) bool { return o.Slot != t.Slot && !task.FindsNoNode(o.Task) }
	return !others.Any(runs) && others.Any(starts)
}

const unlimited = math.MaxInt

// replaceLimit returns how many slots may be under replacement at a time.
//
// Replacement may not cure a failure that all tasks share. So by that policy it begins with one, and speeds up as
// successors serve: of 10 unhealthy tasks, one is replaced at a time until 4 serve, then two, and from 6 on three.
func replaceLimit(s *snapshot.Snapshot) int {
	if limit, err := strconv.Atoi(s.Service.Spec.Annotations.Labels[healthcheck.LabelReplaceParallelism]); err == nil && limit > 0 {
		return limit
	}
	if !keepsUnhealthy(s) {
		return unlimited
	}
	healthy := 0
	for _, sl := range s.Slots {
		if sl.Live.Best() == snapshot.Serving || sl.StandIns.Best() == snapshot.Serving {
			healthy++
		}
	}
	return max(1, healthy/2)
}

// hasTurn reports whether another replacement may begin.
func hasTurn(s *snapshot.Snapshot) bool {
	busy := 0
	for _, sl := range s.Slots {
		if sl.StandIns.Best() == snapshot.Serving {
			continue // it has helped, even if the old task is kept a little longer
		}
		relieves := func(standIn *snapshot.Task) bool { return awaitsRelief(s, sl.ReplacedBy(standIn)) }
		if underReplacement(s, sl) || sl.StandIns.Any(relieves) {
			busy++
		}
	}
	return busy < replaceLimit(s)
}

// granted reports whether a task has a grant that has not expired. A grant
// expires after the time that a stop takes, because a task that passes its probe
// again before its node hears of the grant keeps running.
func granted(s *snapshot.Snapshot, t *snapshot.Task) bool {
	at := t.State.Stop.GrantedAt
	return !at.IsZero() && at.Add(task.UnhealthyStopBound(t.Task)).After(s.Now)
}

// underReplacement reports whether a task of a slot was granted its replacement, and neither it nor its successor serves yet.
func underReplacement(s *snapshot.Snapshot, sl *snapshot.Slot) bool {
	var successor *snapshot.Task // the newest task that should run
	for _, t := range sl.Tasks {
		stopped := task.ToldToStop(t.Task)
		if successor == nil && stopped && len(sl.Live) > 0 {
			continue // an older task has kept the slot, as after a rollback
		}
		if !t.State.Stop.GrantedAt.IsZero() {
			return stillReplacing(s, t, successor)
		}
		if t.Runs() && t.Live {
			return false // running again
		}
		if successor == nil && !stopped {
			successor = t
		}
	}
	return false
}

// stillReplacing reports whether the replacement that a task was granted goes on. successor may be nil.
func stillReplacing(s *snapshot.Snapshot, t, successor *snapshot.Task) bool {
	if t.Role != snapshot.Ended && !task.ToldToStop(t.Task) {
		return granted(s, t) // its node has not stopped it yet
	}
	if successor == nil && t.Slot.NodeID != "" && !s.Accepts(t.Node) {
		return false // a global service gets no next task on a paused node, for example
	}
	if successor == nil {
		// Nothing follows it yet, or ever will.
		return !t.State.Restart.Final() && t.Slot.Last() == t
	}
	return !successor.Overdue()
}
