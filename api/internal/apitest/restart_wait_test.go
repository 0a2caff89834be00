// SPDX-License-Identifier: BSD-2-Clause

package apitest

import (
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/api/satl"
	"satld/executor"
	"satld/internal/model/taskstate"
	"satld/orchestrator"
)

// A task that has not started yet shows what it waits for, whatever its node reports
// about the created container.
func TestWaitingTask(t *testing.T) {
	f := newFixture(t)
	web, _ := f.create(t, webSpec("2"))
	f.runTasks(t, web, 2)
	id := web[:20] + "1"
	f.containers.list = func() []executor.Snapshot {
		return []executor.Snapshot{{TaskID: id, ServiceID: web, NotServing: "created"}}
	}
	for _, c := range []struct {
		state        api.TaskState
		err          string
		due          time.Duration
		message, why string
	}{
		{api.TaskStateReady, "", time.Hour, "restart delay, starts in ", "restart delay, starts in "},
		{api.TaskStateRejected, "no such image", time.Hour, "restart delay, next try in ", "restart delay, next try in "},
		{api.TaskStateReady, "", -time.Hour, "prepared", "prepared, waiting for its turn"},
	} {
		f.cluster.update(t, func(tx store.Tx) error {
			task := store.GetTask(tx, id)
			task.DesiredState = api.TaskStateReady
			task.Status = api.TaskStatus{State: c.state, Err: c.err, Message: "prepared"}
			task.Annotations.Labels = map[string]string{taskstate.LabelDue: time.Now().Add(c.due).Format(time.RFC3339Nano)}
			return store.UpdateTask(tx, task)
		})
		shown := into[swarm.Task](t, f.must(t, 200, "GET", "/tasks/"+id, ""))
		if !strings.HasPrefix(shown.Status.Message, c.message) || shown.Status.Err != c.err || len(shown.Labels) > 0 {
			t.Errorf("%s: %+v %v", c.state, shown.Status, shown.Labels)
		}
		h := into[satl.Health](t, f.must(t, 200, "GET", "/satl/v1/services/web/health", ""))
		if h.Tasks[0].ID != id || h.Tasks[0].Serving || !strings.HasPrefix(h.Tasks[0].Why, c.why) || !strings.HasSuffix(h.Tasks[0].Why, c.err) {
			t.Errorf("%s: %+v", c.state, h.Tasks[0])
		}
	}
}

// A task that needs a node for its volume shows why it waits, not what the scheduler says.
func TestTaskWaitsForVolume(t *testing.T) {
	f := newFixture(t)
	web, _ := f.create(t, webSpec("1"))
	f.runTasks(t, web, 1)
	id := web[:20] + "1"
	f.cluster.update(t, func(tx store.Tx) error {
		task := store.GetTask(tx, id)
		orchestrator.BindToVolume(task, "data", "n2", "vm2")
		task.Status = api.TaskStatus{State: api.TaskStatePending, Err: "no suitable node (insufficient resources on 1 node)"}
		taskstate.Update(task, func(state *taskstate.State) { state.Placement.Refusals = taskstate.NoResources })
		return store.UpdateTask(tx, task)
	})
	const why = "volume data is on node vm2, which cannot take the task: no suitable node (insufficient resources on 1 node); make room there, or run `satl volume move data NODE`"
	if shown := into[swarm.Task](t, f.must(t, 200, "GET", "/tasks/"+id, "")); shown.Status.Err != why || len(shown.Labels) > 0 {
		t.Errorf("task %+v, labels %v", shown.Status, shown.Labels)
	}
	if h := into[satl.Health](t, f.must(t, 200, "GET", "/satl/v1/services/web/health", "")); h.Tasks[0].Why != why || h.Tasks[0].Error != why {
		t.Errorf("health %+v", h.Tasks[0])
	}
}
