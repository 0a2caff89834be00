// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"slices"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/condition"
	"satld/internal/model/depends"
	"satld/internal/model/taskstate"
	"satld/swarmspec"
)

// announceShutdown describes a node as its daemon does during a shutdown, or else as the next one does.
func (s *sim) announceShutdown(id string, on bool) {
	s.node(id, func(n *api.Node) {
		if n.Description == nil {
			n.Description = new(api.NodeDescription)
		}
		if n.Description.Engine = new(api.EngineDescription); on {
			n.Description.Engine.Labels = map[string]string{swarmspec.ShutdownLabel: "true"}
		}
	})
}

func (s *sim) awaitStaying(n int) {
	s.t.Helper()
	s.await(5*time.Second, "the tasks are told to stay", func() bool {
		return len(slices.DeleteFunc(s.serving(), func(x *api.Task) bool { return label(x, taskstate.LabelStays) == "" })) == n
	})
}

// All tasks move at once, whatever the parallelism and the monitoring window are.
func TestShutdownMovesTasks(t *testing.T) {
	simulateDrain(t, 4, nil, func(s *sim) {
		s.announceShutdown("n1", true)
		s.await(5*time.Second, "all old tasks are told to stop", func() bool {
			return !slices.ContainsFunc(s.tasks(), func(x *api.Task) bool { return x.NodeID == "n1" && !toldToStop(x) })
		})
		s.awaitOn("n2", 4)
		s.wantFewest(4)
	})
}

// The node stops the tasks that cannot overlap with a successor, or have nowhere to go. The leader does not.
func TestShutdownLeavesTasksToTheNode(t *testing.T) {
	for name, c := range map[string]struct {
		replicas int
		change   func(*api.ServiceSpec)
		other    api.NodeSpec_Availability
	}{
		"single, stop-first": {1, nil, api.NodeAvailabilityActive},
		"volume":             {1, withVolume, api.NodeAvailabilityActive},
		"no other node":      {2, nil, api.NodeAvailabilityPause},
	} {
		t.Run(name, func(t *testing.T) {
			simulateDrain(t, c.replicas, c.change, func(s *sim) {
				s.availability("n2", c.other)
				s.labelNode("n1", LabelDrainDeadline, "0s")
				s.announceShutdown("n1", true)
				s.awaitStaying(c.replicas)
				time.Sleep(time.Hour)
				s.awaitOn("n1", c.replicas)
				s.announceShutdown("n1", false)
				s.awaitStaying(0)
				s.wantFewest(c.replicas)
			})
		})
	}
}

// Clients stop one by one while their database still serves. Their successors wait for it all the same.
func TestShutdownKeepsStartOrder(t *testing.T) {
	simulate(t, 1, func(s *sim) {
		db := simSpec(1, func(spec *api.ServiceSpec) { spec.Annotations.Name = "db" })
		s.update(func(tx store.Tx) error {
			return store.CreateService(tx, &api.Service{ID: "db", Spec: db, SpecVersion: &api.Version{}})
		})
		s.create(simSpec(2, func(spec *api.ServiceSpec) { spec.Annotations.Labels = map[string]string{depends.LabelAfter: "db"} }))
		s.awaitServing("v1", 2)
		s.announceShutdown("n1", true)
		s.awaitStaying(2)
		for i, x := range s.serving() {
			s.failWith(x, condition.TextMachineRestarted)
			s.await(5*time.Second, "its successor waits for the database, and has used no budget", func() bool {
				return len(slices.DeleteFunc(s.tasks(), func(x *api.Task) bool { return label(x, taskstate.LabelAwaits) == "" || tallyOf(x).Count > 0 })) == i+1
			})
		}
	})
}

// A rollback gives its old tasks no stand-ins, except on a node that cannot wait for their turn.
func TestShutdownDuringRollback(t *testing.T) {
	for name, c := range map[string]struct {
		replicas int
		order    api.UpdateConfig_UpdateOrder
	}{
		"single, start-first":  {1, api.UpdateConfig_START_FIRST},
		"several, start-first": {3, api.UpdateConfig_START_FIRST},
		"several, stop-first":  {3, api.UpdateConfig_STOP_FIRST},
	} {
		ordered := func(spec *api.ServiceSpec) {
			spec.Update.Order = c.order
			spec.Rollback = spec.Update.Copy()
		}
		t.Run(name, func(t *testing.T) {
			simulateDrain(t, c.replicas, ordered, func(s *sim) {
				s.availability("n2", api.NodeAvailabilityPause)
				s.image("v2")
				s.awaitStatus(api.UpdateStatus_COMPLETED)
				s.availability("n2", api.NodeAvailabilityActive)
				s.announceShutdown("n1", true)
				s.rollback()
				s.await(time.Minute, "all tasks on n1 are told to stop", func() bool {
					if slices.ContainsFunc(s.tasks(), func(x *api.Task) bool { return label(x, taskstate.LabelStays) != "" }) {
						t.Fatalf("the node does not wait for a successor\n%s", s.dump())
					}
					return !slices.ContainsFunc(s.tasks(), func(x *api.Task) bool { return x.NodeID == "n1" && !toldToStop(x) })
				})
				s.awaitServing("v1", c.replicas)
				s.awaitOn("n2", c.replicas)
			})
		})
	}
}
