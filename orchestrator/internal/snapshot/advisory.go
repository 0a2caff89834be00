// SPDX-License-Identifier: BSD-2-Clause

package snapshot

import (
	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/condition"
	"satld/orchestrator/task"
)

// This file lets the health label of an image judge an update, but only if the previous release has answered it.

// Answered returns the last proven task of a slot if that has answered the health label of its image, or else nil.
func (sl *Slot) Answered() *Task {
	last := sl.Tasks.First(func(t *Task) bool {
		ran := t.Runs() || t.Reported == Ended && t.Status.State != api.TaskStateRejected
		return ran && task.Served(t.Task) && !t.Unproven()
	})
	if last == nil || !condition.Of(last.Task).Advisory.Vouches() {
		return nil
	}
	return last
}

// OwesAnswer reports whether a new task of an update does not answer the health label, although its predecessor did.
func (t *Task) OwesAnswer() bool {
	if !t.Unproven() || !t.Runs() || t.s.Rollout.IsRollback() {
		return false
	}
	return condition.Of(t.Task).Advisory.Objects() && t.Slot.Answered() != nil
}
