// SPDX-License-Identifier: BSD-2-Clause

package reference

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/jobrun"
	"satld/internal/model/restart"
	"satld/internal/model/rolloutstate"
	"satld/internal/model/taskstate"
)

// progress is how far a rollout has come in one slot.
type progress struct {
	*slot
	new        *api.Task   // the best live task of the current spec, or nil
	duplicates []*api.Task // other live tasks of the current spec
	old        []*api.Task // live tasks of older specs
	outdated   bool        // it has old tasks, or the last one ended and ran an older spec
	attempted  bool        // the rollout created a task here
	relapsed   bool        // the new task is proven, but unhealthy: see markRelapses
	failure    *api.Task   // the task that failed in the rollout, or nil
}

func progressOf(sl *slot, s *snapshot) *progress {
	p := &progress{slot: sl}
	current, old := s.bySpec(sl)
	if len(current) > 0 {
		p.new, p.duplicates = current[0], current[1:]
	}
	p.old, p.outdated = old, len(old) > 0 || s.outdated[sl.last().ID]
	if s.rollout.id == "" {
		return p // no rollout has begun
	}
	p.attempted, p.failure = attempted(sl, s.rollout.id), failure(sl, s.rollout.id)
	if p.new != nil {
		return p
	}
	if s.concluded(sl) {
		p.attempted = true
		return p
	}
	failedBesideOld := p.failure != nil && len(old) > 0
	if p.outdated && !failedBesideOld {
		// The new task was stopped because of its node, so the slot needs another.
		p.attempted = false
	}
	return p
}

// notStarted reports whether the rollout still has to create a task in the slot.
func (p *progress) notStarted() bool {
	begun := p.new != nil || p.attempted
	return p.outdated && !begun
}

// awaitsProof reports whether the slot has a new task that is unproven, or has yet to replace an old one.
func (p *progress) awaitsProof() bool {
	if p.new == nil {
		return false
	}
	return len(p.old) > 0 || p.unproven(p.new)
}

// inFlight reports whether the slot has a new task that is neither proven nor
// failed, or that has relapsed.
func (p *progress) inFlight() bool { return p.failure == nil && (p.awaitsProof() || p.relapsed) }

// waits reports whether the new task waits for its volume. That can take days, so other slots are
// updated meanwhile.
func (p *progress) waits() bool {
	if p.new == nil {
		return false
	}
	return p.waitsForVolume(p.new) && best(p.old) < fitRunning
}

func (p *progress) unfinished() bool { return p.notStarted() || p.inFlight() }

// disrupted reports whether this rollout, or one that it superseded, stopped
// the slot's serving task and no task has been proven there since. A slot that
// failed in this rollout no longer counts.
func (p *progress) disrupted() bool {
	switch {
	case p.failure != nil || p.waits():
		return false
	case best(p.old) >= fitRunning:
		return false
	case p.new != nil:
		return p.unproven(p.new)
	case !p.notStarted():
		return false
	case len(p.old) == 0:
		return p.unproven(p.last())
	}
	return slices.ContainsFunc(p.old, p.unproven)
}

// best returns the highest fitness of some tasks, or -1 if there are none.
func best(tasks []*api.Task) int {
	f := -1
	for _, t := range tasks {
		f = max(f, fitness(t))
	}
	return f
}

// attempted reports whether a rollout created a task in a slot.
func attempted(sl *slot, id rolloutstate.ID) bool {
	return slices.ContainsFunc(sl.tasks, func(t *api.Task) bool { return sl.stateOf(t).Rollout.ID == id })
}

// concluded reports whether the restart policy gave the new task of a slot no successor.
func (s *snapshot) concluded(sl *slot) bool {
	return slices.ContainsFunc(sl.tasks, func(t *api.Task) bool { return s.isFinal(t) && s.belongsToRollout(t) })
}

// hasCompleted reports whether the new task of a slot was meant to run once, and has done so. Old tasks stay until a promotion.
func (s *snapshot) hasCompleted(sl *slot) bool {
	return !s.canaries.holds && slices.ContainsFunc(sl.tasks, func(t *api.Task) bool {
		ranOnce := t.Status.State == api.TaskStateCompleted && s.isFinal(t) && s.stateOf(t).Rollout.Proven()
		return ranOnce && s.belongsToRollout(t) && !s.isOutdated(t) && !s.mayBeBrokenServer(sl, t)
	})
}

// mayBeBrokenServer reports whether a completed task may be a server that failed to stay in the foreground: the user has
// asked for restarts, and its predecessor runs. Stopping that would be an outage. See endsServer for the other policies.
func (s *snapshot) mayBeBrokenServer(sl *slot, t *api.Task) bool {
	p := restart.PolicyOf(t)
	runs := func(old *api.Task) bool { return old.Status.State == api.TaskStateRunning }
	return p.Condition == api.RestartOnFailure && !p.MayComplete && slices.ContainsFunc(sl.live(), runs)
}

// belongsToRollout reports whether a task's outcome is that of the present rollout.
func (s *snapshot) belongsToRollout(t *api.Task) bool {
	own := &s.stateOf(t).Rollout
	if own.ID == s.rollout.id || own.FailedIn == s.rollout.id {
		return true
	}
	// It may be from an earlier rollout of the same spec, unless a rollback has returned to this spec.
	return !s.rollout.IsRollback() && sameVersion(s.specVersionOf(t), s.Service.SpecVersion)
}

// failure returns a task of the slot that failed in a rollout, or nil if none
// did or a later one was proven. It prefers a task that says why. Successors of a
// failed task inherit its failure, so one of them is returned once the failed
// task itself is deleted.
func failure(sl *slot, id rolloutstate.ID) (found *api.Task) {
	live := sl.live()
	dead := slices.DeleteFunc(slices.Clone(sl.tasks), func(t *api.Task) bool { return slices.Contains(live, t) })
	for _, t := range append(live, dead...) { // newest first
		own := &sl.stateOf(t).Rollout
		if own.FailedIn != id {
			continue
		}
		if own.Proven() {
			return nil // the slot has recovered
		}
		if found == nil || !sl.explained(found) {
			found = t
		}
	}
	return found
}

// explained reports whether a failed task says why it failed.
func (states taskStates) explained(t *api.Task) bool {
	return ended(t) || states.stateOf(t).Rollout.FailureReason != ""
}

// describe returns why a task failed: its error, which includes the output of
// the last probe, and its exit code, unless that is 0.
func describe(t *api.Task) string {
	text := cmp.Or(taskstate.Of(t).Rollout.FailureReason, jobrun.Interruption(t), strings.TrimSpace(t.Status.Err), t.Status.Message)
	code := exitCode(t)
	namesCode := strings.Contains(text, fmt.Sprintf("exit (%d)", code))
	if code != 0 && !namesCode {
		text += fmt.Sprintf(" (exit code %d)", code)
	}
	if t.Slot != 0 {
		return fmt.Sprintf("slot %d: %s", t.Slot, text)
	}
	return text
}

// exitCode returns the exit code of a task, or 0 if it has none.
func exitCode(t *api.Task) int32 {
	container := t.Status.GetContainer()
	if container == nil || !ended(t) {
		return 0
	}
	return container.ExitCode
}
