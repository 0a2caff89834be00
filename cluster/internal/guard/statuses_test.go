// SPDX-License-Identifier: BSD-2-Clause

package guard

import (
	"errors"
	"reflect"
	"strconv"
	"testing"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"
)

func TestCountsAreSwarmKits(t *testing.T) {
	s := store.NewMemoryStore(nil)
	defer s.Close()
	run := &api.JobStatus{JobIteration: api.Version{Index: 2}}
	services := map[string]*api.Service{
		"replicated": {Spec: api.ServiceSpec{Mode: &api.ServiceSpec_Replicated{Replicated: &api.ReplicatedService{Replicas: 7}}}},
		"global":     {Spec: api.ServiceSpec{Mode: &api.ServiceSpec_Global{Global: &api.GlobalService{}}}},
		"job":        {Spec: api.ServiceSpec{Mode: &api.ServiceSpec_ReplicatedJob{ReplicatedJob: &api.ReplicatedJob{MaxConcurrent: 3}}}, JobStatus: run},
		"global-job": {Spec: api.ServiceSpec{Mode: &api.ServiceSpec_GlobalJob{GlobalJob: &api.GlobalJob{}}}, JobStatus: run},
		"removed":    nil,
	}
	states := []api.TaskState{api.TaskStateReady, api.TaskStateRunning, api.TaskStateCompleted, api.TaskStateShutdown}
	request, n := &api.ListServiceStatusesRequest{}, 0
	must := func(f func(store.Tx) error) {
		if err := s.Update(f); err != nil {
			t.Fatal(err)
		}
	}
	for id, service := range services {
		request.Services = append(request.Services, id)
		if service != nil {
			service.ID, service.Spec.Annotations.Name = id, id
			must(func(tx store.Tx) error { return store.CreateService(tx, service) })
		}
		for _, desired := range states {
			for _, state := range states {
				for _, iteration := range []*api.Version{nil, {Index: 1}, {Index: 2}} {
					n++
					task := &api.Task{ID: strconv.Itoa(n), ServiceID: id, DesiredState: desired, Status: api.TaskStatus{State: state}, JobIteration: iteration}
					must(func(tx store.Tx) error { return store.CreateTask(tx, task) })
				}
			}
		}
	}
	want, err := swarmKitControl(s, nil).ListServiceStatuses(t.Context(), request)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := (&control{store: s}).ListServiceStatuses(t.Context(), request); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %v (%v), want %v", got, err, want)
	}
}

func TestTasksOfANodeCostTheSameBesideOthers(t *testing.T) {
	cost := func(others int) float64 {
		s := store.NewMemoryStore(nil)
		defer s.Close()
		container := api.TaskSpec{Runtime: &api.TaskSpec_Container{Container: &api.ContainerSpec{}}}
		if err := s.Update(func(tx store.Tx) error {
			err := errors.Join(store.CreateTask(tx, &api.Task{ID: "wanted", NodeID: "a", Spec: container}), store.CreateTask(tx, &api.Task{ID: "bare", NodeID: "a"}))
			for i := range others {
				err = errors.Join(err, store.CreateTask(tx, &api.Task{ID: strconv.Itoa(i), NodeID: "b", Spec: container}))
			}
			return err
		}); err != nil {
			t.Fatal(err)
		}
		c := &control{ControlServer: swarmKitControl(s, nil)}
		request := &api.ListTasksRequest{Filters: &api.ListTasksRequest_Filters{NodeIDs: []string{"a"}, Runtimes: []string{"container"}}}
		return testing.AllocsPerRun(3, func() {
			if got, err := c.ListTasks(t.Context(), request); err != nil || len(got.Tasks) != 1 || got.Tasks[0].ID != "wanted" {
				t.Errorf("got %v (%v)", got, err)
			}
		})
	}
	if few, many := cost(10), cost(300); many > 1.5*few {
		t.Errorf("%v allocations beside 300 tasks, %v beside 10", many, few)
	}
}
