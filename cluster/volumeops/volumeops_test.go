// SPDX-License-Identifier: BSD-2-Clause

package volumeops

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/reason"
	"satld/internal/model/volumeapi"
)

// operation is a move or a rollback in the simulated cluster.
type operation func(ctx context.Context, o *Operator, report Report) error

func moveToN2(ctx context.Context, o *Operator, report Report) error {
	return o.Move(ctx, "data", "n1", "n2", report)
}

func rollBack(ctx context.Context, o *Operator, report Report) error {
	return o.Rollback(ctx, "data", "n1", volumeapi.RollbackVolume{Snapshot: "first"}, report)
}

// TestMove moves a volume whose task keeps writing. It must be down for little more than it takes
// to stop and start.
func TestMove(t *testing.T) {
	simulate(t, func(t *testing.T, s *sim, o *Operator) {
		var last volumeapi.VolumeProgress
		var steps []string
		err := moveToN2(t.Context(), o, func(p volumeapi.VolumeProgress) {
			last = p
			if len(steps) == 0 || steps[len(steps)-1] != p.Status {
				steps = append(steps, p.Status)
			}
		})
		if err != nil {
			t.Fatal(err)
		}
		want := "getting the image, copying, stopping tasks, copying, starting tasks, "
		if got := strings.Join(steps, ", "); got != want {
			t.Errorf("reported %q instead of %q", got, want)
		}
		if !last.Done || last.Down < stopTime+startTime || last.Down > stopTime+startTime+2*time.Second || last.Bytes < 8000 {
			t.Errorf("the last report is %+v", last)
		}
		if on := s.check(t); on != "n2" {
			t.Errorf("the volume is on %s", on)
		}
	})
}

// A backup tool may be copying the volume of a stopped container.
func TestMoveRefusesHeldTask(t *testing.T) {
	simulate(t, func(t *testing.T, s *sim, o *Operator) {
		s.update(func(tx store.Tx) error {
			tasks, err := store.FindTasks(tx, store.All)
			if err != nil {
				return err
			}
			tasks[0].Status.Err = reason.ContainerStopped.String()
			return store.UpdateTask(tx, tasks[0])
		})
		if err := moveToN2(t.Context(), o, func(volumeapi.VolumeProgress) {}); !errdefs.IsConflict(err) || s.check(t) != "n1" {
			t.Errorf("the move returns %v", err)
		}
	})
}

// TestMoveTogether moves one of two volumes of a task: both move, and the task is stopped once.
func TestMoveTogether(t *testing.T) {
	simulate(t, func(t *testing.T, s *sim, o *Operator) {
		s.mu.Lock()
		logs := &simVolume{data: make([]byte, 5000), task: s.nodes["n1"].volumes["data"].task}
		s.nodes["n1"].volumes["logs"] = logs
		s.mu.Unlock()
		var last volumeapi.VolumeProgress
		err := o.Move(t.Context(), "logs", "n1", "n2", func(p volumeapi.VolumeProgress) { last = p })
		if err != nil || last.Down > stopTime+startTime+2*time.Second || s.tasks != 2 {
			t.Errorf("%v, down for %v, %d tasks", err, last.Down, s.tasks)
		}
		on := s.check(t)
		if moved := s.nodes["n2"].volumes["logs"]; on != "n2" || moved == nil || len(moved.data) != len(logs.data) || s.nodes["n1"].volumes["logs"] != nil {
			t.Errorf("data is on %s, logs %+v", on, moved)
		}
	})
}

// TestLostNode loses the connection to each node while it sends or receives.
func TestLostNode(t *testing.T) {
	for step, lost := range map[string]string{"receive": "host-n2", "sending": "host-n1", "received": "host-n2", "send": "host-n1"} {
		t.Run(step, func(t *testing.T) {
			simulate(t, func(t *testing.T, s *sim, o *Operator) {
				s.step = func(name string) error {
					if name == step {
						panic(http.ErrAbortHandler)
					}
					return nil
				}
				err := moveToN2(t.Context(), o, func(volumeapi.VolumeProgress) {})
				want := "move volume data: node " + lost + " stopped answering; the volume stays on node host-n1, and its tasks continue there"
				if err == nil || err.Error() != want {
					t.Errorf("the error is %v", err)
				}
				if on := s.check(t); on != "n1" {
					t.Errorf("the volume is on %s", on)
				}
			})
		})
	}
}

// TestMoveWithCopiedImage moves a volume to a node that cannot pull the image of its task.
func TestMoveWithCopiedImage(t *testing.T) {
	for image, want := range map[string]string{"db:1": "", "db@sha256:" + strings.Repeat("1", 64): "n2"} {
		simulate(t, func(t *testing.T, s *sim, o *Operator) {
			s.update(func(tx store.Tx) error {
				svc := store.GetService(tx, "db")
				svc.Spec.Task.GetContainer().Image = image
				return store.UpdateService(tx, svc)
			})
			s.step = func(name string) error {
				if name == "image" {
					return errors.New("connection refused")
				}
				return nil
			}
			copied := ""
			o.CopyImage = func(_ context.Context, nodeID, ref string) error {
				if ref == image {
					copied = nodeID
				}
				return nil
			}
			if err := moveToN2(t.Context(), o, func(volumeapi.VolumeProgress) {}); copied != want || (err == nil) != (want != "") {
				t.Errorf("image %s was copied to %q, and the error is %v", image, copied, err)
			}
		})
	}
}

// TestMoveAfterElection moves a volume whose node does not know yet that an earlier move ended with the
// last leader.
func TestMoveAfterElection(t *testing.T) {
	simulate(t, func(t *testing.T, s *sim, o *Operator) {
		began := time.Now()
		s.step = func(name string) error {
			if name == "send" && time.Since(began) < 5*time.Second {
				return errdefs.ErrConflict.WithMessage("volume data is moving already")
			}
			return nil
		}
		if err := moveToN2(t.Context(), o, func(volumeapi.VolumeProgress) {}); err != nil {
			t.Error(err)
		}
		if on := s.check(t); on != "n2" {
			t.Errorf("the volume is on %s", on)
		}
	})
}

// TestRollback rolls back a volume that is in use.
func TestRollback(t *testing.T) {
	simulate(t, func(t *testing.T, s *sim, o *Operator) {
		var last volumeapi.VolumeProgress
		if err := rollBack(t.Context(), o, func(p volumeapi.VolumeProgress) { last = p }); err != nil {
			t.Fatal(err)
		}
		if !last.Done || last.Down < stopTime+startTime || last.Down > stopTime+startTime+time.Second {
			t.Errorf("the last report is %+v", last)
		}
		if written := s.written; written > 10 {
			t.Errorf("%d numbers are left", written)
		}
		s.check(t)
	})
}

// TestInterrupted interrupts each operation at each of its steps, by an error, a client that
// disconnects, and the end of the leader. The volume must then be on one node, complete, and its task
// must run.
func TestInterrupted(t *testing.T) {
	for name, op := range map[string]operation{"move": moveToN2, "rollback": rollBack} {
		steps := interrupt(t, op, "", "")
		if len(steps) < 6 {
			t.Errorf("%s has only the steps %q", name, steps)
		}
		for _, how := range []string{"error", "disconnect", "kill"} {
			for _, at := range steps {
				t.Run(fmt.Sprint(name, "/", how, "/", at), func(t *testing.T) { interrupt(t, op, how, at) })
			}
		}
	}
}

// interrupt interrupts an operation at the first step of a name. It returns the names of the steps,
// which differ before and after the tasks were stopped.
func interrupt(t *testing.T, op operation, how, at string) (steps []string) {
	simulate(t, func(t *testing.T, s *sim, o *Operator) {
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		var mu sync.Mutex
		s.step = func(name string) error {
			mu.Lock()
			defer mu.Unlock()
			if slices.Contains(steps, "after hold") {
				name += ", stopped"
			}
			if slices.Contains(steps, name) {
				return nil
			}
			steps = append(steps, name)
			if name != at {
				return nil
			}
			switch how {
			case "error":
				return errors.New("it broke")
			case "disconnect":
				cancel()
			case "kill":
				s.kill()
			}
			return nil
		}
		err := op(ctx, o, func(volumeapi.VolumeProgress) {})
		on, want := s.check(t), "n1"
		if slices.Contains(steps, "after release n2, stopped") {
			want = "n2"
		}
		if on != want {
			t.Errorf("the volume is on %s instead of %s", on, want)
		}
		if released := strings.Contains(at, "release"); err == nil && at != "" && !released || err != nil && how == "error" && released {
			t.Errorf("the operation returned %v", err)
		}
	})
	return steps
}

// TestRefusals checks that nothing is stopped for an operation that cannot succeed.
func TestRefusals(t *testing.T) {
	node := func(change func(*api.Node)) func(*sim) {
		return func(s *sim) {
			s.update(func(tx store.Tx) error {
				n := store.GetNode(tx, "n2").Copy()
				change(n)
				return store.UpdateNode(tx, n)
			})
		}
	}
	service := func(change func(*api.ServiceSpec)) func(*sim) {
		return func(s *sim) {
			s.update(func(tx store.Tx) error {
				svc := store.GetService(tx, "db").Copy()
				change(&svc.Spec)
				return store.UpdateService(tx, svc)
			})
		}
	}
	busy := func(change func(*api.Task)) func(*sim) { // n2 has 10 GiB, and a task like the one that is to move
		return func(s *sim) {
			s.update(func(tx store.Tx) error {
				n, x := store.GetNode(tx, "n2").Copy(), store.GetTask(tx, "task1").Copy()
				n.Description.Resources = &api.Resources{MemoryBytes: 10 << 30, NanoCPUs: 2e9}
				x.ServiceAnnotations.Name = "db"
				change(x)
				other := x.Copy()
				other.ID, other.NodeID = "other", "n2"
				return errors.Join(store.UpdateNode(tx, n), store.UpdateTask(tx, x), store.CreateTask(tx, other))
			})
		}
	}
	container := func(running bool) func(*sim) {
		return func(s *sim) { s.nodes["n1"].extra = []volumeapi.VolumeUser{{ID: "x", Name: "shell", Running: running}} }
	}
	move := func(from, to string) operation {
		return func(ctx context.Context, o *Operator, r Report) error { return o.Move(ctx, "data", from, to, r) }
	}
	for _, c := range []struct {
		want    string
		prepare func(*sim)
		op      operation
	}{
		{"already on that node", nil, move("n1", "n1")},
		{"no such node", nil, move("n1", "n9")},
		{"data: no such volume", nil, move("n3", "n2")},
		{"data: no such volume", nil, move("n3", "n3")},
		{"node host-n2: pull image \"other:1\" with \"secret\": unauthorized: load the image there with `docker load`", service(func(s *api.ServiceSpec) {
			s.Task.GetContainer().Image = "other:1"
		}), moveToN2},
		{"host-n2 is down", node(func(n *api.Node) { n.Status.State = api.NodeStatus_DOWN }), moveToN2},
		{"--availability active host-n2", node(func(n *api.Node) { n.Spec.Availability = api.NodeAvailabilityDrain }), moveToN2},
		{"another volume of that name", func(s *sim) { s.nodes["n2"].volumes["data"] = new(simVolume) }, moveToN2},
		{"remove them first: shell", container(false), moveToN2},
		{"stop them first: shell", container(true), rollBack},
		{"service db is global", service(func(s *api.ServiceSpec) { s.Mode = &api.ServiceSpec_Global{Global: &api.GlobalService{}} }), moveToN2},
		{"constraints of service db exclude node host-n2", service(func(s *api.ServiceSpec) {
			s.Task.Placement = &api.Placement{Constraints: []string{"node.hostname==host-n1"}}
		}), moveToN2},
		{"task db.1 needs 8GiB of memory, but only 2GiB are free on node host-n2", busy(func(x *api.Task) {
			x.Spec.Resources = &api.ResourceRequirements{Reservations: &api.Resources{MemoryBytes: 8 << 30}}
		}), moveToN2},
		{"needs 1.5 processors, but only 0.5 are free", busy(func(x *api.Task) {
			x.Spec.Resources = &api.ResourceRequirements{Reservations: &api.Resources{NanoCPUs: 15e8}}
		}), moveToN2},
		{"needs port 5432/tcp, which another task has there", busy(func(x *api.Task) {
			x.Endpoint = &api.Endpoint{Ports: []*api.PortConfig{{PublishMode: api.PublishModeHost, PublishedPort: 5432}}}
		}), moveToN2},
		{"no such snapshot", nil, func(ctx context.Context, o *Operator, r Report) error {
			return o.Rollback(ctx, "data", "n1", volumeapi.RollbackVolume{Snapshot: "none"}, r)
		}},
	} {
		t.Run(c.want, func(t *testing.T) {
			simulate(t, func(t *testing.T, s *sim, o *Operator) {
				if c.prepare != nil {
					c.prepare(s)
				}
				s.step = func(name string) error {
					if name == "hold" {
						t.Error("tasks were stopped")
					}
					return nil
				}
				if err := c.op(t.Context(), o, func(volumeapi.VolumeProgress) {}); err == nil || !strings.Contains(err.Error(), c.want) {
					t.Errorf("the error is %v", err)
				}
			})
		})
	}
}

// A container of `docker run` that starts during an operation ends it: the tasks do not wait for it.
func TestLateContainer(t *testing.T) {
	for name, op := range map[string]operation{"move": moveToN2, "rollback": rollBack} {
		for _, at := range []string{"before the tasks stop", "after hold"} {
			t.Run(name+"/"+at, func(t *testing.T) {
				simulate(t, func(t *testing.T, s *sim, o *Operator) {
					s.step = func(step string) error {
						if at != "after hold" && step == "hold" {
							t.Error("tasks were stopped")
						}
						if step == at || at != "after hold" && (step == "send" || step == "prepare") {
							s.mu.Lock()
							defer s.mu.Unlock()
							s.nodes["n1"].extra = []volumeapi.VolumeUser{{ID: "x", Name: "late", Running: true}}
						}
						return nil
					}
					if err := op(t.Context(), o, func(volumeapi.VolumeProgress) {}); err == nil || !strings.Contains(err.Error(), "first: late") {
						t.Errorf("the error is %v", err)
					}
					if on := s.check(t); on != "n1" {
						t.Errorf("the volume is on %s", on)
					}
				})
			})
		}
	}
}

func TestWorthRepeating(t *testing.T) {
	for _, c := range []struct {
		took, previous time.Duration
		want           bool
	}{
		{time.Hour, 0, true},
		{time.Minute, time.Hour, true},
		{50 * time.Second, time.Minute, false}, // the tasks write too fast
		{100 * time.Millisecond, 0, false},
		{100 * time.Millisecond, time.Hour, false},
	} {
		if got := worthRepeating(c.took, c.previous); got != c.want {
			t.Errorf("%v after %v: %v", c.took, c.previous, got)
		}
	}
}
