// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"fmt"
	"maps"
	"testing"

	"github.com/docker/docker/api/types/container"
	"github.com/moby/swarmkit/v2/api"

	"satld/executor"
	"satld/internal/model/condition"
)

func TestOwnTasksWithoutAStore(t *testing.T) {
	var all []executor.Snapshot
	add := func(service string, slot uint64, state executor.State, c condition.Condition, finished int) {
		s := executor.Snapshot{
			TaskID: fmt.Sprint("t", len(all)), ServiceID: service, ServiceName: service, NodeID: "n1", Slot: slot, State: state, Condition: c,
			Created: ago(900), Started: ago(800), Config: &container.Config{}, HostConfig: &container.HostConfig{},
		}
		if finished > 0 {
			s.Finished = ago(finished)
		}
		all = append(all, s)
	}
	add("web", 1, executor.Running, condition.Condition{}, 0)
	add("web", 2, executor.Running, condition.Condition{Health: condition.Failing}, 0)
	add("web", 3, executor.Exited, condition.Condition{Stop: condition.Ended}, 700) // the leader has replaced it
	add("db", 1, executor.Restarting, condition.Condition{Stop: condition.Restarting}, 2)
	add("cache", 1, executor.Running, condition.Condition{}, 0)
	add("backup", 1, executor.Exited, condition.Condition{Stop: condition.Ended}, 10)
	got := map[string]string{}
	for _, in := range localInputs(all, newWorld().Nodes["n1"], ago(60), now) {
		d := Of(in)
		got[d.Name] = fmt.Sprintf("%s %d/%d", d.State, d.Serving, d.Desired)
	}
	if want := map[string]string{"web": "degraded 1/2", "db": "down 0/1", "cache": "healthy 1/1", "backup": "healthy 0/0"}; !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestPlannedStopWithoutALeaderIsNoFailure(t *testing.T) {
	ended := executor.Snapshot{State: executor.Exited, Condition: condition.Condition{Stop: condition.Ended}, Finished: ago(1)}
	for desired, want := range map[api.TaskState]bool{api.TaskStateRunning: true, api.TaskStateShutdown: false} {
		task := newWorld().task(api.TaskStateRunning, 900, 800)
		task.DesiredState = desired
		task.Status = ownStatus(task, ended)
		if failed(task) != want {
			t.Errorf("desired %v: failed is %v, want %v", desired, !want, want)
		}
	}
}
