// SPDX-License-Identifier: BSD-2-Clause

package reference

import (
	"cmp"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/condition"
	"satld/internal/model/restart"
	"satld/internal/model/taskstate"
)

// An attempt is a task of a job or a migration that was told to start. This file has what may cut it short, and what follows.

// planAttempt calls interrupt if an attempt has lost its volume, or has reached the deadline of a drain. It waits for
// one whose node is down: the task may well be running, and a second one would repeat its work.
func (s *snapshot) planAttempt(t *api.Task, interrupt func(t *api.Task, why string) []Change) (changes []Change, next time.Time) {
	if s.volumeLost(t) {
		return interrupt(t, s.stateOf(t).Volume.LostReason), time.Time{}
	}
	marked := !s.stateOf(t).Drain.Since.IsZero()
	if !draining(s.Nodes[t.NodeID]) {
		if marked {
			return []Change{unmarkDraining(t)}, time.Time{}
		}
		return nil, time.Time{}
	}
	end := s.drainEnd(t, s.now)
	switch {
	case reached(end, s.now):
		return interrupt(t, "it was stopped at the deadline of its node's drain"), time.Time{}
	case !marked:
		return []Change{markDraining(t, s.now)}, time.Time{}
	}
	return nil, end
}

// endAttempt returns a stopped copy of an attempt, and reports whether another one may follow. interruption is "" if it
// has ended by itself.
func (s *snapshot) endAttempt(t *api.Task, interruption string) (old *api.Task, repeats bool) {
	old, repeats = stop(t, s.now), !s.isFinal(t) && restart.PolicyOf(t).Allows(false)
	taskstate.Update(old, func(state *taskstate.State) {
		state.Job.Interruption = interruption
		if !repeats {
			state.Restart.End = taskstate.NeverRestarted
		}
	})
	return old, repeats
}

// forcedOut reports whether a forced update has followed an attempt. In a stack, no other update stops it.
func (v View) forcedOut(t *api.Task) bool {
	return v.Service.Spec.Task.ForceUpdate > t.Spec.ForceUpdate
}

// endedByNode returns how its node has cut a task short, or "" if the task has failed by itself.
func endedByNode(t *api.Task) string {
	switch {
	case t.Status.State == api.TaskStateOrphaned:
		return "its node was lost, so its result is unknown"
	case t.Status.State == api.TaskStateShutdown:
		return "its node has stopped it"
	case !endedByItself(t):
		return cmp.Or(t.Status.Err, condition.TextMachineRestarted)
	}
	return ""
}
