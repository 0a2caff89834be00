// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/moby/swarmkit/v2/agent/exec"
	"github.com/moby/swarmkit/v2/api"
)

// A task that no signal ends is reported as FAILED, which makes the orchestrator replace it.
func TestUnstoppableTaskFails(t *testing.T) {
	for name, row := range map[string]struct {
		state, desired api.TaskState
		unhealthy      bool
	}{
		"never healthy": {api.TaskStateStarting, api.TaskStateRunning, true},
		"unhealthy":     {api.TaskStateRunning, api.TaskStateRunning, true},
		"shut down":     {api.TaskStateRunning, api.TaskStateShutdown, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := newBench(t)
			defer b.close()
			b.rt.failKill = errors.New("no effect")
			bad := failingSwitch(b)
			task := webTask(everySecond(3))
			c := prepared(t, b, task)
			if row.state == api.TaskStateRunning {
				if err := c.Start(t.Context()); err != nil {
					t.Fatal(err)
				}
			}
			bad.Store(row.unhealthy)
			task.Status.State, task.DesiredState = row.state, row.desired
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			status, err := exec.Do(ctx, task, c)
			if err != nil || status.State != api.TaskStateFailed || !strings.Contains(status.Err, "after SIGKILL") ||
				strings.HasPrefix(status.Err, "unhealthy") != row.unhealthy {
				t.Errorf("%s: status %v, %v", name, status, err)
			}
			synctest.Wait()
			if b.traffic.serving(taskContainerID("task1")) || b.j.at("delete") < 0 {
				t.Errorf("%s: still in traffic, or not deleted: %q", name, b.j.all())
			}
		})
	}
}
