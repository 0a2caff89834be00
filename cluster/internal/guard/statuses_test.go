// SPDX-License-Identifier: BSD-2-Clause

package guard

import (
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
