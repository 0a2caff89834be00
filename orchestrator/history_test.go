// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"fmt"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/taskstate"
	"satld/internal/store/limits"
	"satld/orchestrator/task"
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
		if got := deletedBy(planHistory(views, room, time.Now())); got != want {
			t.Errorf("with room for %d bytes it deletes %s, want %s", room, got, want)
		}
	}
}

func TestHistoryOfASlot(t *testing.T) {
	const failed, running, stopped = api.TaskStateFailed, api.TaskStateRunning, api.TaskStateShutdown
	service := &api.Service{Spec: simSpec(1, nil), SpecVersion: &api.Version{Index: 2}}
	v := View{Service: service, Cluster: &api.Cluster{}}
	add := func(id string, state, desired api.TaskState) *api.Task {
		v.Tasks = append(v.Tasks, &api.Task{ID: id, Slot: 1, NodeID: "n", Status: api.TaskStatus{State: state}, DesiredState: desired,
			Meta: api.Meta{CreatedAt: timestamp(time.Unix(int64(len(v.Tasks)), 0))}})
		return v.Tasks[len(v.Tasks)-1]
	}
	add("first", failed, stopped)
	add("second", failed, stopped)
	add("not-replaced-yet", failed, running)
	outcome := add("outcome", failed, stopped)
	outcome.SpecVersion = service.SpecVersion
	setLabel(outcome, taskstate.LabelRollout, "a rollout")
	add("restarted-old", running, running)
	for _, c := range []struct {
		limit    int64
		attempts uint64
		want     string
	}{{-1, 0, "[]"}, {5, 0, "[]"}, {4, 0, "[first]"}, {0, 0, "[second first]"}, {0, 3, "[first]"}, {0, math.MaxUint64, "[]"}} {
		v.Cluster.Spec.Orchestration.TaskHistoryRetentionLimit = c.limit
		service.Spec.Task.Restart = &api.RestartPolicy{MaxAttempts: c.attempts}
		if got := deletedBy(planHistory(map[string]View{"web": v}, limits.History().Bytes, time.Now())); got != c.want {
			t.Errorf("limit %d, MaxAttempts %d: it deletes %s, want %s", c.limit, c.attempts, got, c.want)
		}
	}
}

// Without the task that has failed, the status would call a crash loop healthy.
func TestHistoryOfACrashLoop(t *testing.T) {
	started := time.Unix(1e9, 0)
	made := func(id string, at time.Time, state, desired api.TaskState) *api.Task {
		x := &api.Task{ID: id, Slot: 1, NodeID: "n", Status: api.TaskStatus{State: state, Timestamp: timestamp(at)}, DesiredState: desired, Meta: api.Meta{CreatedAt: timestamp(at)}}
		return taskstate.With(x, func(state *taskstate.State) { state.Restart.FailingSince = started.Add(-time.Hour) })
	}
	v := View{Service: &api.Service{Spec: simSpec(1, nil)}, Cluster: &api.Cluster{}, Tasks: []*api.Task{
		made("first", started.Add(-time.Minute), api.TaskStateFailed, api.TaskStateShutdown),
		made("second", started.Add(-time.Second), api.TaskStateFailed, api.TaskStateShutdown),
		made("third", started, api.TaskStateRunning, api.TaskStateRunning),
	}}
	for age, want := range map[time.Duration]string{time.Second: "[first]", task.StableAfter: "[second first]"} {
		if got := deletedBy(planHistory(map[string]View{"web": v}, limits.History().Bytes, started.Add(age))); got != want {
			t.Errorf("after %v it deletes %s, want %s", age, got, want)
		}
	}
}

func TestHistoryOfAJob(t *testing.T) {
	const current = 4
	withImage := func(name string) *api.TaskSpec_Container {
		return &api.TaskSpec_Container{Container: &api.ContainerSpec{Image: name}}
	}
	v := View{Cluster: &api.Cluster{}, Service: &api.Service{
		JobStatus: &api.JobStatus{JobIteration: api.Version{Index: current}},
		Spec: api.ServiceSpec{
			Mode: &api.ServiceSpec_ReplicatedJob{ReplicatedJob: &api.ReplicatedJob{TotalCompletions: 1}},
			Task: api.TaskSpec{Restart: &api.RestartPolicy{MaxAttempts: 9}, Runtime: withImage("v1")},
		},
	}}
	add := func(id string, run uint64, state, desired api.TaskState) {
		v.Tasks = append(v.Tasks, &api.Task{ID: id, NodeID: "n", Status: api.TaskStatus{State: state}, DesiredState: desired, Spec: v.Service.Spec.Task,
			JobIteration: &api.Version{Index: run}, Meta: api.Meta{CreatedAt: timestamp(time.Unix(int64(len(v.Tasks)), 0))}})
	}
	for run := range uint64(current - 1) {
		add(fmt.Sprint("run", run+1), run+1, api.TaskStateCompleted, api.TaskStateCompleted)
	}
	add("failed-attempt", current, api.TaskStateFailed, api.TaskStateShutdown)
	add("next-attempt", current, api.TaskStateRunning, api.TaskStateCompleted)
	for limit, want := range map[int64]string{-1: "[]", 5: "[]", 4: "[run1]", 0: "[run3 run2 run1]"} {
		v.Cluster.Spec.Orchestration.TaskHistoryRetentionLimit = limit
		if got := deletedBy(planHistory(map[string]View{"job": v}, limits.History().Bytes, time.Now())); got != want {
			t.Errorf("limit %d: it deletes %s, want %s", limit, got, want)
		}
	}
	v.Cluster.Spec.Orchestration.TaskHistoryRetentionLimit, v.Service.Spec.Task.Runtime = 0, withImage("v2")
	if got := deletedBy(planHistory(map[string]View{"job": v}, limits.History().Bytes, time.Now())); got != "[run2 run1]" {
		t.Errorf("it deletes %s, but must keep the last success of the previous image", got)
	}
}

func TestAttachmentsOfLostNodesAreDeleted(t *testing.T) {
	orphaned := api.TaskStatus{State: api.TaskStateOrphaned}
	tasks := []*api.Task{{ID: "lost", Status: orphaned}, {ID: "attached"}, {ID: "history", ServiceID: "web", Status: orphaned}}
	if got := deletedBy(planRemoved(slices.Values(tasks))); got != "[lost]" {
		t.Errorf("it deletes %s", got)
	}
}

func deletedBy(changes []Change) string {
	var ids []string
	for _, c := range changes {
		ids = append(ids, c.Delete[0].ID)
	}
	return fmt.Sprint(ids)
}
