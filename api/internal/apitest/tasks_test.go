// SPDX-License-Identifier: BSD-2-Clause

package apitest

import (
	"fmt"
	"maps"
	"net/url"
	"testing"

	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/orchestrator"
)

// TestOrchestratorLabelsAreHidden checks that the orchestrator's labels on tasks are not
// shown.
func TestOrchestratorLabelsAreHidden(t *testing.T) {
	f := newFixture(t)
	web, _ := f.create(t, webSpec("1"))
	f.runTasks(t, web, 1)
	id := web[:20] + "1"
	f.cluster.update(t, func(tx store.Tx) error {
		task := store.GetTask(tx, id)
		task.Annotations.Labels = map[string]string{"satl.replaces": "x", "satl.ready": "false", "mine": "1"}
		return store.UpdateTask(tx, task)
	})
	want := map[string]string{"satl.ready": "false", "mine": "1"}
	if got := into[swarm.Task](t, f.must(t, 200, "GET", "/tasks/"+id, "")).Labels; !maps.Equal(got, want) {
		t.Errorf("inspect: %v", got)
	}
	if got := into[[]swarm.Task](t, f.must(t, 200, "GET", "/tasks", ""))[0].Labels; !maps.Equal(got, want) {
		t.Errorf("list: %v", got)
	}
}

// The docker CLI waits forever for the removal of a stack if it is shown ended tasks.
func TestEndedTasksOfRemovedStackAreNotListed(t *testing.T) {
	f := newFixture(t)
	web, _ := f.create(t, webSpec("2"))
	f.runTasks(t, web, 2)
	f.cluster.update(t, func(tx store.Tx) error {
		for id, state := range map[string]api.TaskState{"1": api.TaskStateShutdown, "2": api.TaskStateRunning} {
			task := store.GetTask(tx, web[:20]+id)
			task.Status.State, task.ServiceAnnotations.Labels = state, map[string]string{"stack": "shop"}
			if err := store.UpdateTask(tx, task); err != nil {
				return err
			}
		}
		return nil
	})
	list := func() []swarm.Task {
		return into[[]swarm.Task](t, f.must(t, 200, "GET", "/tasks?filters="+url.QueryEscape(`{"label":{"stack=shop":true}}`), ""))
	}
	if got := list(); len(got) != 2 {
		t.Errorf("%d tasks of the service, want 2", len(got))
	}
	f.cluster.update(t, func(tx store.Tx) error { return store.DeleteService(tx, web) })
	if got := list(); len(got) != 1 || got[0].Status.State != swarm.TaskStateRunning {
		t.Errorf("after its removal: %+v, want the running task", got)
	}
}

// TestTaskWaitingForVolumeIsUpToDate lists a task that waits for the node of its volume, as the docker CLI does to show
// why a service does not start.
func TestTaskWaitingForVolumeIsUpToDate(t *testing.T) {
	f := newFixture(t)
	web, _ := f.create(t, webSpec("1"))
	f.runTasks(t, web, 1)
	f.cluster.update(t, func(tx store.Tx) error {
		x := store.GetTask(tx, web[:20]+"1").Copy()
		x.NodeID, x.Status.State, x.SpecVersion = "", api.TaskStatePending, store.GetService(tx, web).SpecVersion.Copy()
		orchestrator.BindToVolume(x, "data", "lost", "lost")
		return store.UpdateTask(tx, x)
	})
	list := into[[]swarm.Task](t, f.must(t, 200, "GET", `/tasks?filters={"service":{"web":true},"_up-to-date":{"true":true}}`, ""))
	if len(list) != 1 {
		t.Errorf("tasks that match the service: %+v", list)
	}
}

// TestPlacedTaskIsUpToDate scales a service whose task got a placement of its own, though the
// client gave none. The task is not shown with it, and still matches the service.
func TestPlacedTaskIsUpToDate(t *testing.T) {
	f := newFixture(t)
	spec := func(replicas string) string {
		return `{"Name":"web","TaskTemplate":{"ContainerSpec":{"Image":"bb:1","Labels":{"satl.platform":"linux/amd64"}}},"Mode":{"Replicated":{"Replicas":` + replicas + `}}}`
	}
	web, _ := f.create(t, spec("1"))
	f.runTasks(t, web, 1)
	f.cluster.update(t, func(tx store.Tx) error {
		return store.UpdateTask(tx, orchestrator.PlaceImage(store.GetTask(tx, web[:20]+"1"), true))
	})
	f.must(t, 200, "POST", "/services/web/update?version="+fmt.Sprint(f.service(t, web).Version.Index), spec("2"))
	list := into[[]swarm.Task](t, f.must(t, 200, "GET", `/tasks?filters={"service":{"web":true},"_up-to-date":{"true":true}}`, ""))
	if len(list) != 1 || list[0].Spec.Placement == nil || len(list[0].Spec.Placement.Platforms)+len(list[0].Spec.Placement.Constraints) > 0 {
		t.Errorf("tasks that match the service: %+v", list)
	}
}

// The docker CLI waits for the nodes of a global service that this list has.
func TestNodeAwaitingItsUpdateIsPending(t *testing.T) {
	f := newFixture(t)
	spec := func(version string) string {
		return `{"Name":"web","TaskTemplate":{"ContainerSpec":{"Image":"bb:1","Env":["V=` + version + `"]}},"Mode":{"Global":{}}}`
	}
	web, _ := f.create(t, spec("1"))
	run := func(id, node string) {
		f.cluster.update(t, func(tx store.Tx) error {
			svc := store.GetService(tx, web)
			return store.CreateTask(tx, &api.Task{
				ID: id, ServiceID: web, NodeID: node, Spec: svc.Spec.Task, SpecVersion: svc.SpecVersion,
				DesiredState: api.TaskStateRunning, Status: api.TaskStatus{State: api.TaskStateRunning},
			})
		})
	}
	run("old-a", "a")
	run("old-b", "b")
	f.must(t, 200, "POST", "/services/web/update?version="+fmt.Sprint(f.service(t, web).Version.Index), spec("2"))
	run("new-a", "a")
	for state, want := range map[api.UpdateStatus_UpdateState]map[string]swarm.TaskState{
		api.UpdateStatus_UPDATING:         {"new-a": "running", "old-b": "pending"},
		api.UpdateStatus_ROLLBACK_STARTED: {"new-a": "running", "old-b": "pending"},
		api.UpdateStatus_COMPLETED:        {"new-a": "running"},
	} {
		f.cluster.update(t, func(tx store.Tx) error {
			svc := store.GetService(tx, web)
			svc.UpdateStatus = &api.UpdateStatus{State: state}
			return store.UpdateService(tx, svc)
		})
		got := map[string]swarm.TaskState{}
		for _, task := range into[[]swarm.Task](t, f.must(t, 200, "GET", `/tasks?filters={"service":{"web":true},"_up-to-date":{"true":true}}`, "")) {
			got[task.ID] = task.Status.State
		}
		if !maps.Equal(got, want) {
			t.Errorf("%s: %v, want %v", state, got, want)
		}
	}
}

// TestRollbackFailsTaskList checks that a client that waits for an update gets an error
// if it was rolled back automatically.
func TestRollbackFailsTaskList(t *testing.T) {
	f := newFixture(t)
	web, _ := f.create(t, webSpec("1"))
	f.runTasks(t, web, 1)
	const waiting = `/tasks?filters={"service":{"web":true},"_up-to-date":{"true":true}}`
	for _, c := range []struct {
		state   api.UpdateStatus_UpdateState
		message string
		told    bool
	}{
		{api.UpdateStatus_UPDATING, "update in progress", false},
		{api.UpdateStatus_PAUSED, "update paused due to failure or early termination of task x", false}, // the CLI notices that itself
		{api.UpdateStatus_ROLLBACK_STARTED, "update rolled back due to failure of task x", false},       // not converged yet
		{api.UpdateStatus_ROLLBACK_COMPLETED, "update rolled back due to failure of task x: exit code 3", true},
		{api.UpdateStatus_ROLLBACK_COMPLETED, "manually requested rollback completed", false},
		{api.UpdateStatus_COMPLETED, "update completed", false},
	} {
		f.cluster.update(t, func(tx store.Tx) error {
			svc := store.GetService(tx, web)
			svc.UpdateStatus = &api.UpdateStatus{State: c.state, Message: c.message}
			return store.UpdateService(tx, svc)
		})
		if c.told {
			f.refused(t, 409, "service web: "+c.message, "GET", waiting, "")
		} else {
			f.must(t, 200, "GET", waiting, "")
		}
		f.must(t, 200, "GET", `/tasks?filters={"service":{"web":true}}`, "")
	}
	// The next update clears the error.
	f.must(t, 200, "POST", "/services/web/update?version=1", webSpec("2"))
	f.must(t, 200, "GET", waiting, "")
}
