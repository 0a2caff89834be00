// SPDX-License-Identifier: BSD-2-Clause

package rollout

import (
	"time"

	"satld/internal/model/condition"
	"satld/internal/model/facts"
	"satld/internal/model/restart"
	"satld/internal/model/rolloutstate"
	"satld/internal/model/taskstate"
	"satld/internal/util/loop"
	"satld/orchestrator/internal/snapshot"
	"satld/orchestrator/task"
)

const (
	// waveShare limits a wave to that part of the replicas, rounded up.
	waveShare = 4
	// stopPatience is how long stopping tasks can hold up a rollout. It covers the longest drain and the default grace period.
	stopPatience = 45 * time.Second
)

// freePlaces returns how many further slots may begin beside some that are in flight, and when time alone may change that.
func freePlaces(s *snapshot.Snapshot, inFlight int) (free int, next time.Time) {
	byParallelism := max(s.Rollout.Config.AtATime()-inFlight, 0)
	if !s.ProvesOnce() {
		return byParallelism, time.Time{}
	}
	if free, next = freeInWave(s, inFlight); !s.InWaves() {
		free = min(free, byParallelism)
	}
	return free, next
}

// freeInWave is freePlaces for the size of a wave.
//
// An old task keeps its place until it has ended, because it still holds memory and connections. But the rollout does
// not stand still for longer than stopPatience, and one that a user has asked for begins without waiting for earlier stops.
//
// For example, 20 replicas have 5 places. If 2 slots are in flight and 2 old tasks are stopping, one slot begins. If
// 5 old tasks take an hour to finish their work, one slot begins every 45 s.
func freeInWave(s *snapshot.Snapshot, inFlight int) (free int, next time.Time) {
	free = waveSize(s) - inFlight
	var lastStop time.Time
	for _, sl := range s.Slots {
		for _, t := range sl.Stopping {
			free, lastStop = free-1, loop.Later(lastStop, t.State.Stop.OrderedAt)
		}
	}
	if free > 0 || inFlight > 0 {
		return max(free, 0), time.Time{}
	}
	begins := s.Rollout.Trigger != rolloutstate.Automatic && !lastStop.After(s.Rollout.StartedAt)
	if !begins && s.Now.Sub(lastStop).Abs() < stopPatience {
		return 0, lastStop.Add(stopPatience)
	}
	return s.Rollout.Config.AtATime(), time.Time{}
}

func waveSize(s *snapshot.Snapshot) int {
	if userChoseSize(s) {
		return s.Rollout.Config.AtATime()
	}
	if waveHasFailed(s) {
		return 1
	}
	return (len(s.Progress()) + waveShare - 1) / waveShare
}

func userChoseSize(s *snapshot.Snapshot) bool {
	return s.Rollout.Config.Parallelism != 1 || facts.OneByOne(s.Service.Spec.Annotations.Labels)
}

// paceOfNext returns the pace of the tasks that the rollout creates now.
func paceOfNext(s *snapshot.Snapshot) taskstate.Pace {
	if waveHasFailed(s) {
		return taskstate.OneByOne // the history may soon lose the task that has failed
	}
	if s.InWaves() && !userChoseSize(s) && waveSize(s) > 1 {
		return taskstate.InWave
	}
	return taskstate.Unpaced
}

// waveHasFailed reports whether the rollout goes on one task at a time.
func waveHasFailed(s *snapshot.Snapshot) bool {
	return s.Tasks.Any(func(t *snapshot.Task) bool { return goesOneByOne(s, t) })
}

func goesOneByOne(s *snapshot.Snapshot, t *snapshot.Task) bool {
	return t.State.Rollout.Pace == taskstate.OneByOne && t.State.Rollout.ID == s.Rollout.ID
}

// startsInWave reports whether a task of a wave is neither proven nor has failed.
func startsInWave(t *snapshot.Task) bool {
	return t.State.Rollout.Pace == taskstate.InWave && t.Unproven() && !t.State.Rollout.Failed()
}

// getsSecondTry reports whether the failure of a task may be the fault of its wave, and so does not count.
//
// For example, a database has connections for 12 replicas and one more. The first new task proves the release, and two
// of the next three cannot connect. Their slots are tried again, one at a time like all further ones. The next failure
// counts, and so does that of the first task or of any other that is proven.
func getsSecondTry(s *snapshot.Snapshot, t *snapshot.Task) bool {
	if !startsInWave(t) || condition.Held(t.Task) {
		return false
	}
	restarts := restart.PolicyOf(t.Task)
	return restarts.Allows(t.Completed()) && !t.Used().Exhausted(restarts, s.Now)
}

// SecondTryAt returns the earliest start of a task, if that is the second try of an empty slot. Its restart must not meet
// the rest of its wave. Slots that still have an old task wait in freeInWave instead.
func SecondTryAt(s *snapshot.Snapshot, t *snapshot.Task) (at time.Time) {
	if !s.Rollout.Active() || !goesOneByOne(s, t) || !t.Unproven() || t.State.Rollout.Failed() {
		return time.Time{}
	}
	for _, o := range s.Tasks {
		if o.State.Rollout.Pace == taskstate.InWave && o.ToldToRun() && isExtra(o) {
			return s.Now.Add(stopPatience) // its end causes an earlier look
		}
		if o.Stopping() {
			at = loop.Later(at, o.State.Stop.OrderedAt.Add(stopPatience))
		}
	}
	return at
}

// isExtra reports whether a new task is about to take over from one that still runs.
func isExtra(t *snapshot.Task) bool {
	if !t.Live || t.Outdated || !t.Unproven() || t.State.Rollout.Failed() {
		return false
	}
	return t.Slot.Live.Without(t).Runs()
}

// usedByFirstTry returns what a failure in a wave has used of the restart budget of a slot.
func usedByFirstTry(s *snapshot.Snapshot, sl *snapshot.Slot) restart.Tally {
	t := sl.Tasks.First(func(t *snapshot.Task) bool { return goesOneByOne(s, t) && task.EndedByItself(t.Task) })
	if t == nil {
		return restart.Tally{}
	}
	return t.Used().Plus(restart.PolicyOf(t.Task), task.Since(t.Task))
}
