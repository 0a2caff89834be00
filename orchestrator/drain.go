// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"cmp"
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/restart"
	"satld/internal/util/loop"
	"satld/orchestrator/internal/cause"
	"satld/orchestrator/internal/guard"
	"satld/orchestrator/internal/intent"
	"satld/orchestrator/internal/snapshot"
	"satld/orchestrator/internal/view"
	"satld/orchestrator/task"
	"satld/swarmspec"
)

// The planners of this file move tasks away from nodes that are drained or shut down. Each task gets a stand-in with the same
// spec on another node. Restarts and rollouts do not see a stand-in until it takes over, which it also does if the old
// task ends or loses its node. Traffic ignores a node's availability: a task serves until it is stopped.

// LabelDrainDeadline is the node label that limits how long tasks keep running once the node is drained.
const LabelDrainDeadline = view.LabelDrainDeadline

// DrainDeadline returns the deadline of a node with these labels. For an invalid label it returns the default and an error.
func DrainDeadline(labels map[string]string) (time.Duration, error) {
	return view.DrainDeadline(labels)
}

// planDrainMarks records on tasks when their drain began. At its deadline, they count as lost.
func planDrainMarks(s *snapshot.Snapshot) (intents []intent.Intent) {
	for _, t := range s.Live {
		if t.MayLinger() {
			intents = append(append(intents, intent.MarkDrain(s, t)...), intent.Wait(t.DrainEnd()))
		} else if !t.Has(cause.Drain) {
			intents = append(intents, intent.MarkDrain(s, t)...)
		}
	}
	return intents
}

// planStandIns continues the replacements that have a stand-in, and removes those that are not needed any more.
func planStandIns(s *snapshot.Snapshot) (intents []intent.Intent) {
	turns := s.Updates.AtATime()
	for _, sl := range s.Slots {
		if len(sl.Live) > 0 && !sl.Live.Runs() {
			turns-- // that slot is down already
		}
	}
	for _, sl := range s.Slots {
		for _, t := range sl.StandIns {
			old := sl.ReplacedBy(t)
			why := standInCause(s, old)
			if why == cause.Relief {
				continue // it takes over when the old task ends
			}
			startsAtOnce := t.ToldToRun()
			if why == cause.None || startsAtOnce != old.Overlaps(why) { // in the latter case, it needs one of the other kind
				intents = append(intents, intent.RemovalOf(cause.Unneeded, t))
				continue
			}
			r := withStandIn(old, why)
			r.Next, r.Turns = t, &turns
			intents = append(intents, r)
		}
	}
	return intents
}

// standInCause returns why a task, which may be nil, needs a stand-in, or cause.None. A stand-in does not record its cause.
func standInCause(s *snapshot.Snapshot, t *snapshot.Task) cause.Cause {
	switch {
	case t == nil:
		return cause.None
	case awaitsRelief(s, t):
		return cause.Relief
	case t.Has(cause.Shutdown) && mustMove(s, t):
		return cause.Shutdown
	case mustMove(s, t):
		return cause.Drain
	}
	return cause.None
}

// mustMove reports whether the drain has to move a task.
func mustMove(s *snapshot.Snapshot, t *snapshot.Task) bool {
	if !t.Lingers || t.Slot.Surplus || t.MustFinish() || t.StaysHeld() {
		return false
	}
	if !view.CanMove(s.Service, t.Task, s.Nodes) {
		return false
	}
	cannotWait := t.Has(cause.Shutdown) && t.Overlaps(cause.Shutdown) // not even for a rollback
	return cannotWait || intent.MayHaveSuccessor(s, t)
}

// withStandIn returns the replacement of a task by a stand-in.
func withStandIn(t *snapshot.Task, why cause.Cause) intent.Replace {
	r := intent.Replace{Cause: why, Slot: t.Slot, Old: snapshot.List{t}}
	if t.Has(cause.Drain) {
		r.Deadline = t.DrainEnd()
	}
	return r
}

// planNewStandIns begins to replace as many further tasks as the update parallelism allows, first those that get no traffic.
//
// For example, a node has three tasks of a service with a parallelism of 1. The first gets a stand-in. If that fails, the
// second has its turn, and the first is retried last. If the node shuts down instead, all three get one at once.
func planNewStandIns(s *snapshot.Snapshot) (intents []intent.Intent) {
	room := s.Updates.AtATime()
	var waiting []intent.Replace
	for _, sl := range s.Slots {
		room -= len(sl.StandIns)
		if len(sl.StandIns) > 0 {
			continue // one at a time in a slot
		}
		for _, t := range sl.Live {
			why := standInCause(s, t)
			if why == cause.None || why == cause.Relief || replacedAnyway(s, t) { // planRelief has turns of its own
				continue
			}
			retry := t.State.Drain.StandInFailedAt.Add(max(restart.PolicyOf(t.Task).Delay, restart.DefaultDelay))
			nodeWaits := t.Has(cause.Shutdown) && !t.State.Drain.Stays
			if retry.After(s.Now) && !nodeWaits {
				intents = append(intents, intent.Wait(retry))
				continue
			}
			waiting = append(waiting, withStandIn(t, why))
			break
		}
	}
	slices.SortStableFunc(waiting, func(x, y intent.Replace) int {
		a, b := x.Old[0], y.Old[0]
		return cmp.Or(a.State.Drain.StandInFailedAt.Compare(b.State.Drain.StandInFailedAt), cmp.Compare(a.Reported, b.Reported))
	})
	begun := 0
	for _, r := range waiting {
		hasTurn := begun < room || r.Cause == cause.Shutdown // only a shutdown cannot wait
		if hasTurn && begun < intent.MaxCreated {
			intents = append(intents, r)
			begun++
		}
	}
	return intents
}

// replacedAnyway reports whether a rollout or a move for balance is replacing a task right now.
func replacedAnyway(s *snapshot.Snapshot, t *snapshot.Task) bool {
	if t.Slot.Live.Any((*snapshot.Task).Moves) {
		return true
	}
	replacesOldTasks := s.Rollout.Active() && !s.Canaries.Holds
	return replacesOldTasks && t.Outdated && t.Slot.Progress().InFlight()
}

// planShutdowns tells nodes that shut down which of their tasks need not wait for a stand-in.
func planShutdowns(s *snapshot.Snapshot) (intents []intent.Intent) {
	for _, t := range s.Live {
		waits := t.Has(cause.Shutdown) && t.Lingers
		if !waits || t.State.Drain.Stays {
			continue
		}
		if awaitsMember(s, t) {
			continue // the node limits this wait
		}
		if mustMove(s, t) && t.Overlaps(cause.Shutdown) {
			if unplaced := unplacedAt(s, successorOf(t)); !s.Reached(unplaced) {
				intents = append(intents, intent.Wait(unplaced))
				continue
			}
		}
		staying := t.Edit()
		staying.State.Drain.Stays = true
		intents = append(intents, intent.Update("task stays on a node that shuts down", staying))
	}
	return intents
}

// awaitsMember reports whether the guard keeps a task until a member serves that is on its way.
func awaitsMember(s *snapshot.Snapshot, t *snapshot.Task) bool {
	refusal := guard.Ask(s, t, cause.Shutdown)
	return refusal != nil && refusal.AwaitedMembers != "" && slices.ContainsFunc(s.Quorum().Missing, (*snapshot.Slot).IsPresent)
}

// successorOf returns the stand-in of a task, or else the new task that a rollout starts in its slot. It may be nil.
func successorOf(t *snapshot.Task) *snapshot.Task {
	if standIn := t.Slot.StandInFor(t); standIn != nil || !t.Outdated {
		return standIn
	}
	return t.Slot.Progress().New
}

// placementTime is how long the scheduler gets to find a node for a stand-in, after the nodes have last changed.
const placementTime = time.Second

// unplacedAt returns when it is certain that a stand-in, which may be nil, finds no node. It is zero if it has one, or
// if nodes have yet to find a new leader.
func unplacedAt(s *snapshot.Snapshot, standIn *snapshot.Task) time.Time {
	if standIn == nil || task.Placed(standIn.Task) {
		return time.Time{}
	}
	at := task.CreatedAt(standIn.Task)
	for _, n := range s.Nodes {
		if n.Status.State == api.NodeStatus_UNKNOWN {
			return time.Time{}
		}
		at = loop.Later(at, swarmspec.Time(n.Meta.UpdatedAt))
	}
	return at.Add(placementTime)
}
