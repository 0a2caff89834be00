// SPDX-License-Identifier: BSD-2-Clause

package condition

import (
	"testing"

	"github.com/moby/swarmkit/v2/api"
)

// The status reads each task's condition about ten times.
func TestEmptyConditionNeedsNoAllocation(t *testing.T) {
	task := &api.Task{Status: api.TaskStatus{State: api.TaskStateRunning}}
	Condition{}.Put(&task.Status)
	if n := testing.AllocsPerRun(100, func() { Serving(task) }); n != 0 {
		t.Errorf("%v allocations, want none", n)
	}
}
