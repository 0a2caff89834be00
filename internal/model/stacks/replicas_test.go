// SPDX-License-Identifier: BSD-2-Clause

package stacks

import (
	"testing"

	"github.com/moby/swarmkit/v2/api"
)

func TestRenames(t *testing.T) {
	spec := func(image, volume string) *api.ServiceSpec {
		c := &api.ContainerSpec{Image: image, Mounts: []api.Mount{{Type: api.MountTypeVolume, Source: volume, Target: "/data"}}}
		return &api.ServiceSpec{Task: api.TaskSpec{Runtime: &api.TaskSpec_Container{Container: c}}}
	}
	for _, c := range []struct {
		image, volume string
		want          bool
	}{
		{"rabbitmq:3", "data", true},
		{"rabbitmq:4", "data", true},
		{"rabbitmq:3", "other", false},
		{"restic:1", "data", false},
	} {
		if got := Renames(spec(c.image, c.volume), spec("rabbitmq:3", "data")); got != c.want {
			t.Errorf("%s with volume %s: got %t", c.image, c.volume, got)
		}
	}
}
