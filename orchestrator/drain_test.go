// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/orchestrator/internal/view"
)

// slow is the script of a task that needs 3 s to start, and 2 s to stop.
func slow(*api.Task) script {
	return script{prepare: time.Second, start: 3 * time.Second, stop: 2 * time.Second}
}

// simulateDrain runs a test with a service whose tasks all serve on n1. n2 is empty.
func simulateDrain(t *testing.T, replicas int, change func(*api.ServiceSpec), run func(s *sim)) {
	t.Helper()
	simulate(t, 2, func(s *sim) {
		s.setScript(slow)
		s.availability("n2", api.NodeAvailabilityPause)
		s.create(simSpec(uint64(replicas), change))
		s.awaitServing("v1", replicas)
		s.availability("n2", api.NodeAvailabilityActive)
		s.watch.reset()
		run(s)
		s.checkViolations()
	})
}

func (s *sim) drain(id string) { s.availability(id, api.NodeAvailabilityDrain) }

func (s *sim) drainOf(id string) (d Drain) {
	s.store.View(func(tx store.ReadTx) { d = DrainOf(tx, id, "", time.Now()) })
	return d
}

// awaitReport waits until the progress of n1's drain contains a text.
func (s *sim) awaitReport(text string) {
	s.t.Helper()
	s.await(time.Minute, "the progress says "+text, func() bool {
		d := s.drainOf("n1")
		return slices.ContainsFunc(slices.Concat(d.Tasks, d.Vacant), func(x DrainTask) bool {
			return strings.Contains(fmt.Sprintf("%s %v: %s", x.Name, x.Step, x.Detail), text)
		})
	})
}

// awaitEmpty waits until all tasks on n1 have ended.
func (s *sim) awaitEmpty() time.Duration {
	s.t.Helper()
	return s.await(time.Hour, "n1 is empty", func() bool { return len(s.drainOf("n1").Tasks) == 0 })
}

// awaitOn waits until n tasks serve, all on one node.
func (s *sim) awaitOn(node string, n int) {
	s.t.Helper()
	s.await(time.Minute, fmt.Sprintf("%d tasks serve on %s", n, node), func() bool { return slices.Equal(s.nodesOf(), slices.Repeat([]string{node}, n)) })
}

func (s *sim) wantFewest(n int) {
	s.t.Helper()
	if got := s.watch.fewest(); got != n {
		s.t.Errorf("at least %d tasks served, want %d\n%s", got, n, s.dump())
	}
}

func (s *sim) standIns() []*api.Task {
	return slices.DeleteFunc(s.tasks(), func(t *api.Task) bool { return !standsIn(t) || t.DesiredState > api.TaskStateRunning })
}

func (s *sim) awaitStandIn(state api.TaskState) *api.Task {
	s.t.Helper()
	s.await(time.Minute, "a stand-in is "+state.String(), func() bool { x := s.standIns(); return len(x) > 0 && x[0].Status.State == state })
	return s.standIns()[0]
}

func withSharedVolume(spec *api.ServiceSpec) {
	withVolume(spec)
	spec.Task.GetContainer().Mounts[0].VolumeOptions = &api.Mount_VolumeOptions{DriverConfig: &api.Driver{Options: map[string]string{"type": "nfs"}}}
}

func withHostPort(spec *api.ServiceSpec) {
	spec.Endpoint = &api.EndpointSpec{Ports: []*api.PortConfig{{TargetPort: 80, PublishedPort: 80, PublishMode: api.PublishModeHost}}}
}

func TestDrainMovesTasks(t *testing.T) {
	parallelism := func(n uint64) func(*api.ServiceSpec) {
		return func(spec *api.ServiceSpec) { spec.Update.Parallelism = n }
	}
	for _, c := range []struct {
		name                   string
		replicas               int
		change                 func(*api.ServiceSpec)
		fewest, most, standIns int // serving tasks, processes and moves at a time
	}{
		{"one at a time", 4, nil, 4, 6, 1},
		{"two at a time", 4, parallelism(2), 4, 8, 2},
		{"all at a time", 4, parallelism(0), 4, 8, 4},
		{"long update delay", 4, func(spec *api.ServiceSpec) { spec.Update.Delay = time.Hour }, 4, 6, 1},
		{"single, start-first", 1, func(spec *api.ServiceSpec) { spec.Update.Order = api.UpdateConfig_START_FIRST }, 1, 2, 1},
		{"single, stop-first", 1, nil, 0, 1, 1},
		{"volume on a file server", 3, withSharedVolume, 2, 3, 1},
		{"host port", 1, func(spec *api.ServiceSpec) { withHostPort(spec); spec.Update.Order = api.UpdateConfig_START_FIRST }, 0, 1, 1},
	} {
		t.Run(c.name, func(t *testing.T) {
			simulateDrain(t, c.replicas, c.change, func(s *sim) {
				s.drain("n1")
				moves := 0
				s.await(view.DefaultDrainDeadline/2, "n1 is empty", func() bool {
					moves = max(moves, len(s.standIns()))
					return len(s.drainOf("n1").Tasks) == 0
				})
				if slices.ContainsFunc(s.tasks(), func(x *api.Task) bool { return x.NodeID == "n1" && !ended(x) }) {
					t.Errorf("the drain is complete while tasks run\n%s", s.dump())
				}
				s.awaitOn("n2", c.replicas)
				s.wantFewest(c.fewest)
				if s.watch.most() > c.most || moves != c.standIns || s.watch.total() != 2*c.replicas || s.status() != "none" {
					t.Errorf("%d processes and %d moves at a time, %d tasks in all\n%s", s.watch.most(), moves, s.watch.total(), s.dump())
				}
			})
		})
	}
}

// TestDrainDeadline drains a node while the other takes no tasks, and changes the leader meanwhile.
func TestDrainDeadline(t *testing.T) {
	for value, want := range map[string]time.Duration{"": view.DefaultDrainDeadline, "40s": 40 * time.Second, "0s": 0} {
		t.Run(want.String(), func(t *testing.T) {
			simulateDrain(t, 2, nil, func(s *sim) {
				s.availability("n2", api.NodeAvailabilityPause)
				if value != "" {
					s.node("n1", func(n *api.Node) { n.Spec.Annotations.Labels = map[string]string{LabelDrainDeadline: value} })
				}
				begin := time.Now()
				s.drain("n1")
				if want > 0 {
					s.awaitReport("moving: its successor is pending: no suitable node")
					time.Sleep(want / 2)
					s.newLeader()
					if end := s.drainOf("n1").End; !end.Equal(begin.Add(want)) {
						t.Errorf("the deadline is after %v", end.Sub(begin))
					}
				}
				s.await(time.Hour, "a task is stopped", func() bool { return len(s.serving()) < 2 })
				if took := time.Since(begin); took < want || took > want+time.Second {
					t.Errorf("the tasks served for %v, want %v", took, want)
				}
				s.awaitEmpty()
				s.awaitReport("web.2 vacant: its successor is pending")
				s.availability("n2", api.NodeAvailabilityActive)
				s.awaitOn("n2", 2)
				if s.watch.total() != 4 {
					t.Errorf("%d tasks in all, want 4\n%s", s.watch.total(), s.dump())
				}
			})
		})
	}
}

func TestDrainRetriesFailedSuccessor(t *testing.T) {
	for name, c := range map[string]struct {
		replicas, fewest int
		script           script
		reason           string
	}{
		"fails its probe":       {2, 2, script{start: -1, lives: time.Second, err: "unhealthy"}, "unhealthy"},
		"fails after its start": {2, 2, script{lives: time.Second, err: "crashed"}, "crashed"},
		"cannot be prepared":    {1, 0, script{reject: "No such image"}, "No such image"},
	} {
		t.Run(name, func(t *testing.T) {
			simulateDrain(t, c.replicas, withRestarts(1, 0, 0), func(s *sim) {
				s.setScript(func(*api.Task) script { return c.script })
				s.drain("n1")
				s.awaitReport("waiting: a successor on another node failed: " + c.reason)
				time.Sleep(time.Minute)
				s.wantFewest(c.replicas)
				if n := s.watch.made(1); n < 3 || n > 15 {
					t.Errorf("slot 1 got %d tasks in a minute", n)
				}
				s.setScript(slow)
				s.awaitEmpty()
				s.awaitOn("n2", c.replicas)
				s.wantFewest(c.fewest)
				for _, b := range BudgetOf(s.service(), s.tasks(), time.Now()) {
					if b.Used > 0 {
						t.Errorf("the drain used the restart budget: %+v", b)
					}
				}
			})
		})
	}
}

// TestDrainStopsNoFurtherTasks has successors fail that start only after the old task has stopped.
func TestDrainStopsNoFurtherTasks(t *testing.T) {
	simulateDrain(t, 3, withSharedVolume, func(s *sim) {
		s.setScript(func(*api.Task) script { return script{start: -1, lives: time.Second, err: "unhealthy"} })
		s.drain("n1")
		time.Sleep(view.DefaultDrainDeadline - time.Second)
		s.wantFewest(2)
	})
}

// TestDrainInterrupted lets something happen while the first of three tasks moves.
func TestDrainInterrupted(t *testing.T) {
	old := func(s *sim) *api.Task {
		return s.tasks()[slices.IndexFunc(s.tasks(), func(x *api.Task) bool { return x.ID == label(s.standIns()[0], labelStandIn) })]
	}
	for _, c := range []struct {
		name         string
		event        func(s *sim)
		node         string
		fewest, made int
	}{
		{"new leader", (*sim).newLeader, "n2", 3, 6},
		{"active again", func(s *sim) { s.availability("n1", api.NodeAvailabilityActive) }, "n1", 3, 4},
		{"paused", func(s *sim) { s.availability("n1", api.NodeAvailabilityPause) }, "n1", 3, 4},
		{"node goes down", func(s *sim) { s.down("n1") }, "n2", 0, 6},
		{"old task fails", func(s *sim) { s.fail(old(s)) }, "n2", 2, 6},
		{"new node is drained for a while", func(s *sim) {
			s.drain("n2")
			time.Sleep(20 * time.Second)
			s.availability("n2", api.NodeAvailabilityActive)
		}, "n2", 3, 7},
	} {
		t.Run(c.name, func(t *testing.T) {
			simulateDrain(t, 3, nil, func(s *sim) {
				s.drain("n1")
				s.awaitStandIn(api.TaskStateStarting)
				c.event(s)
				s.awaitOn(c.node, 3)
				time.Sleep(2 * view.DefaultDrainDeadline)
				s.awaitOn(c.node, 3)
				s.wantFewest(c.fewest)
				if s.watch.total() != c.made || len(s.standIns()) > 0 {
					t.Errorf("%d tasks in all, want %d\n%s", s.watch.total(), c.made, s.dump())
				}
			})
		})
	}
}

func TestSecondDrainHasItsOwnDeadline(t *testing.T) {
	simulateDrain(t, 2, nil, func(s *sim) {
		s.drain("n1")
		s.awaitStandIn(api.TaskStateStarting)
		s.availability("n1", api.NodeAvailabilityActive)
		time.Sleep(time.Hour)
		s.drain("n1")
		s.awaitEmpty()
		s.wantFewest(2)
	})
}

func TestDrainDuringUpdate(t *testing.T) {
	for _, c := range []struct {
		name   string
		change func(*api.ServiceSpec)
		fewest int
	}{
		{"start-first", func(spec *api.ServiceSpec) { spec.Update.Order = api.UpdateConfig_START_FIRST }, 4},
		{"stop-first", nil, 3},
		{"volume on a file server", withSharedVolume, 3},
		{"slower than the deadline", func(spec *api.ServiceSpec) {
			spec.Update.Order, spec.Update.Delay = api.UpdateConfig_START_FIRST, 4*time.Minute
		}, 4},
	} {
		for lead := -9 * time.Second; lead <= 9*time.Second; lead += 1500 * time.Millisecond {
			t.Run(fmt.Sprint(c.name, " ", lead), func(t *testing.T) {
				simulateDrain(t, 4, c.change, func(s *sim) {
					s.rarePasses()
					first, second := func() { s.drain("n1") }, func() { s.image("v2") }
					if lead < 0 {
						first, second = second, first
					}
					first()
					time.Sleep(lead.Abs())
					second()
					if took := s.awaitEmpty(); took >= view.DefaultDrainDeadline-lead.Abs() {
						t.Errorf("the drain took %v", took)
					}
					for s.status() == "UPDATING" {
						time.Sleep(10 * time.Second)
					}
					s.awaitOn("n2", 4)
					if s.watch.fewest() < c.fewest || s.images("v2") != 4 || s.status() != "COMPLETED" {
						t.Errorf("at least %d tasks served, want %d\n%s", s.watch.fewest(), c.fewest, s.dump())
					}
				})
			})
		}
	}
}

// TestDrainKeepsOldSpec drains a node after an update has failed.
func TestDrainKeepsOldSpec(t *testing.T) {
	simulateDrain(t, 2, func(spec *api.ServiceSpec) { spec.Update.Order = api.UpdateConfig_START_FIRST }, func(s *sim) {
		s.setScript(byImage(map[string]func(*api.Task) script{"v2": func(*api.Task) script { return script{reject: "No such image"} }}))
		s.image("v2")
		s.awaitStatus(api.UpdateStatus_PAUSED)
		s.drain("n1")
		if took := s.awaitEmpty(); took > time.Minute || s.images("v1") != 2 || s.status() != "PAUSED" {
			t.Errorf("after %v\n%s", took, s.dump())
		}
		s.wantFewest(2)
	})
}

// TestDrainAfterRebalance moves a task that is bound to its node by an earlier move, and outdated.
func TestDrainAfterRebalance(t *testing.T) {
	simulateDrain(t, 2, func(spec *api.ServiceSpec) { spec.Annotations = movable(2).Annotations }, func(s *sim) {
		s.await(5*time.Minute, "the tasks are spread", func() bool { return s.perNode("n1", "n2") == "n1:1 n2:1 " })
		s.setScript(byImage(map[string]func(*api.Task) script{"v2": func(*api.Task) script { return script{reject: "No such image"} }}))
		s.image("v2")
		s.awaitStatus(api.UpdateStatus_PAUSED)
		s.drain("n2")
		s.awaitOn("n1", 2)
	})
}

func TestScaleDownEmptiesDrainingNode(t *testing.T) {
	simulateDrain(t, 3, nil, func(s *sim) {
		s.drain("n1")
		s.await(time.Minute, "a task has moved", func() bool { return s.perNode("n1", "n2") == "n1:2 n2:1 " && s.watch.total() == 5 })
		s.change(func(spec *api.ServiceSpec) { spec.GetReplicated().Replicas = 1 })
		if took := s.awaitEmpty(); took > 3*time.Second {
			t.Errorf("the drain took %v more\n%s", took, s.dump())
		}
		s.awaitOn("n2", 1)
		s.wantFewest(1)
	})
}

// TestDrainStopsOthersLast checks that tasks which cannot move run until those that can have ended.
func TestDrainStopsOthersLast(t *testing.T) {
	for reason, change := range map[string]func(*api.ServiceSpec){
		"a global service":           global,
		"its volume is on this node": withVolume,
		"no other node can run it": func(spec *api.ServiceSpec) {
			spec.Task.Placement = &api.Placement{Constraints: []string{"node.id==n1"}}
		},
	} {
		t.Run(reason, func(t *testing.T) {
			simulate(t, 2, func(s *sim) {
				s.availability("n2", api.NodeAvailabilityPause)
				s.create(simSpec(2, nil))
				other := &api.Service{ID: "other", Spec: simSpec(1, change), SpecVersion: &api.Version{}}
				other.Spec.Annotations.Name = "other"
				s.update(func(tx store.Tx) error { return store.CreateService(tx, other) })
				s.awaitServing("v1", 2)
				s.availability("n2", api.NodeAvailabilityActive)
				s.drain("n1")
				s.awaitReport("staying: " + reason)
				s.await(time.Minute, "only the other task is left", func() bool {
					tasks := s.drainOf("n1").Tasks
					if len(tasks) > 1 && tasks[0].Step != DrainStaying {
						t.Fatalf("it stops too early: %+v", tasks)
					}
					return len(tasks) == 1
				})
				if took := s.awaitEmpty(); took > 2*time.Second {
					t.Errorf("it stopped %v after the others", took)
				}
			})
		})
	}
}

func TestDrainWithoutFreeHostPort(t *testing.T) {
	simulate(t, 2, func(s *sim) {
		s.create(simSpec(2, withHostPort))
		s.awaitServing("v1", 2)
		s.drain("n1")
		if took := s.awaitEmpty(); took > 2*time.Second {
			t.Errorf("the drain took %v", took)
		}
		s.awaitReport("vacant: its successor is pending: no suitable node")
	})
}

func TestDrainJob(t *testing.T) {
	now := time.Date(2026, 12, 24, 0, 0, 0, 0, time.UTC)
	service, node := serviceOf(1), simNode("n1")
	service.Spec.Mode = &api.ServiceSpec_ReplicatedJob{ReplicatedJob: &api.ReplicatedJob{TotalCompletions: 1}}
	node.Spec.Availability = api.NodeAvailabilityDrain
	v := View{Service: service, Nodes: map[string]*api.Node{"n1": node}, Tasks: []*api.Task{{
		ServiceID: service.ID, NodeID: "n1", DesiredState: api.TaskStateCompleted, Status: api.TaskStatus{State: api.TaskStateRunning},
	}}}
	changes := Plan(v, now).Changes
	if len(changes) != 1 || changes[0].Update[0].DesiredState != api.TaskStateCompleted {
		t.Fatalf("at the beginning: %+v", changes)
	}
	v.Tasks = changes[0].Update
	result := Plan(v, now.Add(time.Minute))
	changes, next := result.Changes, result.Next
	if len(changes) > 0 || !next.Equal(now.Add(view.DefaultDrainDeadline)) {
		t.Fatalf("before the deadline: %+v, next look at %v", changes, next)
	}
	changes = Plan(v, next).Changes
	if len(changes) != 1 || changes[0].Update[0].DesiredState != api.TaskStateShutdown || len(changes[0].Create) != 1 {
		t.Fatalf("at the deadline: %+v", changes)
	}
}
