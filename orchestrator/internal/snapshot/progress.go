// SPDX-License-Identifier: BSD-2-Clause

package snapshot

import (
	"cmp"
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/condition"
	"satld/internal/model/facts"
	"satld/internal/model/restart"
	"satld/internal/model/rolloutstate"
	"satld/internal/util/loop"
	"satld/orchestrator/task"
)

// Progress is how far a rollout has come in one slot.
type Progress struct {
	*Slot
	New        *Task // the best live task of the current spec, or nil
	Duplicates List  // other live tasks of the current spec
	Old        List  // live tasks of older specs
	Attempted  bool  // the rollout created a task here
	Failure    *Task // the task that failed in the rollout, or nil
	outdated   bool  // it has old tasks, or the last one ended and ran an older spec
	relapsed   bool  // the new task is proven, but unhealthy: see markRelapses
}

func (s *Snapshot) findProgress() (all []*Progress) {
	for _, sl := range s.Slots {
		if sl.InScope() {
			all = append(all, sl.Progress())
		}
	}
	if s.Rollout.Updating() {
		markRelapses(all)
	}
	return all
}

// Progress returns that of a slot that has a task.
func (sl *Slot) Progress() *Progress {
	p, r := &Progress{Slot: sl}, &sl.s.Rollout
	var current List
	for _, t := range sl.Live {
		switch {
		case t.Outdated:
			p.Old = append(p.Old, t)
		case !t.Moves() || r.Active(): // a rollout ends the move
			current = append(current, t)
		}
	}
	slices.SortStableFunc(current, func(a, b *Task) int { return cmp.Or(cmp.Compare(b.Reported, a.Reported), NewestFirst(b, a)) })
	if len(current) > 0 {
		p.New, p.Duplicates = current[0], current[1:]
	}
	p.outdated = len(p.Old) > 0 || sl.Last().Outdated
	if r.ID == "" {
		return p // no rollout has begun
	}
	p.Attempted, p.Failure = sl.attempted(), sl.failure()
	if p.New != nil {
		return p
	}
	if sl.Concluded() {
		p.Attempted = true
		return p
	}
	failedBesideOld := p.Failure != nil && len(p.Old) > 0
	if p.outdated && !failedBesideOld {
		// The new task was stopped because of its node, so the slot needs another.
		p.Attempted = false
	}
	return p
}

// NotStarted reports whether the rollout still has to create a task in the slot.
func (p *Progress) NotStarted() bool { return p.outdated && p.New == nil && !p.Attempted }

// AwaitsProof reports whether the slot has a new task that is unproven, or has yet to replace an old one.
func (p *Progress) AwaitsProof() bool { return p.New != nil && (len(p.Old) > 0 || p.New.Unproven()) }

// InFlight reports whether the slot has a new task that is neither proven nor failed, or that has relapsed.
func (p *Progress) InFlight() bool { return p.Failure == nil && (p.AwaitsProof() || p.relapsed) }

// Unfinished reports whether the rollout has work left in the slot.
func (p *Progress) Unfinished() bool { return p.NotStarted() || p.InFlight() }

// attempted reports whether the rollout has created a task in a slot.
func (sl *Slot) attempted() bool {
	return sl.Tasks.Any(func(t *Task) bool { return t.State.Rollout.ID == sl.s.Rollout.ID })
}

// Concluded reports whether the restart policy gave the new task of a slot no successor.
func (sl *Slot) Concluded() bool { return sl.Tasks.Any(concludesRollout) }

// HasCompleted reports whether the new task of a slot was meant to run once, and has done so. Old tasks stay until a promotion.
func (sl *Slot) HasCompleted() bool {
	return !sl.s.Canaries.Holds && sl.Tasks.Any(func(t *Task) bool {
		ranOnce := t.Completed() && t.State.Rollout.Proven()
		if !ranOnce || !concludesRollout(t) || t.HasOlderSpec() {
			return false
		}
		// A server may have failed to stay in the foreground. Stopping its predecessor would be an outage.
		return !t.MayBeServer() || !sl.Live.Runs()
	})
}

// MayBeServer reports whether the user has asked for restarts after failures, or a service without the key restart has lasted.
func (t *Task) MayBeServer() bool {
	meantToLast := !facts.TaskMayComplete(t.Task) || facts.Lasted(t.Task)
	return restart.PolicyOf(t.Task).Condition == api.RestartOnFailure && meantToLast
}

// concludesRollout reports whether a task gets no successor, and its outcome is that of the present rollout.
func concludesRollout(t *Task) bool {
	if !t.State.Restart.Final() {
		return false
	}
	own, r := &t.State.Rollout, &t.s.Rollout
	if own.ID == r.ID || own.FailedIn == r.ID {
		return true
	}
	// It may be from an earlier rollout of the same spec, unless a rollback has returned to this spec.
	return !r.IsRollback() && t.HasCurrentVersion()
}

// failure returns a task of the slot that failed in the rollout, or nil if none
// did or a later one was proven. It prefers a task that says why. Successors of a
// failed task inherit its failure, so one of them is returned once the failed
// task itself is deleted.
func (sl *Slot) failure() (found *Task) {
	failed := sl.Tasks.Only(func(t *Task) bool { return t.State.Rollout.FailedIn == sl.s.Rollout.ID })
	slices.SortStableFunc(failed, func(a, b *Task) int { return trueFirst(a.Live, b.Live) })
	for _, t := range failed {
		if t.State.Rollout.Proven() {
			return nil // the slot has recovered
		}
		if found == nil || !Explained(found) {
			found = t
		}
	}
	return found
}

// Explained reports whether a failed task says why it failed.
func Explained(t *Task) bool { return t.Reported == Ended || t.State.Rollout.FailureReason != "" }

// StaysWatched reports whether a task can fail its update although it is proven. A successor that
// has never passed cannot: it follows the loss of a node, which may be the cause.
func StaysWatched(t *Task) bool {
	own, r := &t.State.Rollout, &t.s.Rollout
	if !r.Active() || r.Trigger == rolloutstate.Automatic || own.ID != r.ID || !own.Proven() {
		return false
	}
	return task.Served(t.Task) && t.s.Policy.Rollout.Proves && !t.Excused()
}

// markRelapses finds the slots whose proven task is unhealthy. A mere withdrawal only counts if it began
// before the latest proof, or tasks that take turns to shed load would hold the update without end.
func markRelapses(all []*Progress) {
	var lastProof time.Time
	for _, p := range all {
		if p.New != nil {
			lastProof = loop.Later(lastProof, p.New.State.Rollout.ProvenAt)
		}
	}
	for _, p := range all {
		if p.New == nil || p.New.Reported != Withdrawn || !StaysWatched(p.New) {
			continue
		}
		c := condition.Of(p.New.Task)
		failing := c.Unhealthy() && c.Overload == condition.NoOverload
		p.relapsed = c.Health == condition.Replaceable || failing && !task.Since(p.New.Task).After(lastProof)
	}
}
