// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"testing"

	"github.com/docker/docker/api/types/swarm"

	"satld/internal/model/facts"
	"satld/internal/model/guess"
	"satld/internal/model/preset"
)

func TestComposeKeepsDockersTimes(t *testing.T) {
	for _, cluster := range []string{"", preset.Production} {
		spec := &swarm.ServiceSpec{TaskTemplate: swarm.TaskSpec{ContainerSpec: &swarm.ContainerSpec{Image: "app"}}}
		spec.Labels = map[string]string{facts.LabelFilled: "compose-times"}
		presetTarget{ServiceSpec: spec, cluster: map[string]string{preset.Label: cluster}}.apply()
		if !guess.In(spec.Labels).Times {
			t.Errorf("the cluster's preset is %q: labels %v", cluster, spec.Labels)
		}
	}
}
