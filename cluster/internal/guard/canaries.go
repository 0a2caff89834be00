// SPDX-License-Identifier: BSD-2-Clause

package guard

import (
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/condition"
	"satld/internal/store/storepeek"
	"satld/swarmspec"
)

// markStandby completes the first RUNNING status of canaries without traffic. The agent of earlier releases
// clears the error at each change of state, and can give the reason only in its next report.
func markStandby(s *store.MemoryStore, updates []*api.UpdateTaskStatusRequest_TaskStatusUpdate) {
	s.View(func(tx store.ReadTx) {
		for _, u := range updates {
			if u.Status == nil || u.Status.State != api.TaskStateRunning || u.Status.Err != "" || condition.In(u.Status) {
				continue
			}
			if t := storepeek.Task(tx, u.TaskID); t != nil && t.Status.State < api.TaskStateRunning && swarmspec.CanaryOf(t) == swarmspec.CanaryStandby {
				u.Status.Err = condition.TextStandby
			}
		}
	})
}
