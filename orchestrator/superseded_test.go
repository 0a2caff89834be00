// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/taskstate"
)

func TestPauseKeepsOneUnprovenOldTask(t *testing.T) {
	first, second := taskAt(1, "n1", api.TaskStateRunning, time.Second), taskAt(1, "n2", api.TaskStateRunning, 0)
	v := rolloutView(api.UpdateStatus_ROLLBACK_PAUSED, first, second, taskAt(1, "n3", api.TaskStateRunning, 0))
	v.Nodes = upNodes("n1", "n2", "n3")
	for _, old := range []*api.Task{first, second} {
		withOlderSpec(old)
		setLabel(old, taskstate.LabelRollout, "earlier")
	}
	result := Plan(v, epoch)
	changes, next := result.Changes, result.Next
	if len(changes) > 0 || next.IsZero() {
		t.Fatalf("before any task has served for the window: changes %v, next look at %v", changes, next)
	}
	if plansStop(v, next, first) || !plansStop(v, next, second) {
		t.Error("only the old task that has served for the window must stay")
	}
}
