// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"strings"
	"testing"

	"github.com/moby/swarmkit/v2/api"
)

func TestFailedRollbackNamesTheWayForward(t *testing.T) {
	for name, c := range map[string]struct {
		status api.UpdateStatus
		named  bool
	}{
		"paused":         {api.UpdateStatus{State: api.UpdateStatus_ROLLBACK_PAUSED, StartedAt: stamp(30)}, true},
		"just completed": {api.UpdateStatus{State: api.UpdateStatus_ROLLBACK_COMPLETED, StartedAt: stamp(30), CompletedAt: stamp(10)}, true},
		"long ago":       {api.UpdateStatus{State: api.UpdateStatus_ROLLBACK_COMPLETED, StartedAt: stamp(900), CompletedAt: stamp(800)}, false},
		"just begun":     {api.UpdateStatus{State: api.UpdateStatus_ROLLBACK_STARTED, StartedAt: stamp(1)}, false},
	} {
		w := newWorld()
		w.Service.UpdateStatus, w.Undone = &c.status, 2
		w.task(api.TaskStateFailed, 20, 2).Status.Err = crashed
		p := Of(w.Input).Problem
		if p == nil || strings.Contains(p.Advice, "`satl service rollback --to 2 web`") != c.named {
			t.Errorf("%s: %+v", name, p)
		}
	}
}
