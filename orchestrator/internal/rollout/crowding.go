// SPDX-License-Identifier: BSD-2-Clause

package rollout

import (
	"slices"
	"time"

	"satld/internal/util/loop"
	"satld/orchestrator/internal/cause"
	"satld/orchestrator/internal/guard"
	"satld/orchestrator/internal/intent"
	"satld/orchestrator/internal/placement"
	"satld/orchestrator/internal/snapshot"
	"satld/orchestrator/task"
)

// headStart is how long a rollout creates no task after an eviction. A new task could take the room before it is enough for the waiting one.
const headStart = 2 * placement.Period

// PlanEvictions takes room on a node from new tasks that cannot use it. The scheduler gives what becomes
// free to the oldest task that fits.
func PlanEvictions(s *snapshot.Snapshot) (intents []intent.Intent) {
	var tasks snapshot.List
	switch {
	case s.Model != nil:
		tasks = displacingOld(s)
	case s.Rollout.Active():
		tasks = blockingRollout(s)
	case !s.Rollout.Paused():
		return nil
	}
	if len(tasks) == 0 && s.Rollout.Paused() {
		tasks = idleInPause(s)
	}
	for _, t := range tasks {
		stop := intent.StopOf(cause.Evicted, t)
		stop.Tasks[0].State.Stop.Evicted = true
		intents = append(intents, stop)
	}
	return append(intents, intent.Wait(headStartEnd(s)))
}

// headStartEnd returns until when a rollout creates no task, or zero if it may.
func headStartEnd(s *snapshot.Snapshot) (end time.Time) {
	recent := func(at time.Time) bool { return s.Now.Sub(at).Abs() < headStart }
	for _, t := range s.Tasks {
		own := &t.State.Stop
		switch {
		case !own.Evicted:
		case t.Stopping():
			return s.Now.Add(headStart)
		case t.Role == snapshot.Ended && recent(task.Since(t.Task)):
			end = loop.Later(end, task.Since(t.Task).Add(headStart))
		case recent(own.OrderedAt): // it has no node that could report its end
			end = loop.Later(end, own.OrderedAt.Add(headStart))
		}
	}
	return end
}

// displacingOld returns the new tasks without traffic if one of them keeps an old task waiting. Canaries that
// have not failed give way only if the service has nothing else. Otherwise a service that lacks room could never be updated.
func displacingOld(s *snapshot.Snapshot) (tasks snapshot.List) {
	var waiting *snapshot.Task
	failed, hasOthers := s.Rollout.Paused(), false
	for _, t := range s.Tasks {
		switch {
		case !t.Live, t.Role == snapshot.Ended, t.StandsIn():
		case t.Reported == snapshot.Serving:
			hasOthers = true
		case t.IsCanary(), t.Unproven():
			tasks = append(tasks, t)
			failed = failed || t.State.Rollout.Failed()
		case task.Occupies(t.Task):
			hasOthers = true
		case t.Outdated && task.AwaitsScheduler(t.Task):
			waiting = t
		}
	}
	mustGiveWay := failed || !hasOthers
	if waiting == nil || !mustGiveWay {
		return nil
	}
	makesRoom := func(t *snapshot.Task) bool {
		if !snapshot.Obstructs(t, waiting) {
			return false
		}
		refusal := guard.Ask(s, t, cause.Evicted)
		return refusal == nil || !refusal.IsLast
	}
	if !tasks.Any(makesRoom) {
		return nil
	}
	return tasks
}

// idleInPause returns the prepared tasks that wait behind another of their slot, and keep that slot or another one empty.
func idleInPause(s *snapshot.Snapshot) (tasks snapshot.List) {
	for _, sl := range s.Slots {
		if sl.Live.Any((*snapshot.Task).ToldToRun) {
			tasks = append(tasks, sl.Live.Only((*snapshot.Task).Unproven).Only(snapshot.KeepsSlotEmpty)...)
		}
	}
	return tasks
}

// blockingRollout returns the new tasks that wait for another slot to serve, and have the room which that slot needs.
func blockingRollout(s *snapshot.Snapshot) (tasks snapshot.List) {
	for _, p := range s.Progress() {
		if !stalled(s, p) || !task.ToldToWait(p.New.Task) {
			continue
		}
		isBlocked := func(other *snapshot.Progress) bool {
			vacated := len(other.Old) == 0 && len(other.Stopping) == 0
			return other.New != nil && vacated && snapshot.Obstructs(p.New, other.New)
		}
		if slices.ContainsFunc(s.Progress(), isBlocked) {
			tasks = append(tasks, p.New)
		}
	}
	return tasks
}
