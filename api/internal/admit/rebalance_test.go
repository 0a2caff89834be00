// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"strings"
	"testing"

	"github.com/docker/docker/api/types/swarm"

	"satld/healthcheck"
	"satld/orchestrator"
)

func TestRebalanceWarning(t *testing.T) {
	for name, c := range map[string]struct {
		replicas uint64
		update   *swarm.UpdateConfig
		label    string
		warns    bool
	}{
		"stop-first":       {1, &swarm.UpdateConfig{Order: swarm.UpdateOrderStopFirst}, "true", true},
		"no order":         {1, &swarm.UpdateConfig{Parallelism: 2}, "true", true},
		"start-first":      {1, &swarm.UpdateConfig{Order: swarm.UpdateOrderStartFirst}, "true", false},
		"no settings":      {1, nil, "true", false},
		"two replicas":     {2, &swarm.UpdateConfig{Order: swarm.UpdateOrderStopFirst}, "true", false},
		"stopped":          {0, &swarm.UpdateConfig{Order: swarm.UpdateOrderStopFirst}, "true", false},
		"asks for no move": {1, &swarm.UpdateConfig{Order: swarm.UpdateOrderStopFirst}, "false", false},
	} {
		spec := &swarm.ServiceSpec{UpdateConfig: c.update, Mode: swarm.ServiceMode{Replicated: &swarm.ReplicatedService{Replicas: &c.replicas}}}
		spec.Labels, spec.TaskTemplate.ContainerSpec = map[string]string{orchestrator.LabelRebalance: c.label}, &swarm.ContainerSpec{}
		warnings := specWarnings(spec, healthcheck.Policy{}).Lines()
		if got := strings.Contains(strings.Join(warnings, "\n"), "does not move it"); got != c.warns {
			t.Errorf("%s: warnings %q", name, warnings)
		}
	}
}
