// SPDX-License-Identifier: BSD-2-Clause

package apitest

import (
	"context"
	"io"
	"strings"
	"testing"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/executor"
	"satld/internal/util/fault"
	"satld/jail"
)

// addFarTask adds the task "faraway" on another node.
func (f *fixture) addFarTask(t *testing.T, service string, state api.TaskState) {
	t.Helper()
	f.cluster.update(t, func(tx store.Tx) error {
		return store.CreateTask(tx, &api.Task{
			ID: "faraway", ServiceID: service, NodeID: "other", Spec: store.GetService(tx, service).Spec.Task, Status: api.TaskStatus{State: state},
		})
	})
}

// The docker CLI inspects the task of each line, which may be deleted by then.
func TestLogsOfDeletedTasks(t *testing.T) {
	f, web, _ := logFixture(t)
	f.addFarTask(t, web, api.TaskStateRunning)
	f.containers.list = func() []executor.Snapshot {
		return []executor.Snapshot{{ID: "c", TaskID: "near", ServiceID: web, Slot: 3}, {ID: "removed", TaskID: "removed", ServiceID: web}}
	}
	f.containers.logs = func(_ context.Context, id string, _ jail.LogQuery, each func(jail.LogLine) error) error {
		if id == "removed" {
			return fault.NotFound("no such container")
		}
		return each(logLine(1, "stdout", "unfinished"))
	}
	f.cluster.subscribed = func(*api.SubscribeLogsRequest) ([]api.LogMessage, error) {
		m := farLine(web, "distant", 2)
		m.Data, m.Attrs = []byte("last"), []api.LogAttr{{Key: executor.LogAttrSlot, Value: "4"}}
		return []api.LogMessage{m}, nil
	}
	_, _, body := f.do(t, "GET", "/services/web/logs?stdout=1&details=1", "")
	if out, _ := demux(t, body); !strings.Contains(out, " unfinished\n") || !strings.Contains(out, " last\n") || strings.Contains(out, executor.LogAttrSlot) {
		t.Errorf("logs %q", out)
	}
	for task, want := range map[string]string{"near": `"Slot":3`, "distant": `"Slot":4`, "removed": "not found", "faraway": `"State":"running"`} {
		if _, _, body := f.do(t, "GET", "/tasks/"+task, ""); !strings.Contains(body, want) {
			t.Errorf("task %s: %s, want %s", task, body, want)
		}
	}
}

// Following a task ends after its last line, and a node that reconnects repeats none.
func TestFollowEndedTaskOfOtherNode(t *testing.T) {
	f, web, _ := logFixture(t)
	f.addFarTask(t, web, api.TaskStateFailed)
	f.cluster.subscribed = func(in *api.SubscribeLogsRequest) ([]api.LogMessage, error) {
		lines := []api.LogMessage{farLine(web, "faraway", 11), farLine(web, "faraway", 11), farLine(web, "faraway", 12)}
		if in.Options.Follow {
			lines = lines[:2]
		}
		return lines, nil
	}
	if got, err := io.ReadAll(f.followed(t, "/tasks/faraway/logs?stdout=1&follow=1")); err != nil || string(got) != "11\n12\n" {
		t.Errorf("logs %q, error %v", got, err)
	}
}
