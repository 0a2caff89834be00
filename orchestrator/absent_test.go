// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"slices"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/liveness"
	"satld/internal/model/taskstate"
)

func slowStart(*api.Task) script { return script{start: time.Minute} }

func (s *sim) absent() *api.Task { return firstOf(s.tasks(), liveness.Absent) }

func TestTasksStayIfTheirNodesReturnFirst(t *testing.T) {
	for name, change := range map[string]func(*api.ServiceSpec){"replicated": nil, "global": global, "volume": withVolume} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 2, func(s *sim) {
				s.create(simSpec(2, change))
				s.awaitServing("v1", 2)
				old := ids(s.serving())
				s.down("n1", "n2")
				time.Sleep(time.Minute)
				s.newLeader()
				s.setScript(slowStart)
				s.up("n1")
				time.Sleep(10 * time.Second)
				s.up("n2")
				s.await(30*time.Second, "only the old tasks are left", func() bool { return slices.Equal(ids(s.tasks()), old) })
				s.expectOld(old)
				s.checkViolations()
			})
		})
	}
}

// withAbsentTask runs a test on a service whose only task has lost its node, and is followed by tasks of a script.
func withAbsentTask(t *testing.T, change func(*api.ServiceSpec), successors func(*api.Task) script, run func(s *sim, old *api.Task)) {
	t.Helper()
	simulate(t, 2, func(s *sim) {
		s.create(simSpec(1, change))
		s.awaitServing("v1", 1)
		old := s.serving()[0]
		s.setScript(successors)
		s.down(old.NodeID)
		time.Sleep(50 * time.Second)
		run(s, old)
		s.checkViolations()
	})
}

func TestAbsentTaskStopsWhenItsSuccessorServes(t *testing.T) {
	withAbsentTask(t, nil, slowStart, func(s *sim, _ *api.Task) {
		if x := s.absent(); x == nil || ErrorOf(x) != "its node is down" {
			s.t.Fatalf("the task was not kept:\n%s", s.dump())
		}
		s.awaitServing("v1", 1)
		s.await(time.Second, "it is told to stop", func() bool { return toldToStop(s.tasks()[0]) })
	})
}

func TestSuccessorStaysIfTheMachineHasRestarted(t *testing.T) {
	withAbsentTask(t, nil, slowStart, func(s *sim, old *api.Task) {
		s.up(old.NodeID)
		time.Sleep(time.Second)
		s.failWith(old, "the machine restarted")
		if s.awaitServing("v1", 1); s.watch.total() != 2 {
			s.t.Errorf("%d tasks were created, want 2", s.watch.total())
		}
	})
}

func TestReinstatedTaskInheritsTheBudget(t *testing.T) {
	neverPasses := func(*api.Task) script { return script{start: -1, lives: time.Second} }
	withAbsentTask(t, withRestarts(2, 1, 0), neverPasses, func(s *sim, old *api.Task) {
		s.up(old.NodeID)
		s.awaitServing("v1", 1)
		s.fail(old)
		time.Sleep(time.Minute)
		if s.watch.total() != 4 {
			s.t.Errorf("%d tasks were created, want the first, its successor and 2 attempts:\n%s", s.watch.total(), s.dump())
		}
	})
}

func TestAbsentTaskDoesNotReturnToASharedVolume(t *testing.T) {
	onFileServer := func(spec *api.ServiceSpec) {
		withVolume(spec)
		spec.Task.GetContainer().Mounts[0].VolumeOptions = &api.Mount_VolumeOptions{
			DriverConfig: &api.Driver{Options: map[string]string{"type": "nfs", "device": ":/data", "o": "addr=192.0.2.1"}},
		}
	}
	withAbsentTask(t, onFileServer, slowStart, func(s *sim, _ *api.Task) {
		if !toldToStop(s.tasks()[0]) {
			s.t.Errorf("two tasks may write:\n%s", s.dump())
		}
	})
}

func TestUpdateReturnsToANodeThatWasDown(t *testing.T) {
	withTwo(t, global, func(s *sim, x, _ *api.Task) {
		s.setScript(func(*api.Task) script { return script{prepare: 10 * time.Second} })
		s.image("v2")
		s.await(time.Minute, "the node prepares its new task", func() bool {
			return slices.ContainsFunc(s.tasks(), func(o *api.Task) bool { return o.NodeID == x.NodeID && o.ID != x.ID })
		})
		s.down(x.NodeID)
		time.Sleep(time.Minute)
		s.up(x.NodeID)
		s.awaitServing("v2", 2)
	})
}

func TestReturningTaskDoesNotRunBesideItsUpdate(t *testing.T) {
	for name, c := range map[string]struct {
		order              api.UpdateConfig_UpdateOrder
		next               api.TaskState
		oldStays, newStays bool
	}{
		"about to start":       {api.UpdateConfig_STOP_FIRST, api.TaskStatePreparing, true, false},
		"not yet serving":      {api.UpdateConfig_STOP_FIRST, api.TaskStateStarting, true, false},
		"serving":              {api.UpdateConfig_STOP_FIRST, api.TaskStateRunning, false, true},
		"start-first may stay": {api.UpdateConfig_START_FIRST, api.TaskStateStarting, true, true},
	} {
		t.Run(name, func(t *testing.T) {
			v := View{Service: serviceOf(1), Nodes: upNodes("n1", "n2")}
			v.Service.Spec.Update = &api.UpdateConfig{Order: c.order}
			old, next := taskAt(1, "n1", api.TaskStateRunning, time.Hour), taskAt(1, "n2", c.next, time.Second)
			old.Spec, old.SpecVersion = *v.Service.Spec.Task.Copy(), nil
			taskstate.Update(old, func(state *taskstate.State) { state.Absent = true })
			v.Service.Spec.Task.ForceUpdate++
			next.ID, next.Spec, next.DesiredState = "next", v.Service.Spec.Task, api.TaskStateRunning
			v.Tasks = []*api.Task{old, next}

			changes, _ := planWith(planAbsences, v)
			if len(changes) != 1 {
				t.Fatalf("changes: %v, want one", changes)
			}
			stays := func(id string) bool {
				return !slices.ContainsFunc(changes[0].Update, func(o *api.Task) bool { return o.ID == id && toldToStop(o) })
			}
			if stays(old.ID) != c.oldStays || stays(next.ID) != c.newStays {
				t.Errorf("the old task stays: %t, the new one: %t; want %t and %t", stays(old.ID), stays(next.ID), c.oldStays, c.newStays)
			}
		})
	}
}
