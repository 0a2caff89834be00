// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"testing"

	"github.com/docker/docker/api/types/swarm"

	"satld/internal/model/crontab"
)

func TestWarnsOfScheduleThatIsNeverDue(t *testing.T) {
	for name, c := range map[string]struct {
		labels   map[string]string
		warnings int
	}{
		"31 February": {map[string]string{crontab.Label: "0 3 31 2 *"}, 1},
		"29 February": {map[string]string{crontab.Label: "0 3 29 2 *"}, 0},
		"stopped":     {map[string]string{crontab.Label: "0 0 30 2 *", "satl.stack.stopped-schedule": "@daily"}, 0},
	} {
		spec := swarm.ServiceSpec{Annotations: swarm.Annotations{Labels: c.labels}, TaskTemplate: swarm.TaskSpec{ContainerSpec: &swarm.ContainerSpec{}}}
		if got := serviceLabelWarnings(&spec); len(got) != c.warnings {
			t.Errorf("%s: %q", name, got)
		}
	}
}
