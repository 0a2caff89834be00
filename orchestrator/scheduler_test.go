// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/taskstate"
	"satld/orchestrator/task"
)

// No time passes in this test: every task is placed without a wait.
func TestSchedulerDoesNotWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := store.NewMemoryStore(nil)
		defer s.Close()
		ctx, cancel := context.WithCancel(t.Context())
		ended := make(chan error)
		go func() { ended <- Schedule(ctx, s, noDeploys) }()
		write := func(f func(store.Tx) error) {
			t.Helper()
			if err := s.Update(f); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
		}
		addNode := func(id string) {
			write(func(tx store.Tx) error {
				return store.CreateNode(tx, &api.Node{ID: id, Status: api.NodeStatus{State: api.NodeStatus_READY}})
			})
		}
		addTask := func(id, node string) {
			write(func(tx store.Tx) error {
				return store.CreateTask(tx, &api.Task{
					ID: id, ServiceID: "web", NodeID: node, DesiredState: api.TaskStateRunning, Status: api.TaskStatus{State: api.TaskStatePending},
				})
			})
		}
		expect := func(id string, state api.TaskState, node string) {
			t.Helper()
			s.View(func(tx store.ReadTx) {
				if got := store.GetTask(tx, id); got.Status.State != state || got.NodeID != node {
					t.Errorf("task %s is %v on %q, want %v on %q", id, got.Status.State, got.NodeID, state, node)
				}
			})
		}
		write(func(tx store.Tx) error { return store.CreateService(tx, &api.Service{ID: "web"}) })
		addTask("early", "")
		expect("early", api.TaskStatePending, "")
		addNode("a")
		expect("early", api.TaskStateAssigned, "a")
		addTask("global", "a")
		expect("global", api.TaskStateAssigned, "a")
		addNode("b")
		addTask("spread", "")
		expect("spread", api.TaskStateAssigned, "b")
		write(func(tx store.Tx) error { return store.DeleteNode(tx, "b") })
		addTask("late", "")
		expect("late", api.TaskStateAssigned, "a")
		cancel()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
}

func TestWaitingTaskOutlivesItsSpecVersion(t *testing.T) {
	for name, change := range map[string]func(*api.ServiceSpec){"scaled": scale(2), "labelled": labels("a", "b"), "unchanged": scale(1)} {
		t.Run(name, func(t *testing.T) {
			simulate(t, 1, func(s *sim) {
				s.availability("n1", api.NodeAvailabilityDrain)
				s.create(simSpec(1, constrained("node.labels.gpu==true")))
				s.await(time.Second, "the task waits", func() bool { return len(s.tasks()) == 1 && s.tasks()[0].Status.Err != "" })
				s.change(change)
				time.Sleep(time.Minute)
				s.availability("n1", api.NodeAvailabilityActive)
				s.await(time.Second, "the reason is current", func() bool { return task.PendingFor(s.tasks()[0], taskstate.ConstraintsUnmet) })
				s.newLeader()
				time.Sleep(time.Minute)
				s.labelNode("n1", "gpu", "true")
				s.awaitServing("v1", len(s.tasks()))
			})
		})
	}
}

func TestReplacedWaitingTaskEnds(t *testing.T) {
	simulate(t, 1, func(s *sim) {
		s.availability("n1", api.NodeAvailabilityDrain)
		s.create(simSpec(1, constrained("node.labels.gpu==true")))
		s.await(time.Second, "the task waits", func() bool { return len(s.tasks()) == 1 && s.tasks()[0].Status.Err != "" })
		s.change(constrained())
		s.availability("n1", api.NodeAvailabilityActive)
		s.awaitServing("v1", 1)
		s.await(time.Minute, "the first task has ended", func() bool { return slices.ContainsFunc(s.tasks(), ended) })
	})
}

func noDeploys(store.ReadTx, string) (string, []*api.ServiceSpec) { return "", nil }
