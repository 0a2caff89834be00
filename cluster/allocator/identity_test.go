// SPDX-License-Identifier: BSD-2-Clause

package allocator

import (
	"testing"

	"github.com/moby/swarmkit/v2/api"
)

func TestAddressesOfMembers(t *testing.T) {
	data := []api.Mount{{Type: api.MountTypeVolume, Source: "data", Target: "/data"}}
	for name, c := range map[string]struct {
		container        api.ContainerSpec
		replicas         uint64
		named            string
		bySlot, distinct bool
	}{
		"a fixed host name":         {container: api.ContainerSpec{Hostname: "web"}, replicas: 3},
		"a host name for each slot": {container: api.ContainerSpec{Hostname: "mq{{.Task.Slot}}"}, replicas: 3, bySlot: true},
		"one replica":               {container: api.ContainerSpec{Mounts: data}, replicas: 1, named: "true"},
		"members":                   {container: api.ContainerSpec{Mounts: data}, replicas: 3, bySlot: true},
		"members with a virtual IP": {container: api.ContainerSpec{Mounts: data}, replicas: 3, named: "true", bySlot: true, distinct: true},
	} {
		got := Claimant(&api.Service{Spec: api.ServiceSpec{
			Annotations: api.Annotations{Labels: map[string]string{LabelNameVIP: c.named}},
			Mode:        &api.ServiceSpec_Replicated{Replicated: &api.ReplicatedService{Replicas: c.replicas}},
			Task:        api.TaskSpec{Runtime: &api.TaskSpec_Container{Container: &c.container}, Placement: &api.Placement{MaxReplicas: 1}},
		}}, nil, nil)
		if got.BySlot != c.bySlot || got.Distinct != c.distinct {
			t.Errorf("%s: %+v", name, got)
		}
	}
}
