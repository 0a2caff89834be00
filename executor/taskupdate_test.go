// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/moby/swarmkit/v2/agent/exec"
	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/taskstate"
	"satld/swarmspec"
)

func TestUpdateAtEachStage(t *testing.T) {
	for i, stage := range []string{"before Prepare", "before Start"} {
		synctest.Test(t, func(t *testing.T) {
			b := newBench(t)
			defer b.close()
			canary, promoted, id := webTask(nil), webTask(nil), taskContainerID("task1")
			canary.Annotations.Labels = map[string]string{taskstate.LabelCanary: string(swarmspec.CanaryStandby)}
			promoted.Spec.Resources = &api.ResourceRequirements{Limits: &api.Resources{MemoryBytes: 64 << 20}}
			c := controllerOf(t, b, canary)
			update := func(ctx context.Context) error { return c.Update(ctx, promoted) }
			for _, step := range slices.Insert([]func(context.Context) error{c.Prepare, c.Start}, i, update) {
				if err := step(t.Context()); err != nil {
					t.Fatal(err)
				}
			}
			if memory := b.record(id).HostConfig.Memory; !b.traffic.serving(id) || memory != 64<<20 {
				t.Errorf("%s: serving %t, memory limit %d", stage, b.traffic.serving(id), memory)
			}
		})
	}
}

func TestUpdateInterruptsStart(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		defer b.close()
		task, id := webTask(nil), taskContainerID("task1")
		task.DesiredState, task.Status.State = api.TaskStateRunning, api.TaskStateStarting
		c := prepared(t, b, task)
		ctx, cancel := context.WithCancel(t.Context())
		b.images.mountErr = func() error { cancel(); return ctx.Err() }
		if status, _ := exec.Do(ctx, task, c); status.State != api.TaskStateStarting {
			t.Fatalf("the interrupted task is %v: %s", status.State, status.Err)
		}
		b.images.mountErr = nil
		if err := c.Start(t.Context()); err != nil || !b.traffic.serving(id) || b.record(id).Error != "" {
			t.Errorf("the next start: %v, %+v", err, b.record(id))
		}
	})
}

// Neither an update nor the deletion of a task ends the wait for its successor.
func TestUpdateInterruptsShutdown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		defer b.close()
		c := startedTask(t, b, webTask(nil))
		synctest.Wait()
		c.(*controller).executor.backends.traffic = laggingTraffic{b.traffic, time.Hour}
		for i, call := range []func(context.Context) error{c.Shutdown, c.Remove} {
			if err := withTimeout(t.Context(), time.Second, call); err == nil || !b.traffic.serving(taskContainerID("task1")) {
				t.Errorf("call %d has withdrawn the task: %v", i, err)
			}
		}
	})
}
