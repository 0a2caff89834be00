// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"fmt"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/limits"
)

func TestPlanHistory(t *testing.T) {
	var created int64
	task := func(id string, slot uint64, node string, state, desired api.TaskState, run *api.Version) *api.Task {
		created++
		return &api.Task{ID: id, Slot: slot, NodeID: node, Status: api.TaskStatus{State: state}, DesiredState: desired,
			JobIteration: run, Meta: api.Meta{CreatedAt: timestamp(time.Unix(created, 0))}}
	}
	const failed, stopped, done = api.TaskStateFailed, api.TaskStateShutdown, api.TaskStateCompleted
	earlier, current := &api.Version{Index: 1}, &api.Version{Index: 2}
	views := map[string]View{
		"web": {Service: &api.Service{}, Tasks: []*api.Task{
			task("replaced", 1, "n", failed, stopped, nil),
			task("stopping", 1, "n", api.TaskStateRunning, stopped, nil),
			task("has-volume", 1, "n", failed, stopped, nil),
			task("never-ran", 1, "", api.TaskStatePending, stopped, nil),
			task("waits", 1, "", api.TaskStateNew, api.TaskStateReady, nil),
			task("exhausted", 2, "n", failed, stopped, nil),
		}},
		"job": {Service: &api.Service{
			JobStatus: &api.JobStatus{JobIteration: *current},
			Spec:      api.ServiceSpec{Mode: &api.ServiceSpec_ReplicatedJob{ReplicatedJob: &api.ReplicatedJob{TotalCompletions: 1}}},
		}, Tasks: []*api.Task{
			task("earlier-run", 0, "n", done, done, earlier),
			task("unused-slot", 1, "n", done, done, earlier),
			task("result", 0, "n", done, done, current),
		}},
	}
	for room, want := range map[int64]string{
		0:                                    "[unused-slot earlier-run never-ran replaced]",
		limits.Stored(views["job"].Tasks[1]): "[earlier-run never-ran replaced]",
		limits.History().Bytes:               "[]",
	} {
		var deleted []string
		for _, c := range planHistory(views, room) {
			deleted = append(deleted, c.Delete[0].ID)
		}
		if got := fmt.Sprint(deleted); got != want {
			t.Errorf("with room for %d bytes it deletes %s, want %s", room, got, want)
		}
	}
}
