// SPDX-License-Identifier: BSD-2-Clause

package compose

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/docker/docker/api/types/mount"
	"github.com/docker/docker/api/types/swarm"
)

// The first deploy decides whether nodes create a source. A later change of the spec would restart the service.
func TestDeployedSourceKeepsItsSetting(t *testing.T) {
	for _, existed := range []bool{false, true} {
		p, _, err := load(t, Options{}, files{"compose.yaml": `{name: shop, services: {db: {image: db, volumes: ["./data:/data"]}}}`})
		if err != nil {
			t.Fatal(err)
		}
		source, err := filepath.Abs("data")
		if err != nil {
			t.Fatal(err)
		}
		var deployed []swarm.Service
		for _, exists := range []bool{existed, !existed} {
			if err := os.RemoveAll(source); err != nil {
				t.Fatal(err)
			}
			if exists {
				if err := os.Mkdir(source, 0o700); err != nil {
					t.Fatal(err)
				}
			}
			container := &swarm.ContainerSpec{Mounts: []mount.Mount{{Type: mount.TypeBind, Source: source}}}
			spec := swarm.ServiceSpec{Annotations: swarm.Annotations{Name: "shop_db"}, TaskTemplate: swarm.TaskSpec{ContainerSpec: container}}
			p.Completer(deployed).Complete(&spec)
			if creates := container.Mounts[0].BindOptions != nil; creates == existed {
				t.Errorf("the source existed at first: %t, and exists: %t; nodes create it: %t", existed, exists, creates)
			}
			deployed = []swarm.Service{{Spec: spec}}
		}
	}
}
