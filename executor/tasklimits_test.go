// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	"satld/internal/model/condition"

	"github.com/docker/docker/api/types/container"
	"github.com/moby/swarmkit/v2/api"
)

// A task that cannot get new limits keeps serving with the old ones, and reports that until its spec has them again.
func TestRefusedLimits(t *testing.T) {
	for name, c := range map[string]struct {
		memory, pids int64
		systemErr    error
		want         string // in the task's status; "": the limits are applied
	}{
		"enough memory":    {memory: 1000},
		"too little":       {memory: 500, want: "uses 600B of memory"},
		"no room to grow":  {memory: 700, want: "uses 600B of memory"},
		"enough processes": {pids: 20},
		"too few":          {pids: 9, want: "has 10 processes"},
		"system refuses":   {memory: 1000, systemErr: errors.New("device is busy"), want: "device is busy"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				b := newBench(t)
				defer b.close()
				task := webTask(nil)
				ctl := startedTask(t, b, task)
				b.rt.usage.MemoryStats = container.MemoryStats{Usage: 900, Stats: map[string]uint64{"inactive_file": 300}}
				b.rt.usage.PidsStats.Current, b.rt.updateErr = 10, c.systemErr
				limited := task.Copy()
				limited.Spec.Resources = &api.ResourceRequirements{Limits: &api.Resources{MemoryBytes: c.memory}}
				limited.Spec.GetContainer().PidsLimit = c.pids
				if err := ctl.Update(t.Context(), limited); err != nil {
					t.Fatal(err)
				}
				synctest.Wait()
				if applied, serving := b.rt.updated != nil, b.traffic.serving(taskContainerID(task.ID)); applied != (c.want == "") || !serving {
					t.Fatalf("limits applied: %t, serving: %t", applied, serving)
				}
				if c.want == "" {
					return
				}
				if got, text, _ := ctl.(*controller).Condition(api.TaskStateRunning); got.Cause != condition.LimitsRefused || !strings.Contains(text, c.want) {
					t.Errorf("status %v, want %q", text, c.want)
				}
				if err := ctl.Update(t.Context(), task); err != nil {
					t.Fatal(err)
				}
				if _, text, _ := ctl.(*controller).Condition(api.TaskStateRunning); text != "" {
					t.Errorf("status %q with the old limits, want an empty one", text)
				}
			})
		})
	}
}
