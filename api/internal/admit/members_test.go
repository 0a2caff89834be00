// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"testing"

	"github.com/moby/swarmkit/v2/api"
)

func TestMajorityWarnings(t *testing.T) {
	spec := func(volume string, replicas uint64) *api.ServiceSpec {
		container := &api.ContainerSpec{Mounts: []api.Mount{{Type: api.MountTypeVolume, Source: volume, Target: "/data"}}}
		return &api.ServiceSpec{
			Mode: &api.ServiceSpec_Replicated{Replicated: &api.ReplicatedService{Replicas: replicas}},
			Task: api.TaskSpec{Runtime: &api.TaskSpec_Container{Container: container}},
		}
	}
	const own = "data{{.Task.Slot}}"
	for _, c := range []struct {
		volume        string
		before, after uint64
		warnings      int
	}{
		{own, 3, 1, 1}, {own, 2, 1, 1}, {own, 3, 2, 0}, {own, 3, 0, 0}, {own, 1, 3, 0}, {"shared", 3, 1, 0},
	} {
		if got := majorityWarnings(&api.Service{Spec: *spec(c.volume, c.before)}, spec(c.volume, c.after)); len(got) != c.warnings {
			t.Errorf("%+v: %q", c, got)
		}
	}
}
