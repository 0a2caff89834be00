// SPDX-License-Identifier: BSD-2-Clause

package traits

import (
	"testing"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/facts"
)

func TestMigrationIsAJob(t *testing.T) {
	data := []api.Mount{{Type: api.MountTypeVolume, Source: "data", Target: "/data"}}
	server := Describe(Spec{Mounts: data}, Seen{})
	for name, c := range map[string]struct {
		labels    map[string]string
		condition api.RestartPolicy_RestartCondition
		job       bool
	}{
		"migration":        {map[string]string{facts.Label: "migration"}, api.RestartOnNone, true},
		"with retries":     {map[string]string{facts.Label: "migration"}, api.RestartOnFailure, true},
		"of release 0.6.0": {map[string]string{"com.docker.compose.depends_on": ".:service_completed_successfully:false"}, api.RestartOnNone, true},
		"always restarted": {map[string]string{facts.Label: "migration"}, api.RestartOnAny, false},
		"never restarted":  {nil, api.RestartOnNone, false},
	} {
		spec := api.ServiceSpec{Annotations: api.Annotations{Labels: c.labels}, Task: api.TaskSpec{
			Restart: &api.RestartPolicy{Condition: c.condition},
			Runtime: &api.TaskSpec_Container{Container: &api.ContainerSpec{Mounts: data}},
		}}
		d, task := OfService(&spec), &api.Task{ServiceAnnotations: spec.Annotations, Spec: spec.Task}
		if d.Lifetime.IsJob() != c.job || LifetimeOf(&spec) != d.Lifetime || TaskLifetime(task) != d.Lifetime {
			t.Errorf("%s: lifetimes %d, %d and %d", name, d.Lifetime, LifetimeOf(&spec), TaskLifetime(task))
		}
		if takes := len(d.TakesFrom(server, Description{})) > 0; takes == c.job {
			t.Errorf("%s: it takes the volume from its server: %t", name, takes)
		}
	}
}
