// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"strings"
	"testing"

	"github.com/moby/swarmkit/v2/api"
)

func TestOutOfMemoryNamesCommandProbe(t *testing.T) {
	for hc, want := range map[*api.HealthConfig]bool{nil: false, {Test: []string{"CMD", "check"}}: true} {
		p := outOfMemory(&api.TaskSpec{
			Runtime:   &api.TaskSpec_Container{Container: &api.ContainerSpec{Healthcheck: hc}},
			Resources: &api.ResourceRequirements{Limits: &api.Resources{MemoryBytes: 1 << 26}},
		})
		if strings.Contains(p.Advice, "probe") != want {
			t.Errorf("healthcheck %v: %s", hc, p.Advice)
		}
	}
}
