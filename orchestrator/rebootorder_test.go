// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/condition"
	"satld/internal/model/depends"
	"satld/internal/store/storepeek"
)

func TestDependenciesOfARestart(t *testing.T) {
	const reboot, crash = condition.TextMachineRestarted, "task: non-zero exit (1)"
	plain, optional := labels(depends.LabelCompose, "db:service_started:false"), labels(depends.LabelCompose, "db:service_healthy:false:optional")
	slow, broken := script{prepare: 10 * time.Second, start: 10 * time.Second, pid: 7}, script{reject: "no such image"}
	for name, c := range map[string]struct {
		needs func(*api.ServiceSpec)
		end   string
		db    script
		wait  time.Duration
	}{
		"reboot, plain":    {plain, reboot, slow, slow.prepare},
		"reboot, optional": {optional, reboot, slow, slow.prepare + slow.start},
		"reboot, healthy":  {labels(depends.LabelAfter, "db"), reboot, script{start: time.Minute}, time.Minute},
		"reboot, broken":   {plain, reboot, broken, 0},
		"reboot, hanging":  {optional, reboot, script{start: -1}, turnLimit},
		"reboot, missing":  {labels(depends.LabelCompose, "gone:service_started:false"), reboot, slow, 0},
		"crash, plain":     {plain, crash, slow, 0},
		"crash, healthy":   {labels(depends.LabelAfter, "db"), crash, broken, 0},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 1, func(s *sim) {
				db := simSpec(1, func(spec *api.ServiceSpec) { spec.Annotations.Name = "db" })
				s.update(func(tx store.Tx) error {
					return store.CreateService(tx, &api.Service{ID: "db", Spec: db, SpecVersion: &api.Version{}})
				})
				s.create(simSpec(1, c.needs))
				s.awaitServing("v1", 1)
				s.setScript(func(t *api.Task) script {
					if t.ServiceID == "db" {
						return c.db
					}
					return script{}
				})
				s.failWith(storepeek.TasksOf(s.view().Tx, "db")[0], reboot)
				s.failWith(s.serving()[0], c.end)
				if took := s.awaitServing("v1", 1); took < c.wait || took > c.wait+3*time.Second {
					t.Errorf("it has waited for %v, want %v\n%s", took, c.wait, s.dump())
				}
			})
		})
	}
}

// A shutdown reads the order of its stops from the tasks.
func TestRunningTaskLearnsItsDependencies(t *testing.T) {
	simulate(t, 1, func(s *sim) {
		s.create(simSpec(1, nil))
		s.awaitServing("v1", 1)
		s.change(labels(depends.LabelCompose, "db:service_started:false"))
		s.await(time.Minute, "the same task has the label", func() bool {
			tasks := s.tasks()
			return len(tasks) == 1 && len(depends.Of(tasks[0].ServiceAnnotations.Labels)) == 1
		})
	})
}
