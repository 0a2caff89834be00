// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/taskstate"
	"satld/orchestrator/internal/view"
)

// perNode returns how many serving tasks each node has: "n1:3 n2:3".
func (s *sim) perNode(nodes ...string) (text string) {
	for _, id := range nodes {
		n := 0
		for _, t := range s.serving() {
			if t.NodeID == id {
				n++
			}
		}
		text += fmt.Sprintf("%s:%d ", id, n)
	}
	return text
}

func movable(replicas uint64) api.ServiceSpec {
	return simSpec(replicas, func(spec *api.ServiceSpec) { spec.Annotations.Labels = map[string]string{LabelRebalance: "true"} })
}

// TestRebalance returns a node to the cluster: tasks move there one at a time, and all replicas
// serve at every moment.
func TestRebalance(t *testing.T) {
	simulate(t, 3, func(s *sim) {
		s.down("n3")
		s.create(movable(6))
		s.awaitServing("v1", 6)
		if got := s.perNode("n1", "n2", "n3"); got != "n1:3 n2:3 n3:0 " {
			t.Fatalf("before: %s", got)
		}
		s.up("n3")
		begin := time.Now()
		s.await(10*time.Minute, "the tasks are spread", func() bool {
			switch n := len(s.serving()); {
			case n < 6:
				t.Fatalf("%d tasks serve\n%s", n, s.dump())
			case n > 7:
				t.Fatalf("several tasks move at a time\n%s", s.dump())
			}
			return s.perNode("n1", "n2", "n3") == "n1:2 n2:2 n3:2 " && len(s.serving()) == 6
		})
		if took := time.Since(begin); took < nodeSettles {
			t.Errorf("tasks moved to a node that had been back for %v", took)
		}
		moved := len(s.tasks())
		time.Sleep(2 * time.Hour)
		if len(s.tasks()) != moved {
			t.Errorf("tasks move although the cluster is even\n%s", s.dump())
		}
		s.checkViolations()
	})
}

func TestRebalanceAvoidsUnreadyNode(t *testing.T) {
	simulate(t, 2, func(s *sim) {
		s.labelNode("n2", "satl.ready", "false")
		s.create(movable(2))
		s.awaitServing("v1", 2)
		time.Sleep(10 * nodeSettles)
		if got := s.perNode("n1", "n2"); got != "n1:2 n2:0 " || len(s.tasks()) != 2 {
			t.Errorf("tasks went to the unready node\n%s", s.dump())
		}
	})
}

// TestRebalanceFails moves a task to a node where it cannot start.
func TestRebalanceFails(t *testing.T) {
	simulate(t, 2, func(s *sim) {
		s.down("n2")
		s.create(movable(4))
		s.awaitServing("v1", 4)
		s.setScript(func(x *api.Task) script {
			if x.NodeID == "n2" {
				return script{lives: time.Millisecond, err: "task: non-zero exit (1)", code: 1}
			}
			return good(x)
		})
		s.up("n2")
		s.await(5*time.Minute, "a move has failed", func() bool {
			for _, x := range s.serving() {
				if label(x, taskstate.LabelMoveFailed) != "" {
					return true
				}
			}
			return false
		})
		tried := len(s.tasks())
		time.Sleep(moveRetry / 2)
		if got := s.perNode("n1", "n2"); got != "n1:4 n2:0 " || len(s.tasks()) != tried {
			t.Errorf("after a failed move: %s, %d tasks, before %d\n%s", got, len(s.tasks()), tried, s.dump())
		}
		s.setScript(good)
		s.await(2*moveRetry, "the tasks are spread", func() bool { return s.perNode("n1", "n2") == "n1:2 n2:2 " && len(s.serving()) == 4 })
		s.checkViolations()
	})
}

// TestUpdateDuringMove updates a service while one of its tasks moves.
func TestUpdateDuringMove(t *testing.T) {
	simulate(t, 2, func(s *sim) {
		s.down("n2")
		s.create(movable(2))
		s.awaitServing("v1", 2)
		s.up("n2")
		s.await(5*time.Minute, "a task moves", func() bool { return len(s.serving()) == 3 })
		s.image("v2")
		s.awaitStatus(api.UpdateStatus_COMPLETED)
		s.await(time.Minute, "one task is left in each slot", func() bool { return len(s.serving()) == 2 && s.images("v2") == 2 })
		s.checkViolations()
	})
}

func TestImproves(t *testing.T) {
	for _, c := range []struct {
		own, all int
		want     bool
	}{{2, -5, true}, {1, 2, true}, {1, 1, false}, {1, -1, false}, {0, 9, false}} {
		if got := improves(c.own, c.all); got != c.want {
			t.Errorf("%+v: %v", c, got)
		}
	}
}

func TestFailingTasksAreNoLoad(t *testing.T) {
	tasks := []*api.Task{taskAt(1, "n1", api.TaskStatePreparing, 0), taskAt(2, "n2", api.TaskStateRunning, 0)}
	for _, task := range tasks {
		setLabel(task, taskstate.LabelFailing, formatTime(epoch))
	}
	if load := view.BalanceOf(slices.Values(tasks)).Load; load["n1"] != 0 || load["n2"] != 1 {
		t.Errorf("load %v, want only the task that has recovered", load)
	}
}

// A node returns beside a crowded one. Only a single replica that updates stop-first stays, so it never runs twice.
func TestRebalanceKeepsOneCopyOfASingleton(t *testing.T) {
	for name, c := range map[string]struct {
		replicas uint64
		update   *api.UpdateConfig
		moves    bool
	}{
		"one, stop-first":  {1, &api.UpdateConfig{Order: api.UpdateConfig_STOP_FIRST}, false},
		"one, start-first": {1, &api.UpdateConfig{Order: api.UpdateConfig_START_FIRST}, true},
		"one, no settings": {1, nil, true},
		"two, stop-first":  {2, &api.UpdateConfig{Order: api.UpdateConfig_STOP_FIRST}, true},
	} {
		simulate(t, 2, func(s *sim) {
			s.down("n2")
			spec, other := movable(c.replicas), simSpec(3, nil)
			spec.Update, other.Annotations.Name = c.update, "other"
			s.create(spec)
			s.update(func(tx store.Tx) error {
				return store.CreateService(tx, &api.Service{ID: "other", Spec: other, SpecVersion: &api.Version{}})
			})
			s.awaitServing("v1", int(c.replicas))
			s.watch.reset()
			s.up("n2")
			time.Sleep(3 * nodeSettles)
			if moved := slices.Contains(s.nodesOf(), "n2"); moved != c.moves || !c.moves && s.watch.most() > 1 {
				t.Errorf("%s: moved: %t, with up to %d processes\n%s", name, moved, s.watch.most(), s.dump())
			}
		})
	}
}

// The tasks of another service follow the one that has moved, as those of a job may.
func TestRebalanceRestsBetweenMoves(t *testing.T) {
	simulate(t, 2, func(s *sim) {
		spec := movable(1)
		spec.Update.Order = api.UpdateConfig_START_FIRST
		s.create(spec)
		s.awaitServing("v1", 1)
		crowd := func() (from string) {
			from = s.serving()[0].NodeID
			spec := simSpec(3, func(spec *api.ServiceSpec) {
				spec.Annotations.Name = "other"
				spec.Task.Placement = &api.Placement{Constraints: []string{"node.id==" + from}}
			})
			s.update(func(tx store.Tx) error {
				if old := store.GetService(tx, "other"); old != nil {
					old.Spec, old.SpecVersion = spec, &api.Version{Index: old.SpecVersion.Index + 1}
					return store.UpdateService(tx, old)
				}
				return store.CreateService(tx, &api.Service{ID: "other", Spec: spec, SpecVersion: &api.Version{}})
			})
			return from
		}
		awaitMove := func(from string) time.Duration {
			return s.await(2*moveRetry, "the task leaves the crowded node", func() bool {
				return len(s.serving()) == 1 && s.serving()[0].NodeID != from
			})
		}
		if took := awaitMove(crowd()); took > 2*nodeSettles {
			t.Errorf("the first move came after %v", took)
		}
		if took := awaitMove(crowd()); took < moveRetry-time.Minute {
			t.Errorf("the task moved again after %v", took)
		}
	})
}
