// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"slices"
	"strings"
	"testing"
	"time"

	gogotypes "github.com/gogo/protobuf/types"
	"github.com/moby/swarmkit/v2/api"

	"satld/orchestrator/task"
)

// Cases of testdata/cases/update.yaml that have no table, and related rules.

func seconds(n int) *gogotypes.Duration {
	return gogotypes.DurationProto(time.Duration(n) * time.Second)
}

// TestUpdate5 checks that a task that never starts has a deadline, that the
// update's message gives the reason, and that a new update takes over at once
// (case update-5).
func TestUpdate5(t *testing.T) {
	check := func(interval, timeout, startPeriod int) *api.HealthConfig {
		return &api.HealthConfig{
			Test: []string{"CMD", "probe"}, Interval: seconds(interval), Timeout: seconds(timeout), Retries: 2, StartPeriod: seconds(startPeriod),
		}
	}
	for _, c := range []struct {
		name   string
		script func(*api.Task) script
		change func(*api.ServiceSpec)
		within [2]time.Duration
		says   string
	}{
		{
			"image cannot be pulled, and no error is reported",
			func(*api.Task) script { return script{prepare: time.Hour * 24} },
			func(*api.ServiceSpec) {},
			[2]time.Duration{task.PrepareLimit, task.PrepareLimit + 5*time.Second},
			"still preparing after 10m",
		},
		{
			"check hangs",
			func(*api.Task) script { return script{start: -1, lives: 0} },
			func(spec *api.ServiceSpec) { spec.Task.GetContainer().Healthcheck = check(5, 3, 3600) },
			[2]time.Duration{time.Hour + 16*time.Second, time.Hour + task.StartLimit + 25*time.Second},
			"still starting after 1h1m19s",
		},
		{
			"no room",
			good,
			func(spec *api.ServiceSpec) {
				spec.Task.Resources = &api.ResourceRequirements{Reservations: &api.Resources{MemoryBytes: 1 << 50}}
			},
			[2]time.Duration{task.PendingLimit, task.PendingLimit + 5*time.Second},
			"no suitable node (insufficient resources on 1 node)",
		},
		{
			"no node",
			good,
			func(spec *api.ServiceSpec) {
				spec.Task.Placement = &api.Placement{Constraints: []string{"node.labels.disk==fast"}}
			},
			[2]time.Duration{task.PendingLimit, task.PendingLimit + 5*time.Second},
			"no suitable node (scheduling constraints not satisfied on 1 node)",
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			simulate(t, 1, func(s *sim) {
				s.setScript(byImage(map[string]func(*api.Task) script{"v2": c.script}))
				s.create(simSpec(2, nil))
				s.awaitServing("v1", 2)
				s.change(func(spec *api.ServiceSpec) {
					spec.Task.GetContainer().Image = "v2"
					c.change(spec)
				})
				took := s.awaitStatus(api.UpdateStatus_PAUSED)
				if took < c.within[0] || took > c.within[1] {
					t.Errorf("paused after %v, want %v", took, c.within)
				}
				if message := s.service().UpdateStatus.Message; !strings.Contains(message, c.says) {
					t.Errorf("unexpected message %q", message)
				}
				s.change(func(spec *api.ServiceSpec) {
					*spec = simSpec(2, nil)
					spec.Task.GetContainer().Image = "v3"
				})
				s.awaitServing("v3", 2)
				s.awaitStatus(api.UpdateStatus_COMPLETED)
				s.checkViolations()
			})
		})
	}
}

// TestSupersedeAtOnce checks that a new update does not wait for the previous
// one.
func TestSupersedeAtOnce(t *testing.T) {
	simulate(t, 1, func(s *sim) {
		s.setScript(byImage(map[string]func(*api.Task) script{"v2": func(*api.Task) script { return script{prepare: time.Hour} }}))
		s.create(simSpec(2, nil))
		s.awaitServing("v1", 2)
		s.image("v2")
		time.Sleep(3 * time.Second)
		s.image("v3")
		if took := s.awaitServing("v3", 2); took > 20*time.Second {
			t.Errorf("took %v, which is outside the expected range", took)
		}
		s.awaitStatus(api.UpdateStatus_COMPLETED)
		s.checkViolations()
	})
}

// TestUpdate7 checks that start-first with a host-mode port falls back to
// stop-first where the port is taken (case update-7).
func TestUpdate7(t *testing.T) {
	simulate(t, 1, func(s *sim) {
		s.create(simSpec(1, func(spec *api.ServiceSpec) {
			spec.Update.Order = api.UpdateConfig_START_FIRST
			spec.Endpoint = &api.EndpointSpec{Ports: []*api.PortConfig{
				{Protocol: api.ProtocolTCP, TargetPort: 80, PublishedPort: 8080, PublishMode: api.PublishModeHost},
			}}
		}))
		s.awaitServing("v1", 1)
		s.image("v2")
		if took := s.awaitServing("v2", 1); took > 30*time.Second {
			t.Errorf("took %v, which is outside the expected range", took)
		}
		s.awaitStatus(api.UpdateStatus_COMPLETED)
	})
}

// TestManualRollback checks that a rollback restores the previous spec, using
// the rollback's own settings.
func TestManualRollback(t *testing.T) {
	simulate(t, 2, func(s *sim) {
		s.create(simSpec(3, func(spec *api.ServiceSpec) { spec.Rollback.Parallelism = 0 }))
		s.awaitServing("v1", 3)
		s.image("v2")
		s.awaitStatus(api.UpdateStatus_COMPLETED)
		if !s.rollback() {
			t.Fatal("there is no previous spec to roll back to")
		}
		took := s.awaitStatus(api.UpdateStatus_ROLLBACK_COMPLETED)
		if took > 8*time.Second || s.images("v1") != 3 {
			t.Errorf("wrong state after a rollback of %v: %s", took, s.dump())
		}
		if m := s.service().UpdateStatus.Message; m != "rollback completed" {
			t.Errorf("unexpected message %q", m)
		}
		s.checkViolations()
	})
}

// TestManualRollbackMidway checks that rolling back an unfinished update
// touches only the tasks it had changed.
func TestManualRollbackMidway(t *testing.T) {
	simulate(t, 2, func(s *sim) {
		s.create(simSpec(4, nil))
		s.awaitServing("v1", 4)
		before := ids(s.serving())
		s.image("v2")
		s.awaitServing("v2", 2)
		s.rollback()
		s.awaitStatus(api.UpdateStatus_ROLLBACK_COMPLETED)
		s.awaitServing("v1", 4)
		same := 0
		for _, id := range ids(s.serving()) {
			if slices.Contains(before, id) {
				same++
			}
		}
		if same != 2 {
			t.Errorf("%d tasks were left untouched", same)
		}
		s.checkViolations()
	})
}

// TestFailedRollbackPauses checks that a failed rollback is paused, not rolled
// back.
func TestFailedRollbackPauses(t *testing.T) {
	simulate(t, 1, func(s *sim) {
		s.create(simSpec(2, func(spec *api.ServiceSpec) {
			spec.Update.FailureAction = api.UpdateConfig_ROLLBACK
			spec.Rollback.FailureAction = api.UpdateConfig_ROLLBACK
		}))
		s.awaitServing("v1", 2)
		s.setScript(failsAfter(time.Second))
		s.image("v2")
		s.awaitStatus(api.UpdateStatus_ROLLBACK_PAUSED)
		if m := s.service().UpdateStatus.Message; !strings.Contains(m, "rollback paused due to failure or early termination of task ") {
			t.Errorf("unexpected message %q", m)
		}
		s.checkViolations()
	})
}

// TestUpdateResumesPausedRollout checks that a new update resumes a paused
// rollout, even with the same spec. It first waits for the tasks that have not
// proved themselves.
func TestUpdateResumesPausedRollout(t *testing.T) {
	simulate(t, 1, func(s *sim) {
		s.setScript(byImage(map[string]func(*api.Task) script{"v2": failsAfter(2 * time.Second)}))
		s.create(simSpec(3, nil))
		s.awaitServing("v1", 3)
		s.image("v2")
		s.awaitStatus(api.UpdateStatus_PAUSED)
		s.change(func(*api.ServiceSpec) {})
		s.awaitStatus(api.UpdateStatus_UPDATING)
		s.awaitStatus(api.UpdateStatus_PAUSED)
		if s.images("v1") != 2 {
			t.Errorf("the second attempt took another slot down\n%s", s.dump())
		}
		s.setScript(good)
		time.Sleep(10 * time.Second) // tasks started earlier still fail
		s.change(func(*api.ServiceSpec) {})
		s.awaitStatus(api.UpdateStatus_COMPLETED)
		if s.images("v2") != 3 {
			t.Errorf("not every task was updated:\n%s", s.dump())
		}
		s.checkViolations()
	})
}

// TestFailureRatioAndContinue checks that failures below the ratio do not stop
// a rollout, and none do if the failure action is "continue".
func TestFailureRatioAndContinue(t *testing.T) {
	firstFails := func(t *api.Task) script {
		if imageOf(t) == "v2" && t.Slot == 1 {
			return failsAfter(time.Second)(t)
		}
		return good(t)
	}
	for name, change := range map[string]func(*api.UpdateConfig){
		"ratio":    func(c *api.UpdateConfig) { c.MaxFailureRatio = 0.25 },
		"continue": func(c *api.UpdateConfig) { c.FailureAction = api.UpdateConfig_CONTINUE },
	} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 1, func(s *sim) {
				s.setScript(firstFails)
				s.create(simSpec(4, func(spec *api.ServiceSpec) { change(spec.Update) }))
				s.awaitServing("v1", 4)
				s.image("v2")
				s.awaitStatus(api.UpdateStatus_COMPLETED)
				if m := s.service().UpdateStatus.Message; m != "update completed; 1 of 4 slots failed" {
					t.Errorf("unexpected message %q", m)
				}
				if s.images("v1") != 0 || s.images("v2") < 3 {
					t.Errorf("the rollout did not continue:\n%s", s.dump())
				}
				s.checkViolations()
			})
		})
	}
}

// TestForce checks that a forced update replaces tasks of the same spec, and
// that a change outside the task's spec replaces none.
func TestForce(t *testing.T) {
	simulate(t, 1, func(s *sim) {
		s.create(simSpec(2, nil))
		s.awaitServing("v1", 2)
		before := ids(s.serving())
		s.change(func(spec *api.ServiceSpec) { spec.Update.Parallelism = 2 })
		time.Sleep(time.Minute)
		if s.status() != "none" || !slices.Equal(before, ids(s.serving())) {
			t.Error("tasks were replaced after a change of the update settings alone")
		}
		s.change(func(spec *api.ServiceSpec) { spec.Task.ForceUpdate++ })
		s.awaitStatus(api.UpdateStatus_COMPLETED)
		for _, id := range ids(s.serving()) {
			if slices.Contains(before, id) {
				t.Errorf("task %s was not replaced", id)
			}
		}
		s.checkViolations()
	})
}

// TestScaleDuringUpdate checks that scaling and an update can run at the same
// time.
func TestScaleDuringUpdate(t *testing.T) {
	simulate(t, 2, func(s *sim) {
		s.create(simSpec(4, nil))
		s.awaitServing("v1", 4)
		s.change(func(spec *api.ServiceSpec) {
			spec.Task.GetContainer().Image = "v2"
			spec.GetReplicated().Replicas = 6
		})
		time.Sleep(8 * time.Second)
		s.change(func(spec *api.ServiceSpec) { spec.GetReplicated().Replicas = 2 })
		s.awaitServing("v2", 2)
		s.await(time.Minute, "two are left", func() bool { return len(s.serving()) == 2 })
		s.checkViolations()
	})
}

// TestOldTaskFailsDuringUpdate checks that an old task that fails is restarted
// with its old spec, because the new one has not proved itself in that slot.
func TestOldTaskFailsDuringUpdate(t *testing.T) {
	simulate(t, 1, func(s *sim) {
		s.create(simSpec(3, func(spec *api.ServiceSpec) { spec.Update.Monitor = seconds(60) }))
		s.awaitServing("v1", 3)
		s.image("v2")
		s.awaitServing("v2", 1)
		s.fail(s.serving()[0])
		s.await(10*time.Second, "three serve again", func() bool { return s.images("v1") == 2 && s.images("v2") == 1 })
		s.awaitStatus(api.UpdateStatus_COMPLETED)
		s.checkViolations()
	})
}
