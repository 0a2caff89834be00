// SPDX-License-Identifier: BSD-2-Clause

package intent

import (
	"cmp"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/restart"
	"satld/internal/model/rolloutstate"
	"satld/internal/model/taskstate"
	"satld/orchestrator/internal/cause"
	"satld/orchestrator/internal/snapshot"
	"satld/orchestrator/internal/view"
	"satld/orchestrator/task"
)

// This file has the writes of a replacement. They differ by the kind of its successor (cause.Successor).

// create returns the write that creates the successor.
func (r Replace) create(s *snapshot.Snapshot) Stop {
	t := r.Create
	if t == nil {
		t = s.Again(r.Old[0], r.Old[0].Slot.Key)
	}
	waits := len(t.State.Awaits) > 0 || t.State.Rollout.Pace == taskstate.InWave // for other services, or for memory
	if len(r.Old) > 0 && r.overlaps() && !waits {
		t.DesiredState = api.TaskStateRunning
	}
	stop := Stop{Cause: r.Cause}
	switch r.Cause.Rules().Successor {
	case cause.InRollout:
		t.State.Rollout.ID = s.Rollout.ID
		stop = StopOf(r.Cause, r.Old.Only(func(old *snapshot.Task) bool {
			overtaken := len(s.Jobs) > 0 && len(old.State.Awaits) > 0 // the migration of its version may never run
			return overtaken || r.splitsData(old)
		})...)
	case cause.StandIn:
		t.State.Drain.StandsInFor = r.Old[0].ID
	case cause.Move:
		t.State.Rebalance.Replaces = r.Old[0].ID
	}
	stop.With = Write{Create: []*snapshot.Draft{t}, Unchanged: r.Slot.Tasks}
	return stop
}

// shareRoom lets the scheduler give the successor what the old task holds. Its node then prepares it while
// the old task still serves, so that a missing image or device costs nothing.
func (r Replace) shareRoom() Write {
	t := r.Next.Edit()
	t.State.Placement.InPlace = true
	t.DesiredState = api.TaskStateReady // no node has seen it yet
	return Write{Reason: "task needs the room of the old one", Update: []*snapshot.Draft{t}, Unchanged: snapshot.List{r.Old.Fittest()}}
}

// takeOver stops old tasks, and makes the successor an ordinary task of its slot.
func (r Replace) takeOver(s *snapshot.Snapshot, old snapshot.List, proven bool) Stop {
	if r.Cause.Rules().OldStops == cause.AfterPromotion {
		old = nil
	}
	stop, next := StopOf(r.Cause, old...), r.Next.Edit()
	switch r.Cause.Rules().Successor {
	case cause.InRollout:
		if proven && r.Next.Unproven() {
			next.State.Rollout.ProvenAt = s.Now
			stop.With = Update("task is proven", next)
		}
		if len(old) > 0 {
			stop.With.Reason, stop.With.Unchanged = "old task is replaced", snapshot.List{r.Next}
		}
	case cause.StandIn:
		stop = handOver(s, old[0], r.Cause)
	case cause.Move:
		next.State.Rebalance.Replaces = ""
		stop.With = Update("task has moved", next)
	}
	return stop
}

// givesUp reports whether the successor has to go instead of the old task. That of a rollout stays, and the failure action decides.
func (r Replace) givesUp(current step) bool {
	switch r.Cause.Rules().Successor {
	case cause.StandIn:
		return current == stepFailed || snapshot.KeepsSlotEmpty(r.Next)
	case cause.Move: // data may have turned up meanwhile, and a better balance is not worth a stop
		return current == stepFailed || current == stepStopFirst || r.Next.WaitsForVolume()
	}
	return false
}

// giveUp stops the successor. The old task keeps the failure, which delays the next try.
func (r Replace) giveUp(s *snapshot.Snapshot) Stop {
	if r.Cause.Rules().Successor == cause.StandIn {
		return dropStandIn(s, r.Next, r.Old[0])
	}
	stop := StopOf(cause.FailedSuccessor, r.Next)
	stop.Tasks[0].State.Rebalance.Replaces, stop.With.Reason = "", "task could not be moved"
	for _, t := range r.Old {
		old := t.Edit()
		old.State.Rebalance.FailedAt = s.Now
		stop.With.Update = append(stop.With.Update, old)
	}
	return stop
}

func dropStandIn(s *snapshot.Snapshot, t, old *snapshot.Task) Stop {
	stop := RemovalOf(cause.FailedSuccessor, t)
	if t.Role != snapshot.Ended && t.Lost != cause.None && old.Has(cause.Shutdown) {
		// A failure could end the node's wait, although another stand-in may serve in time.
		stop.With.Reason = "stand-in has lost its node"
		return stop
	}
	why, kept := standInFailure(t), old.Edit()
	if old.Has(cause.Shutdown) && !old.State.Drain.StandInFailedAt.IsZero() {
		kept.State.Drain.Stays = true // the first failure may have been the fault of one node
	}
	kept.State.Drain.StandInFailedAt, kept.State.Drain.StandInError = s.Now, why
	stop.With = Update("stand-in failed: "+why, kept)
	return stop
}

// standInFailure describes why a stand-in is given up.
func standInFailure(t *snapshot.Task) string {
	switch {
	case t.Role == snapshot.Ended:
		unnumbered := *t.Task
		unnumbered.Slot = 0
		return task.Describe(&unnumbered)
	case t.Lost != cause.None:
		return "its node became unavailable"
	case snapshot.KeepsSlotEmpty(t):
		return cause.Evicted.String()
	}
	_, limit := t.StartDeadline()
	return task.Overdue(t.Task, limit)
}

// cannotTakeOver reports whether a successor has failed or lost its node. One that was meant to run once, and has completed, can take over.
func cannotTakeOver(t *snapshot.Task) bool {
	if t.Role == snapshot.Ended {
		return !t.RanToItsEnd()
	}
	return t.Lost != cause.None
}

// usableStandIn returns the stand-in that can take over from a task, or nil.
func usableStandIn(old *snapshot.Task) *snapshot.Task {
	if t := old.Slot.StandInFor(old); t != nil && !cannotTakeOver(t) {
		return t
	}
	return nil
}

// handOver takes a task out of its slot and, unless the slot must stay empty, gives it a successor in the same write.
// An order to stop is final, so a task whose node is only silent becomes absent instead.
func handOver(s *snapshot.Snapshot, t *snapshot.Task, c cause.Cause) Stop {
	stop := StopOf(c, t)
	old := stop.Tasks[0]
	mayRun := task.Occupies(t.Task) && t.ToldToRun()
	switch {
	case t.Has(cause.VolumeLost):
		stop.With.Reason = t.State.Volume.LostReason
	case mayRun && view.IsDown(t.Node):
		old.State.Absent = true
		stop.Tasks, stop.With.Update = nil, stop.Tasks
	}
	if c == cause.Misplaced {
		old.State.Stop.Misplaced = true
	}
	if MayHaveSuccessor(s, t) {
		stop.AddSuccessor(s, old, t.Used(), s.Now)
	}
	return stop
}

// MayHaveSuccessor reports whether the slot of a task may get another one of the same spec now.
func MayHaveSuccessor(s *snapshot.Snapshot, t *snapshot.Task) bool {
	if s.Global && !s.Accepts(t.Node) {
		return false
	}
	if t.Has(cause.Shutdown) && usableStandIn(t) != nil {
		return true // it may be all that is left of the service
	}
	// A rollback replaces an outdated task anyway, when it reaches the slot.
	return s.Rollout.Phase != rolloutstate.RollingBack || !t.Outdated
}

// AddSuccessor adds the task that follows old in its slot: its stand-in, or else a new one, and returns it.
// Unless it runs already, it starts when due.
func (stop *Stop) AddSuccessor(s *snapshot.Snapshot, old *snapshot.Draft, used restart.Tally, due time.Time) (t *snapshot.Draft) {
	if standIn := usableStandIn(old.Base); standIn != nil {
		t = standIn.Edit()
		t.State.Drain.StandsInFor = ""
		if !standIn.Runs() && !standIn.Completed() {
			t.State.Drain.Relocated = true
		}
		stop.With.Update = append(stop.With.Update, t)
	} else {
		t = s.Again(old.Base, old.Base.Slot.Key)
		stop.With.Create = append(stop.With.Create, t)
	}
	if !task.Placed(t.Task) {
		s.HoldSuccessor(t, old.Base)
	}
	t.State.Restart.Used, t.State.Restart.DueAt = used, due
	// A stand-in that was a canary may be part of a rollout by itself.
	own, inherited := &t.State.Rollout, old.State.Rollout
	own.ID = cmp.Or(inherited.ID, own.ID)
	own.ProvenAt = cmp.Or(inherited.ProvenAt, own.ProvenAt)
	own.FailedIn = cmp.Or(inherited.FailedIn, own.FailedIn)
	own.Pace = cmp.Or(inherited.Pace, own.Pace)
	return t
}

// Exhaust records on a task of the write that the restart budget of its slot is exhausted.
func (w *Write) Exhaust(last *snapshot.Draft) {
	last.State.Restart.ExhaustedBudget = task.DescribeBudget(restart.PolicyOf(last.Task))
	w.Reason, w.Warn = "restart budget exhausted", true
}
