// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"slices"
	"testing"
	"time"

	gogotypes "github.com/gogo/protobuf/types"
	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/condition"
	"satld/internal/model/facts"
)

func withoutRestartKey(spec *api.ServiceSpec) {
	spec.Task.Restart = &api.RestartPolicy{Condition: api.RestartOnFailure, Window: gogotypes.DurationProto(time.Minute + time.Millisecond)}
}

func TestServiceWithoutRestartCompletes(t *testing.T) {
	simulate(t, 1, func(s *sim) {
		s.setScript(func(*api.Task) script { return script{lives: time.Second, complete: true} })
		s.create(simSpec(1, withoutRestartKey))
		s.expectResults("v1 complete")
		s.change(func(spec *api.ServiceSpec) { spec.Task.Restart = &api.RestartPolicy{Condition: api.RestartOnNone} })
		s.expectResults("v1 complete")
		s.image("v2")
		s.expectResults("v1 complete, v2 complete")
		s.change(withoutRestartKey)
		s.expectResults("v1 complete, v2 complete")
		s.change(func(spec *api.ServiceSpec) { spec.Task.Restart = nil })
		s.await(time.Minute, "restart: always applies", func() bool { return len(s.tasks()) > 3 })
	})
}

func TestServerWithoutRestartKeepsServing(t *testing.T) {
	for name, end := range map[string]func(*sim, *api.Task){
		"crash":     (*sim).fail,
		"unhealthy": func(s *sim, x *api.Task) { s.failWith(x, condition.TextUnhealthy) },
		"reboot":    func(s *sim, x *api.Task) { s.failWith(x, condition.TextMachineRestarted) },
		"drain":     func(s *sim, x *api.Task) { s.availability(x.NodeID, api.NodeAvailabilityDrain) },
		"update that exits with 0": func(s *sim, _ *api.Task) {
			s.change(func(spec *api.ServiceSpec) {
				spec.Task.GetContainer().Image, spec.Update.FailureAction = "v2", api.UpdateConfig_ROLLBACK
			})
			s.awaitStatus(api.UpdateStatus_ROLLBACK_COMPLETED)
		},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 2, func(s *sim) {
				s.setScript(func(x *api.Task) script {
					lives := map[string]time.Duration{"v1": time.Hour, "v2": time.Second}
					return script{start: time.Second, lives: lives[imageOf(x)], complete: true}
				})
				s.create(simSpec(1, withoutRestartKey))
				s.awaitServing("v1", 1)
				first := s.serving()[0]
				end(s, first)
				s.await(time.Minute, "a successor serves", func() bool { return s.images("v1") == 1 && s.serving()[0].ID != first.ID })
			})
		})
	}
}

func TestLongImportRunsOnce(t *testing.T) {
	simulate(t, 1, func(s *sim) {
		s.setScript(func(*api.Task) script { return script{lives: 65 * time.Second, complete: true} })
		s.create(simSpec(1, withoutRestartKey))
		s.awaitServing("v1", 1)
		time.Sleep(time.Minute)
		s.reportCondition(s.serving()[0], condition.Condition{Lasted: true})
		s.expectResults("v1 complete")
		s.newLeader()
		s.expectResults("v1 complete")
		s.change(func(spec *api.ServiceSpec) { spec.Task.Restart = &api.RestartPolicy{Condition: api.RestartOnNone} })
		s.expectResults("v1 complete")
	})
}

// A worker that cannot reach its broker exits with 0 at once, like a one-time command. The status must know the difference.
func TestSuccessorKnowsThatItsServiceHasLasted(t *testing.T) {
	for name, end := range map[string]func(*sim, *api.Task){
		"crash":          (*sim).fail,
		"reboot":         func(s *sim, x *api.Task) { s.failWith(x, condition.TextMachineRestarted) },
		"lost node":      func(s *sim, x *api.Task) { s.down(x.NodeID) },
		"new image":      func(s *sim, _ *api.Task) { s.image("v2") },
		"stop and start": func(s *sim, _ *api.Task) { s.scaleTo(0); time.Sleep(time.Minute); s.newLeader(); s.scaleTo(1) },
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 2, func(s *sim) {
				first := lastingWorker(s, simSpec(1, withoutRestartKey))
				s.setScript(func(*api.Task) script { return script{lives: time.Second, complete: true} })
				end(s, first)
				time.Sleep(10 * time.Minute)
				later := slices.DeleteFunc(s.tasks(), func(x *api.Task) bool { return x.ID == first.ID })
				if len(later) != 1 || later[0].Status.State != api.TaskStateCompleted || !facts.Lasted(later[0]) {
					t.Errorf("want one successor that has completed, and has the mark:\n%s", s.dump())
				}
			})
		})
	}
}

func TestLastingWorkerOutlastsASuccessorThatExits(t *testing.T) {
	simulate(t, 1, func(s *sim) {
		spec := simSpec(1, withoutRestartKey)
		spec.Update.Order = api.UpdateConfig_START_FIRST
		lastingWorker(s, spec)
		s.setScript(func(*api.Task) script { return script{lives: time.Second, complete: true} })
		s.image("v2")
		s.awaitStatus(api.UpdateStatus_PAUSED)
		s.expectResults("v1 running, v2 complete")
	})
}

// lastingWorker creates a service, and returns its task when that has lasted.
func lastingWorker(s *sim, spec api.ServiceSpec) *api.Task {
	s.create(spec)
	s.awaitServing("v1", 1)
	first := s.serving()[0]
	time.Sleep(time.Minute)
	s.reportCondition(first, condition.Condition{Lasted: true})
	time.Sleep(time.Minute)
	return first
}

// The status of a one-time command says "running" for as long as its node is silent.
func TestLateReportMakesNoServer(t *testing.T) {
	simulate(t, 1, func(s *sim) {
		s.setScript(func(*api.Task) script { return script{lives: 30 * time.Second, complete: true} })
		s.create(simSpec(1, withoutRestartKey))
		s.awaitServing("v1", 1)
		first := s.serving()[0]
		s.down(first.NodeID)
		time.Sleep(10 * time.Minute)
		s.up(first.NodeID)
		time.Sleep(10 * time.Minute)
		if firstOf(s.tasks(), isLive) != nil {
			t.Errorf("it keeps running:\n%s", s.dump())
		}
	})
}

func TestCompletedUpdateEndsTheOldVersion(t *testing.T) {
	for name, c := range map[string]struct {
		old     script
		restart func(*api.ServiceSpec)
	}{
		"it keeps crashing": {script{lives: time.Second, err: "task: non-zero exit (1)"}, withoutRestartKey},
		"it serves":         {script{}, func(spec *api.ServiceSpec) { spec.Task.Restart = &api.RestartPolicy{Condition: api.RestartOnNone} }},
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 1, func(s *sim) {
				s.setScript(func(x *api.Task) script {
					return map[string]script{"v1": c.old, "v2": {lives: time.Second, complete: true}}[imageOf(x)]
				})
				spec := simSpec(1, c.restart)
				spec.Update.Order = api.UpdateConfig_START_FIRST
				s.create(spec)
				time.Sleep(20 * time.Second)
				s.image("v2")
				time.Sleep(10 * time.Minute)
				runs := slices.DeleteFunc(s.tasks(), func(x *api.Task) bool { return imageOf(x) != "v2" })
				if firstOf(s.tasks(), isLive) != nil || len(runs) != 1 {
					t.Errorf("a task is left, or the new version has not run once:\n%s", s.dump())
				}
			})
		})
	}
}

func TestServerOutlastsASuccessorThatExits(t *testing.T) {
	simulate(t, 1, func(s *sim) {
		s.setScript(func(x *api.Task) script {
			return map[string]script{"v2": {lives: time.Second, complete: true}}[imageOf(x)]
		})
		spec := simSpec(1, nil)
		spec.Task.Restart, spec.Update.Order = &api.RestartPolicy{Condition: api.RestartOnFailure}, api.UpdateConfig_START_FIRST
		s.create(spec)
		s.awaitServing("v1", 1)
		time.Sleep(time.Minute)
		s.image("v2")
		s.awaitStatus(api.UpdateStatus_PAUSED)
		s.expectResults("v1 running, v2 complete")
	})
}

func TestOneTimeCommandCompletesItsUpdate(t *testing.T) {
	simulate(t, 1, func(s *sim) {
		s.setScript(func(*api.Task) script { return script{lives: time.Second, complete: true} })
		s.create(simSpec(1, func(spec *api.ServiceSpec) { spec.Task.Restart = &api.RestartPolicy{Condition: api.RestartOnFailure} }))
		s.expectResults("v1 complete")
		s.image("v2")
		s.awaitStatus(api.UpdateStatus_COMPLETED)
	})
}

func TestEarlierClientKeepsServerWithoutRestart(t *testing.T) {
	simulate(t, 1, func(s *sim) {
		s.create(simSpec(1, withoutRestartKey))
		s.awaitServing("v1", 1)
		s.change(func(spec *api.ServiceSpec) { spec.Task.Restart = nil })
		s.expectResults("v1 running")
	})
}
