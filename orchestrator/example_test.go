// SPDX-License-Identifier: BSD-2-Clause

package orchestrator_test

import (
	"fmt"
	"time"

	gogotypes "github.com/gogo/protobuf/types"
	"github.com/moby/swarmkit/v2/api"

	"satld/orchestrator"
)

// A service should have three replicas. The task in slot 1 runs, the one in
// slot 2 has just failed, and slot 3 is empty. Plan is called until it returns
// neither changes nor the time of another look.
func ExamplePlan() {
	now := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	service := &api.Service{ID: "web", SpecVersion: &api.Version{Index: 1}, Spec: api.ServiceSpec{
		Mode: &api.ServiceSpec_Replicated{Replicated: &api.ReplicatedService{Replicas: 3}},
		Task: api.TaskSpec{Restart: &api.RestartPolicy{
			Condition: api.RestartOnAny, Delay: gogotypes.DurationProto(5 * time.Second),
		}},
	}}
	task := func(slot uint64, state api.TaskState) *api.Task {
		return &api.Task{
			ID: fmt.Sprint("task", slot), Slot: slot, NodeID: "node", Spec: service.Spec.Task, SpecVersion: service.SpecVersion,
			DesiredState: api.TaskStateRunning,
			Status:       api.TaskStatus{State: state, Timestamp: timestamp(now)},
		}
	}
	view := orchestrator.View{
		Service: service,
		Tasks:   []*api.Task{task(1, api.TaskStateRunning), task(2, api.TaskStateFailed)},
		Nodes:   map[string]*api.Node{"node": {ID: "node", Status: api.NodeStatus{State: api.NodeStatus_READY}}},
	}

	for {
		result := orchestrator.Plan(view, now)
		changes, next := result.Changes, result.Next
		for _, change := range changes {
			fmt.Println(now.Format(time.TimeOnly), change.Reason)
			for _, t := range change.Update {
				fmt.Printf("  slot %d: task is now to be %v\n", t.Slot, t.DesiredState)
			}
			for _, t := range change.Create {
				fmt.Printf("  slot %d: new task, to be %v\n", t.Slot, t.DesiredState)
			}
			view.Tasks = apply(change, view.Tasks, now)
		}
		if len(changes) > 0 {
			continue
		}
		if next.IsZero() {
			break
		}
		now = next
	}
	// Output:
	// 12:00:00 task ended
	//   slot 2: task is now to be SHUTDOWN
	//   slot 2: new task, to be READY
	// 12:00:00 slot is empty
	//   slot 3: new task, to be RUNNING
	// 12:00:05 restart is due
	//   slot 2: task is now to be RUNNING
}

// apply returns the tasks after a change, as the store would have them.
func apply(change orchestrator.Change, tasks []*api.Task, now time.Time) []*api.Task {
	for _, updated := range change.Update {
		for i, t := range tasks {
			if t.ID == updated.ID {
				tasks[i] = updated
			}
		}
	}
	for _, t := range change.Create {
		t.Meta.CreatedAt = timestamp(now)
		tasks = append(tasks, t)
	}
	return tasks
}

func timestamp(t time.Time) *gogotypes.Timestamp {
	return &gogotypes.Timestamp{Seconds: t.Unix(), Nanos: int32(t.Nanosecond())}
}
