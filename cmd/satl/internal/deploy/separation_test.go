// SPDX-License-Identifier: BSD-2-Clause

package deploy

import (
	"strings"
	"testing"

	"github.com/docker/docker/api/types/mount"
	"github.com/docker/docker/api/types/network"
	"github.com/docker/docker/api/types/swarm"
)

func TestSeparated(t *testing.T) {
	service := func(replicas uint64, volume string, constraints ...string) swarm.ServiceSpec {
		return swarm.ServiceSpec{
			Mode: swarm.ServiceMode{Replicated: &swarm.ReplicatedService{Replicas: &replicas}},
			TaskTemplate: swarm.TaskSpec{
				Placement:     &swarm.Placement{Constraints: constraints},
				ContainerSpec: &swarm.ContainerSpec{Mounts: []mount.Mount{{Type: mount.TypeVolume, Source: volume}}},
			},
		}
	}
	got := separated(
		existingNetworks{
			own:    []network.Summary{{Name: "back", Driver: "bridge"}, {Name: "front", Driver: "overlay"}},
			shared: []network.Summary{{Name: "proxy", Driver: "bridge"}, {Name: "edge", Driver: "overlay"}},
		}, nil,
		[]swarm.ServiceSpec{service(1, "db"), service(2, "uploads"), service(2, "own{{.Task.Slot}}"), service(2, "pinned", "node.id==a")})
	if len(got) != 3 || !strings.Contains(got[0], "--attachable proxy") || !strings.Contains(got[1], "network back") || !strings.Contains(got[2], "volume uploads") {
		t.Errorf("warnings: %q", got)
	}
}
