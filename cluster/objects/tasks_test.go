// SPDX-License-Identifier: BSD-2-Clause

package objects

import (
	"strings"
	"testing"

	gogotypes "github.com/gogo/protobuf/types"
	"github.com/moby/swarmkit/v2/api"
)

func TestFailedJob(t *testing.T) {
	replicated := &api.Service{ID: "s", Spec: api.ServiceSpec{Mode: &api.ServiceSpec_ReplicatedJob{ReplicatedJob: &api.ReplicatedJob{TotalCompletions: 2}}}}
	global := &api.Service{ID: "s", Spec: api.ServiceSpec{Mode: &api.ServiceSpec_GlobalJob{GlobalJob: &api.GlobalJob{}}}}
	task := func(state, desired api.TaskState) *api.Task {
		return &api.Task{ServiceID: "s", DesiredState: desired, Status: api.TaskStatus{State: state}}
	}
	done := task(api.TaskStateCompleted, api.TaskStateCompleted)
	runs := task(api.TaskStateRunning, api.TaskStateCompleted)
	undecided := task(api.TaskStateFailed, api.TaskStateCompleted)
	failed := task(api.TaskStateFailed, api.TaskStateShutdown)
	elsewhere := func(t *api.Task) *api.Task {
		t = t.Copy()
		t.Slot, t.NodeID = 1, "other"
		return t
	}
	for _, c := range []struct {
		name  string
		svc   *api.Service
		tasks []*api.Task
		want  bool
	}{
		{"nothing yet", replicated, nil, false},
		{"one failed, one runs", replicated, []*api.Task{failed, elsewhere(runs)}, false},
		{"a restart to decide", replicated, []*api.Task{failed, elsewhere(undecided)}, false},
		{"one completed, one failed", replicated, []*api.Task{done, elsewhere(failed)}, true},
		{"completed after a failure", replicated, []*api.Task{failed, done, elsewhere(done)}, false},
		{"completed on one node, failed on another", global, []*api.Task{done, elsewhere(failed)}, true},
		{"completed on all nodes", global, []*api.Task{done, elsewhere(done)}, false},
		{"no job", &api.Service{ID: "s"}, []*api.Task{failed}, false},
		{"tasks of another service", &api.Service{ID: "x", Spec: replicated.Spec}, []*api.Task{failed}, false},
	} {
		if got := failedJob(c.svc, c.tasks); (got != nil) != c.want {
			t.Errorf("%s: got %v, want a failed task: %t", c.name, got, c.want)
		}
	}
}

// TestShownTasks checks that a slot shows its active tasks, or else the one that
// ended last.
func TestShownTasks(t *testing.T) {
	at := func(seconds int64) *gogotypes.Timestamp { return &gogotypes.Timestamp{Seconds: seconds} }
	task := func(id string, slot uint64, node string, made int64, desired, state api.TaskState) *api.Task {
		return &api.Task{ID: id, Slot: slot, NodeID: node, DesiredState: desired, Status: api.TaskStatus{State: state}, Meta: api.Meta{CreatedAt: at(made)}}
	}
	const running, failed, shutdown = api.TaskStateRunning, api.TaskStateFailed, api.TaskStateShutdown
	tasks := []*api.Task{
		task("a-failed", 1, "n", 1, shutdown, failed),
		task("a-runs", 1, "n", 2, running, running),
		task("b-failed", 2, "n", 1, shutdown, failed),
		task("b-last", 2, "n", 5, running, failed),
		task("b-first", 2, "n", 3, shutdown, failed),
		task("c-old", 3, "n", 1, shutdown, running), // start-first: both
		task("c-new", 3, "n", 2, running, api.TaskStateStarting),
		task("d-removed", 4, "n", 1, api.TaskStateRemove, shutdown),
		task("g-failed", 0, "m", 1, shutdown, failed),
		task("g-runs", 0, "n", 1, running, running),
	}
	var got []string
	for _, shown := range ShownTasks(tasks) {
		got = append(got, shown.ID)
	}
	if want := "g-failed g-runs a-runs b-last c-new c-old"; strings.Join(got, " ") != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
