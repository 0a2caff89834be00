// SPDX-License-Identifier: BSD-2-Clause

package swarmspec

import (
	"testing"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/facts"
	"satld/internal/model/software"
)

func TestPeersBypassOnlyThePresetsVirtualIPOfOneReplica(t *testing.T) {
	for _, c := range []struct {
		filled   string
		replicas uint64
		want     bool
	}{{"eject,dns-vip", 1, true}, {"eject,dns-vip", 2, false}, {"eject", 1, false}} {
		names := ServiceNames(&api.Service{Spec: api.ServiceSpec{
			Annotations: api.Annotations{Labels: map[string]string{facts.LabelFilled: c.filled}},
			Mode:        &api.ServiceSpec_Replicated{Replicated: &api.ReplicatedService{Replicas: c.replicas}},
			Task:        api.TaskSpec{Runtime: &api.TaskSpec_Container{Container: &api.ContainerSpec{Image: "nats"}}},
		}}, nil)
		if got := names.Software.Same(software.Of("nats", nil)); got != c.want {
			t.Errorf("%+v: got %t", c, got)
		}
	}
}
