// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/jobrun"
)

// progress is how far a rollout has come in one slot.
type progress struct {
	*slot
	new        *api.Task   // the best live task of the current spec, or nil
	duplicates []*api.Task // other live tasks of the current spec
	old        []*api.Task // live tasks of older specs
	outdated   bool        // it has old tasks, or the last one ended and ran an older spec
	attempted  bool        // the rollout created a task here
	failure    *api.Task   // the task that failed in the rollout, or nil
}

func progressOf(sl *slot, s *snapshot) *progress {
	p := &progress{slot: sl}
	current, old := s.bySpec(sl)
	if len(current) > 0 {
		p.new, p.duplicates = current[0], current[1:]
	}
	p.old, p.outdated = old, len(old) > 0 || s.outdated[sl.last().ID]
	if id := s.rollout.id; id != "" {
		p.attempted, p.failure = attempted(sl, id), failure(sl, id)
		if p.new == nil && s.concluded(sl) {
			p.attempted = true
		} else if p.new == nil && p.outdated && (p.failure == nil || len(old) == 0) {
			p.attempted = false // the new task was stopped because of its node, so the slot needs another
		}
	}
	return p
}

// notStarted reports whether the rollout still has to create a task in the slot.
func (p *progress) notStarted() bool { return p.new == nil && !p.attempted && p.outdated }

// inFlight reports whether the slot has a new task that is neither proven nor
// failed.
func (p *progress) inFlight() bool {
	return p.new != nil && p.failure == nil && (len(p.old) > 0 || unproven(p.new))
}

// waits reports whether the new task waits for its volume. That can take days, so other slots are
// updated meanwhile.
func (p *progress) waits() bool {
	return p.new != nil && waitsForVolume(p.new) && best(p.old) < fitRunning
}

func (p *progress) unfinished() bool { return p.notStarted() || p.inFlight() }

// disrupted reports whether this rollout, or one that it superseded, stopped
// the slot's serving task and no task has been proven there since. A slot that
// failed in this rollout no longer counts.
func (p *progress) disrupted() bool {
	switch {
	case p.failure != nil || best(p.old) >= fitRunning || p.waits():
		return false
	case p.new != nil:
		return unproven(p.new)
	case !p.notStarted():
		return false
	case len(p.old) == 0:
		return unproven(p.last())
	}
	return slices.ContainsFunc(p.old, unproven)
}

// best returns the highest fitness of some tasks, or -1 if there are none.
func best(tasks []*api.Task) int {
	f := -1
	for _, t := range tasks {
		f = max(f, fitness(t))
	}
	return f
}

// unproven reports whether a task comes from a rollout and is not proven yet.
func unproven(t *api.Task) bool {
	return label(t, LabelRollout) != "" && label(t, LabelProven) == ""
}

// attempted reports whether a rollout created a task in a slot.
func attempted(sl *slot, id string) bool {
	return slices.ContainsFunc(sl.tasks, func(t *api.Task) bool { return label(t, LabelRollout) == id })
}

// concluded reports whether the restart policy gave the new task of a slot no successor. That task may be
// from an earlier rollout of the same spec, unless a rollback has returned to this spec.
func (s *snapshot) concluded(sl *slot) bool {
	id := s.rollout.id
	return slices.ContainsFunc(sl.tasks, func(t *api.Task) bool {
		return isFinal(t) && (label(t, LabelRollout) == id || label(t, LabelFailed) == id ||
			!s.rollout.back && sameVersion(SpecVersion(t), s.Service.SpecVersion))
	})
}

// isFinal reports whether the restart policy gave a task no successor.
func isFinal(t *api.Task) bool { return label(t, LabelEnd) != "" || label(t, LabelExhausted) != "" }

// failure returns a task of the slot that failed in a rollout, or nil if none
// did or a later one was proven. It prefers a task that says why. Successors of a
// failed task inherit LabelFailed, so one of them is returned once the failed
// task itself is deleted.
func failure(sl *slot, id string) (found *api.Task) {
	live := sl.live()
	dead := slices.DeleteFunc(slices.Clone(sl.tasks), func(t *api.Task) bool { return slices.Contains(live, t) })
	for _, t := range append(live, dead...) { // newest first
		switch {
		case label(t, LabelFailed) != id:
		case label(t, LabelProven) != "":
			return nil
		case found == nil || !explained(found):
			found = t
		}
	}
	return found
}

// explained reports whether a failed task says why it failed.
func explained(t *api.Task) bool { return ended(t) || label(t, LabelReason) != "" }

// describe returns why a task failed: its error, which includes the output of
// the last probe, and its exit code, unless that is 0.
func describe(t *api.Task) string {
	text := strings.TrimSpace(t.Status.Err)
	if reason := cmp.Or(label(t, LabelReason), jobrun.Interruption(t)); reason != "" {
		text = reason
	}
	text = cmp.Or(text, t.Status.Message)
	if c := t.Status.GetContainer(); c != nil && ended(t) && c.ExitCode != 0 && !strings.Contains(text, fmt.Sprintf("exit (%d)", c.ExitCode)) {
		text += fmt.Sprintf(" (exit code %d)", c.ExitCode)
	}
	if t.Slot != 0 {
		return fmt.Sprintf("slot %d: %s", t.Slot, text)
	}
	return text
}
