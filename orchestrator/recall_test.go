// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/condition"
	"satld/internal/model/depends"
)

// withMissedUpdate runs a test after an update that the node of an old task has missed.
func withMissedUpdate(t *testing.T, replicas int, run func(s *sim, old *api.Task)) {
	t.Helper()
	simulate(t, 2, func(s *sim) {
		s.create(simSpec(uint64(replicas), nil))
		s.awaitServing("v1", replicas)
		old := s.serving()[0]
		s.down(old.NodeID)
		s.image("v2")
		s.awaitStatus(api.UpdateStatus_COMPLETED)
		s.await(time.Minute, "the old task is told to stop", func() bool { return s.wasToldToStop(old) })
		run(s, old)
	})
}

func (s *sim) wasToldToStop(x *api.Task) bool {
	return firstOf(s.tasks(), func(o *api.Task) bool { return o.ID == x.ID && !toldToStop(o) }) == nil
}

// breakNewTasks ends the tasks of the update, whose successors take 10 minutes to start.
func (s *sim) breakNewTasks() {
	s.setScript(func(*api.Task) script { return script{start: 10 * time.Minute} })
	for _, x := range s.servingOf("v2") {
		s.fail(x)
	}
}

func TestRecalledTaskStaysUntilItIsNotNeeded(t *testing.T) {
	for name, end := range map[string]func(*sim, *api.Task){
		"another task serves": func(s *sim, _ *api.Task) {
			s.await(10*time.Minute, "a new task serves", func() bool { return len(s.servingOf("v2")) > 0 })
		},
		"it is unhealthy":     func(s *sim, x *api.Task) { s.reportCondition(x, condition.Condition{Health: condition.Failing}) },
		"it crashes":          func(s *sim, x *api.Task) { s.fail(x) },
		"its node is drained": func(s *sim, x *api.Task) { s.drain(x.NodeID) },
		"scaled to 0":         func(s *sim, _ *api.Task) { s.scaleTo(0) },
	} {
		t.Run(name, func(t *testing.T) {
			withMissedUpdate(t, 2, func(s *sim, old *api.Task) {
				s.breakNewTasks()
				s.up(old.NodeID)
				time.Sleep(time.Minute)
				s.newLeader()
				time.Sleep(time.Minute)
				if x := s.absent(); x == nil || x.ID != old.ID || !serving(x) || ErrorOf(x) != "it was replaced, and stays until another task serves" {
					s.t.Fatalf("the last task does not stay:\n%s", s.dump())
				}
				end(s, old)
				s.await(time.Second, "it is told to stop again", func() bool { return s.wasToldToStop(old) })
				time.Sleep(15 * time.Minute)
				if len(s.servingOf("v1")) > 0 {
					s.t.Errorf("the old version is back:\n%s", s.dump())
				}
			})
		})
	}
}

func TestPlainDependencyDoesNotPreventRecall(t *testing.T) {
	withMissedUpdate(t, 2, func(s *sim, old *api.Task) {
		s.breakNewTasks()
		s.change(labels(depends.LabelCompose, "db:service_started:false"))
		if s.up(old.NodeID); s.wasToldToStop(old) {
			s.t.Errorf("the last task was stopped:\n%s", s.dump())
		}
	})
}

func TestOrderStandsWhenANodeReturns(t *testing.T) {
	for name, c := range map[string]struct {
		replicas int
		before   func(*sim, *api.Task)
	}{
		"all is well":          {2, func(*sim, *api.Task) {}},
		"one new task serves":  {2, func(s *sim, _ *api.Task) { s.fail(s.servingOf("v2")[0]) }},
		"it must run alone":    {1, func(s *sim, _ *api.Task) { s.breakNewTasks() }},
		"its node was drained": {2, func(s *sim, x *api.Task) { s.breakNewTasks(); s.drain(x.NodeID) }},
		"versions must not mix": {2, func(s *sim, _ *api.Task) {
			s.breakNewTasks()
			s.change(func(spec *api.ServiceSpec) { spec.Update.Parallelism = 0 })
		}},
		"the data may have been migrated": {2, func(s *sim, _ *api.Task) {
			s.breakNewTasks()
			s.change(func(spec *api.ServiceSpec) {
				spec.Annotations.Labels = map[string]string{depends.LabelAfter: "migrate"}
			})
		}},
		"a Compose project may have migrated it": {2, func(s *sim, _ *api.Task) {
			s.breakNewTasks()
			s.change(labels(depends.LabelCompose, "migrate:service_completed_successfully:false"))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			withMissedUpdate(t, c.replicas, func(s *sim, old *api.Task) {
				c.before(s, old)
				if s.up(old.NodeID); !s.wasToldToStop(old) {
					s.t.Errorf("the order was taken back:\n%s", s.dump())
				}
			})
		})
	}
}
