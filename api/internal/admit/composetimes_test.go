// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"testing"

	"github.com/docker/docker/api/types/swarm"

	"satld/internal/model/guess"
	"satld/internal/model/policy"
)

func TestComposeKeepsDockersTimes(t *testing.T) {
	for _, cluster := range []string{"", policy.Production} {
		spec := &swarm.ServiceSpec{TaskTemplate: swarm.TaskSpec{ContainerSpec: &swarm.ContainerSpec{Image: "app"}}}
		spec.Labels = map[string]string{policy.LabelDerived: "compose-times"}
		derivation{ServiceSpec: spec, cluster: map[string]string{policy.Label: cluster}}.apply()
		if !guess.In(spec.Labels).Times {
			t.Errorf("the cluster's preset is %q: labels %v", cluster, spec.Labels)
		}
	}
}
