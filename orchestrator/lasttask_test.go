// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"cmp"
	"slices"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/condition"
	"satld/orchestrator/internal/snapshot"
	"satld/orchestrator/internal/view"
	"satld/swarmspec"
)

// withTwo runs a test on a service that has a task on each of two nodes, once for each order of these tasks.
func withTwo(t *testing.T, change func(*api.ServiceSpec), run func(s *sim, a, b *api.Task)) {
	t.Helper()
	for i := range 2 {
		simulate(t, 2, func(s *sim) {
			s.rarePasses()
			s.create(simSpec(2, change))
			s.awaitServing("v1", 2)
			tasks := s.serving()
			slices.SortFunc(tasks, func(a, b *api.Task) int { return cmp.Or(cmp.Compare(a.Slot, b.Slot), cmp.Compare(a.NodeID, b.NodeID)) })
			s.watch.reset()
			run(s, tasks[i], tasks[1-i])
		})
	}
}

// expectKept lets time pass, and checks that a task still serves then.
func (s *sim) expectKept(x *api.Task, d time.Duration) {
	s.t.Helper()
	if time.Sleep(d); !slices.Contains(ids(s.serving()), x.ID) {
		s.t.Fatalf("task %s was stopped:\n%s", x.ID, s.dump())
	}
}

func TestScalingKeepsTheReachableTask(t *testing.T) {
	for i := range 8 { // the IDs decide which task is surplus otherwise
		withTwo(t, nil, func(s *sim, lost, living *api.Task) {
			s.lost.Store([]string{lost.NodeID, lost.ID}[i%2], true)
			s.change(scale(1))
			s.awaitServing("v1", 1)
			s.expectKept(living, 0)
		})
	}
}

func TestScalingToOneKeepsTheUpdatedTask(t *testing.T) {
	withTwo(t, nil, func(s *sim, _, _ *api.Task) {
		s.image("v2")
		s.awaitServing("v2", 1)
		s.change(scale(1))
		s.expectCompleted("v2", 1)
		s.wantFewest(1)
	})
}

func TestScalingKeepsATaskThatMayHaveStartedUnseen(t *testing.T) {
	unseen, starting := taskAt(1, "n1", api.TaskStatePreparing, time.Minute), taskAt(2, "n2", api.TaskStateStarting, time.Second)
	nodes := upNodes("n1", "n2")
	nodes["n1"].Status.State = api.NodeStatus_DOWN
	if surplus := surplusOf(View{Service: serviceOf(1), Tasks: []*api.Task{unseen, starting}, Nodes: nodes}); !slices.Equal(surplus, []uint64{2}) {
		t.Errorf("surplus slots: %v", surplus)
	}
}

// To a new leader, a verdict is as old as the last one's loss.
func TestScalingAwaitsTheReportOfAnUnhealthyTask(t *testing.T) {
	for i := range 8 { // the IDs decide which task is surplus otherwise
		recovered := i > 0
		withTwo(t, nil, func(s *sim, unreported, broken *api.Task) {
			s.reportCondition(unreported, condition.Condition{Health: condition.Failing})
			s.reportCondition(broken, condition.Condition{Health: condition.Failing})
			for _, x := range []*api.Task{unreported, broken} {
				s.node(x.NodeID, func(n *api.Node) { n.Status.State = api.NodeStatus_UNKNOWN })
			}
			s.change(scale(1))
			time.Sleep(5 * time.Second)
			s.up(unreported.NodeID)
			s.up(broken.NodeID)
			if recovered {
				s.reportCondition(unreported, condition.Condition{})
			}
			time.Sleep(3 * snapshot.ReportTime)
			if left := slices.DeleteFunc(s.tasks(), toldToStop); len(left) != 1 || recovered && left[0].ID != unreported.ID {
				t.Errorf("recovered: %t; %v are left:\n%s", recovered, ids(left), s.dump())
			}
		})
	}
}

func TestScalingRemovesATaskThatAnOperatorHasWithdrawn(t *testing.T) {
	starting, unready := taskAt(1, "n1", api.TaskStateStarting, time.Second), taskAt(2, "n2", api.TaskStateRunning, time.Minute)
	setLabel(unready, swarmspec.ReadyLabel, "false")
	if surplus := surplusOf(View{Service: serviceOf(1), Tasks: []*api.Task{starting, unready}, Nodes: upNodes("n1", "n2")}); !slices.Equal(surplus, []uint64{2}) {
		t.Errorf("surplus slots: %v", surplus)
	}
}

func TestUpdateKeepsTheReachableTask(t *testing.T) {
	withTwo(t, global, func(s *sim, lost, living *api.Task) {
		s.lost.Store(lost.NodeID, true)
		s.image("v2")
		s.expectKept(living, time.Minute)
		s.lost.Delete(lost.NodeID)
		s.await(20*time.Second, "the update is complete", func() bool { return s.status() == "COMPLETED" })
	})
}

func TestUpdateTurnsToASlotThatHasFailedMeanwhile(t *testing.T) {
	withTwo(t, nil, func(s *sim, sick, _ *api.Task) {
		s.setScript(func(*api.Task) script { return script{prepare: 10 * time.Second, start: time.Second} })
		s.image("v2")
		time.Sleep(time.Second)
		s.reportMessage(sick, "withdrawn: unhealthy")
		s.await(time.Minute, "the update is complete", func() bool {
			if !slices.ContainsFunc(s.serving(), serving) {
				s.t.Fatalf("nothing serves:\n%s", s.dump())
			}
			return s.status() == "COMPLETED"
		})
	})
}

func TestFailingUpdateThatContinuesKeepsOneTask(t *testing.T) {
	withTwo(t, func(spec *api.ServiceSpec) { spec.Update.FailureAction = api.UpdateConfig_CONTINUE }, func(s *sim, _, _ *api.Task) {
		s.setScript(byImage(map[string]func(*api.Task) script{"v2": failsAfter(time.Second)}))
		s.image("v2")
		if time.Sleep(2 * time.Minute); s.images("v1") != 1 || s.service().UpdateStatus.Message != "update in progress: the last serving task stays until another one serves" {
			s.t.Fatal(s.dump())
		}
		s.image("v3")
		s.awaitServing("v3", 2)
	})
}

func TestDrainKeepsTheLastTaskUntilItsDeadline(t *testing.T) {
	withTwo(t, global, func(s *sim, sick, last *api.Task) {
		s.reportMessage(sick, "withdrawn: unhealthy")
		s.availability(last.NodeID, api.NodeAvailabilityDrain)
		s.expectKept(last, view.DefaultDrainDeadline-time.Second)
		s.await(2*time.Second, "the deadline stops it", func() bool { return s.images("v1") == 1 })
	})
}

func TestUnmetConstraintOfAnUpdateStopsNothing(t *testing.T) {
	withTwo(t, nil, func(s *sim, a, b *api.Task) {
		s.change(constrained("node.labels.typo==true"))
		s.awaitStatus(api.UpdateStatus_PAUSED)
		s.newLeader()
		s.labelNode(a.NodeID, "other", "label")
		s.expectKept(a, time.Minute)
		s.expectKept(b, 0)
	})
}

func TestTasksLeaveANodeThatLosesItsLabel(t *testing.T) {
	for name, mode := range map[string]func(*api.ServiceSpec){"replicated": scale(2), "global": global} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 2, func(s *sim) {
				s.labelNode("n1", "web", "true")
				s.create(simSpec(2, func(spec *api.ServiceSpec) { mode(spec); constrained("node.labels.web==true")(spec) }))
				time.Sleep(time.Minute)
				s.watch.reset()
				s.labelNode("n2", "web", "true")
				s.labelNode("n1", "web", "false")
				time.Sleep(time.Minute)
				if s.watch.fewest() == 0 || slices.Contains(s.nodesOf(), "n1") || ErrorOf(s.tasks()[0]) != "assigned node no longer meets constraints" {
					s.t.Fatalf("at least %d tasks served:\n%s", s.watch.fewest(), s.dump())
				}
				s.labelNode("n2", "web", "false")
				s.awaitServing("v1", 0)
			})
		})
	}
}
