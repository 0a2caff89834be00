// SPDX-License-Identifier: BSD-2-Clause

package guard

import (
	"testing"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/condition"
	"satld/swarmspec"
)

func TestFirstStatusOfCanary(t *testing.T) {
	s := store.NewMemoryStore(nil)
	defer s.Close()
	for kind, want := range map[swarmspec.CanaryTraffic]string{swarmspec.CanaryStandby: condition.TextStandby, swarmspec.CanaryShares: ""} {
		task := &api.Task{ID: string(kind), Annotations: api.Annotations{Labels: map[string]string{swarmspec.LabelCanary: string(kind)}}}
		if err := s.Update(func(tx store.Tx) error { return store.CreateTask(tx, task) }); err != nil {
			t.Fatal(err)
		}
		status := &api.TaskStatus{State: api.TaskStateRunning}
		if markStandby(s, []*api.UpdateTaskStatusRequest_TaskStatusUpdate{{TaskID: task.ID, Status: status}}); status.Err != want {
			t.Errorf("traffic %s: error %q, want %q", kind, status.Err, want)
		}
	}
}
