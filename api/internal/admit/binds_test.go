// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"testing"

	"github.com/docker/docker/api/types/mount"
	"github.com/docker/docker/api/types/swarm"
)

func TestUpdateOrderWithBindMounts(t *testing.T) {
	for source, data := range map[string]bool{"/srv/db": true, "/srv/app.db": true, "/etc/localtime": false, "/var/run/docker.sock": false} {
		spec := new(swarm.ServiceSpec)
		spec.TaskTemplate.ContainerSpec = &swarm.ContainerSpec{Mounts: []mount.Mount{{Type: mount.TypeBind, Source: source, Target: source}}}
		if overlaps := (derivation{ServiceSpec: spec}).mayOverlap(); overlaps == data {
			t.Errorf("%s without an order: its tasks overlap: %t", source, overlaps)
		}
	}
}
