// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"
)

// CI systems have a new token for each deploy.
func TestNewRegistryTokenRepeatsOnlyWhatItCanCure(t *testing.T) {
	token := func(value string) func(*api.ServiceSpec) {
		return func(spec *api.ServiceSpec) {
			spec.Task.Restart.Condition = api.RestartOnNone
			spec.Task.GetContainer().PullOptions = &api.ContainerSpec_PullOptions{RegistryAuth: value}
		}
	}
	for name, c := range map[string]struct {
		first script
		tasks int
	}{
		"it runs":          {script{}, 1},
		"it has completed": {script{lives: time.Second, complete: true}, 1},
		"its pull failed":  {script{reject: "unauthorized"}, 2},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 1, func(s *sim) {
				s.setScript(func(*api.Task) script { return c.first })
				s.create(simSpec(1, token("old")))
				time.Sleep(time.Minute)
				s.setScript(good)
				s.change(token("new"))
				time.Sleep(time.Minute)
				if got := s.watch.total(); got != c.tasks {
					s.t.Errorf("%d tasks were created, want %d:\n%s", got, c.tasks, s.dump())
				}
			})
		})
	}
}
