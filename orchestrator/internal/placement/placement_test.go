// SPDX-License-Identifier: BSD-2-Clause

package placement

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/scheduler"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"github.com/moby/swarmkit/v2/protobuf/ptypes"

	"satld/internal/host/platform"
	"satld/internal/model/diskspace"
	"satld/internal/store/storepeek"
	"satld/swarmspec"
)

// cluster has the nodes a to d, each with 4 bytes of memory, in the zones/racks 1/1, 1/1, 1/2 and 2/1.
type cluster struct {
	*testing.T
	store   *store.MemoryStore
	created int
}

func runOwn(ctx context.Context, s *store.MemoryStore) {
	Run(ctx, s, func(store.ReadTx, string) (string, []*api.ServiceSpec) { return "", nil })
}

func runSwarmKit(ctx context.Context, s *store.MemoryStore) {
	theirs := scheduler.New(s)
	context.AfterFunc(ctx, theirs.Stop)
	if err := theirs.Run(ctx); err != nil {
		panic(err)
	}
}

func simulate(t *testing.T, run func(context.Context, *store.MemoryStore), test func(*cluster)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		c := &cluster{T: t, store: store.NewMemoryStore(nil)}
		t.Cleanup(func() { synctest.Wait(); c.store.Close() })
		go run(t.Context(), c.store)
		c.write(func(tx store.Tx) error { return store.CreateService(tx, &api.Service{ID: "web"}) })
		for _, n := range []string{"a11", "b11", "c12", "d21"} {
			c.write(func(tx store.Tx) error {
				return store.CreateNode(tx, &api.Node{
					ID: n[:1], Status: api.NodeStatus{State: api.NodeStatus_READY},
					Spec: api.NodeSpec{Annotations: api.Annotations{Labels: map[string]string{"zone": n[1:2]}}},
					Description: &api.NodeDescription{
						Resources: &api.Resources{MemoryBytes: 4}, Engine: &api.EngineDescription{Labels: map[string]string{"rack": n[2:]}},
					},
				})
			})
		}
		test(c)
	})
}

func (c *cluster) write(f func(store.Tx) error) {
	c.Helper()
	if err := c.store.Update(f); err != nil {
		c.Fatal(err)
	}
	time.Sleep(100 * time.Millisecond) // virtual, for SwarmKit's scheduler
}

type option func(*api.Task)

// add creates tasks, and returns the last one's ID. IDs descend, so that their order is not that of age.
func (c *cluster) add(count int, options ...option) (id string) {
	c.write(func(tx store.Tx) (err error) {
		for i := 0; i < count && err == nil; i++ {
			c.created++
			id = fmt.Sprint(999 - c.created)
			t := &api.Task{
				ID: id, ServiceID: "web", SpecVersion: &api.Version{}, Spec: api.TaskSpec{Placement: &api.Placement{}},
				DesiredState: api.TaskStateRunning, Status: api.TaskStatus{State: api.TaskStatePending},
			}
			t.Meta.CreatedAt = ptypes.MustTimestampProto(time.Now())
			for _, o := range options {
				o(t)
			}
			err = store.CreateTask(tx, t)
		}
		return err
	})
	return id
}

func (c *cluster) change(id string, o option) {
	c.write(func(tx store.Tx) error { t := store.GetTask(tx, id); o(t); return store.UpdateTask(tx, t) })
}

func (c *cluster) changeNode(id string, f func(*api.Node)) {
	c.write(func(tx store.Tx) error { n := store.GetNode(tx, id); f(n); return store.UpdateNode(tx, n) })
}

// expect checks the nodes of the assigned tasks, and why the others wait.
func (c *cluster) expect(nodes string, waiting ...string) {
	c.Helper()
	var on, why []string
	c.store.View(func(tx store.ReadTx) {
		for t := range storepeek.EachTaskOf(tx, "web") {
			if t.Status.State == api.TaskStateAssigned {
				on = append(on, t.NodeID)
			} else if t.Status.State == api.TaskStatePending {
				why = append(why, t.Status.Err)
			}
		}
	})
	if slices.Sort(on); strings.Join(on, "") != nodes || !slices.Equal(why, waiting) {
		c.Errorf("tasks on %v and waiting for %q, want %s and %q", on, why, nodes, waiting)
	}
}

func on(node string) option { return func(t *api.Task) { t.NodeID = node } }

func where(constraints ...string) option {
	return func(t *api.Task) { t.Spec.Placement.Constraints = constraints }
}

func reserves(bytes int64) option {
	return func(t *api.Task) {
		t.Spec.Resources = &api.ResourceRequirements{Reservations: &api.Resources{MemoryBytes: bytes}}
	}
}

func spread(by string) option {
	return func(t *api.Task) {
		p := &api.PlacementPreference{Preference: &api.PlacementPreference_Spread{Spread: &api.SpreadOver{SpreadDescriptor: by}}}
		t.Spec.Placement.Preferences = append(t.Spec.Placement.Preferences, p)
	}
}

func port(t *api.Task) {
	t.Endpoint = &api.Endpoint{Ports: []*api.PortConfig{{PublishMode: api.PublishModeHost, PublishedPort: 80}}}
}

func other(t *api.Task)    { t.ServiceID = "other" }
func stopping(t *api.Task) { t.DesiredState = api.TaskStateShutdown }
func failed(t *api.Task)   { t.Status.State = api.TaskStateFailed }
func alone(t *api.Task)    { t.Spec.Placement.MaxReplicas = 1 }

func TestSameAsSwarmKit(t *testing.T) {
	for name, test := range map[string]func(*cluster){
		"replicas count before other tasks": func(c *cluster) {
			c.add(3, other, on("a"))
			c.add(7)
			c.expect("abbccdd")
		},
		"nested preferences": func(c *cluster) {
			c.add(8, spread("Node.Labels.zone"), spread("unknown"), spread("engine.labels.rack"))
			c.expect("abccdddd")
		},
		"a full zone": func(c *cluster) {
			c.add(8, spread("node.labels.zone"), reserves(2))
			c.expect("aabbccdd")
		},
		"several reasons": func(c *cluster) {
			c.changeNode("a", func(n *api.Node) { n.Spec.Availability = api.NodeAvailabilityPause })
			c.add(3, reserves(3))
			c.add(1, reserves(3)) // within one pass, SwarmKit's counts depend on the order of a map
			c.expect("bcd", "no suitable node (insufficient resources on 3 nodes; 1 node not available for new tasks)")
			c.changeNode("a", func(n *api.Node) { n.Spec.Availability = api.NodeAvailabilityActive })
			c.expect("abcd")
		},
		"a stopping task keeps its port": func(c *cluster) {
			first := c.add(1, port, on("a"))
			c.change(first, stopping)
			c.add(1, port, on("a"))
			c.expect("a", "host-mode port already in use on 1 node")
			c.change(first, failed)
			c.expect("a")
		},
		"a stopping task is no replica": func(c *cluster) {
			c.change(c.add(1, alone, on("a")), stopping)
			c.add(5, alone)
			c.expect("aabcd", "no suitable node (max replicas per node limit exceed)")
		},
		"tasks without a version have their own constraints": func(c *cluster) {
			c.add(4, func(t *api.Task) { t.SpecVersion = nil; where("node.id==" + []string{"c", "d"}[c.created%2])(t) })
			c.expect("ccdd")
		},
		"many failures count for a time": func(c *cluster) {
			for range manyFailures {
				c.change(c.add(1, where("node.id==a")), failed)
			}
			c.add(3)
			c.add(1, where("node.id!=c", "node.id!=d"))
			c.expect("bbcd")
			time.Sleep(failureMemory + Period)
			c.add(1)
			c.expect("abbcd")
		},
	} {
		t.Run(name, func(t *testing.T) { simulate(t, runOwn, test) })
		t.Run(name+" in SwarmKit", func(t *testing.T) { simulate(t, runSwarmKit, test) })
	}
}

func TestBeyondSwarmKit(t *testing.T) {
	for name, test := range map[string]func(*cluster){
		"nodes without traffic come last": func(c *cluster) {
			c.changeNode("a", func(n *api.Node) { n.Spec.Annotations.Labels[swarmspec.ReadyLabel] = "false" })
			c.changeNode("d", func(n *api.Node) { n.Description.Engine.Labels[platform.FilterLabel] = "pf is disabled" })
			c.changeNode("b", func(n *api.Node) {
				n.Description.Engine.Labels[platform.FilterLabel] = "pf drops connections to 80/tcp"
			})
			c.add(4, reserves(2), spread("node.labels.zone"))
			c.expect("bbcc")
			c.add(2, reserves(2))
			c.expect("abbccd")
		},
		"a full node comes after the others that get traffic": func(c *cluster) {
			c.changeNode("a", func(n *api.Node) { n.Spec.Annotations.Labels[swarmspec.ReadyLabel] = "false" })
			c.changeNode("b", func(n *api.Node) { n.Description.Engine.Labels[diskspace.Label] = "=full" })
			c.changeNode("c", func(n *api.Node) { n.Description.Engine.Labels[diskspace.Label] = "data=full,=low" })
			c.add(4, reserves(2))
			c.expect("ccdd")
			c.add(2, reserves(2))
			c.expect("bbccdd")
		},
		"one failure breaks a tie": func(c *cluster) {
			c.change(c.add(1, where("node.id==a")), failed)
			c.add(3)
			c.expect("bcd")
		},
		"the oldest task gets the room of a resized one": func(c *cluster) {
			large := c.add(1, other, on("a"), reserves(4))
			c.add(1, where("node.id==a"), reserves(3))
			c.add(1, other, where("node.id==a"), reserves(3))
			c.change(large, reserves(1))
			c.expect("a")
		},
		"a stopped task ends without a node": func(c *cluster) {
			c.change(c.add(1, reserves(5)), stopping)
			c.expect("")
		},
	} {
		t.Run(name, func(t *testing.T) { simulate(t, runOwn, test) })
	}
}
