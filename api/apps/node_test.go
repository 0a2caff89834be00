// SPDX-License-Identifier: BSD-2-Clause

package apps

import (
	"testing"
	"time"

	"satld/executor"
)

// The task history keeps such a container for months.
func TestFailedStartStopsCounting(t *testing.T) {
	var s executor.Snapshot
	s.TaskID, s.State, s.Created, s.Error = "task", executor.Created, time.Now(), "no space left on device"
	failed := []Container{containerOf(t.Context(), s)}
	if soon, later := current(failed, s.Created), current(failed, s.Created.Add(2*endedRetention)); len(soon) != 1 || len(later) != 0 {
		t.Errorf("at first it counts as %+v, and later as %+v", soon, later)
	}
}
