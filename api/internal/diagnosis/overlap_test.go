// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"strings"
	"testing"

	"github.com/moby/swarmkit/v2/api"
)

func TestFailureBesideOldTaskNamesStopFirst(t *testing.T) {
	for name, c := range map[string]struct {
		data  bool
		age   int // of the task that runs
		named bool
	}{
		"start-first": {true, 600, true},
		"no data":     {false, 600, false},
		"stop-first":  {true, 8, false},
	} {
		w := newWorld()
		if c.data {
			w.container().Mounts = []api.Mount{{Type: api.MountTypeVolume, Source: "data", Target: "/data"}}
		}
		w.Service.UpdateStatus = &api.UpdateStatus{State: api.UpdateStatus_ROLLBACK_COMPLETED, Message: "update rolled back ", CompletedAt: stamp(5)}
		w.task(api.TaskStateRunning, c.age, c.age)
		crash := w.task(api.TaskStateFailed, 20, 10)
		crash.DesiredState, crash.Status.Err = api.TaskStateShutdown, crashed
		crash.Status.RuntimeStatus = &api.TaskStatus_Container{Container: &api.ContainerStatus{ExitCode: 3}}
		if p := Of(w.Input).LastFailure; p == nil || strings.Contains(p.Advice, "--update-order stop-first web`") != c.named {
			t.Errorf("%s: %+v", name, p)
		}
	}
}
