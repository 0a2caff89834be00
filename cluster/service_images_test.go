// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"maps"
	"slices"
	"testing"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"
)

func TestWorkerLearnsServiceImages(t *testing.T) {
	t.Parallel()
	manager, worker := startNode(t, stateDir(t), newFake(), nil), startNode(t, stateDir(t), newFake(), nil)
	join(t, worker, manager, api.NodeRoleWorker)
	spec := func(image string) *api.ServiceSpec {
		return &api.ServiceSpec{
			Annotations: api.Annotations{Name: "web"}, Mode: &api.ServiceSpec_Replicated{Replicated: &api.ReplicatedService{}},
			Task: api.TaskSpec{Runtime: &api.TaskSpec_Container{Container: &api.ContainerSpec{Image: image}}},
		}
	}
	err := manager.Store().Update(func(tx store.Tx) error {
		return store.CreateService(tx, &api.Service{ID: "web", Spec: *spec("new@2"), PreviousSpec: spec("old@1")})
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct{ has, want []string }{
		{[]string{"3", "2", "1"}, []string{"new@2", "old@1"}}, {[]string{"1"}, []string{"old@1"}}, {nil, nil},
	} {
		needs, err := worker.AskImageNeeds(t.Context(), c.has)
		if got := slices.Sorted(maps.Keys(needs.Refs)); err != nil || !slices.Equal(got, c.want) {
			t.Errorf("with %q: got %q, %v", c.has, got, err)
		}
	}
}
