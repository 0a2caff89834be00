// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"strings"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/traits"
	"satld/orchestrator/internal/view"
)

// TestHoldDuringUpdate moves the volume of a service that is being updated. The update waits, however
// long that takes, and completes afterwards. The moves cost nothing of the restart budget.
func TestHoldDuringUpdate(t *testing.T) {
	simulate(t, 2, func(s *sim) {
		s.create(simSpec(1, func(spec *api.ServiceSpec) {
			withVolume(spec)
			withRestarts(1, 1, 0)(spec)
			spec.Update.FailureAction = api.UpdateConfig_ROLLBACK
		}))
		s.awaitServing("v1", 1)
		for range 3 {
			s.hold(s.serving()[0].NodeID)
			s.await(time.Minute, "the task stops", func() bool { return len(s.serving()) == 0 })
			s.hold("")
			s.awaitServing("v1", 1)
		}
		s.hold(s.serving()[0].NodeID)
		s.image("v2")
		time.Sleep(5 * time.Hour)
		if got := s.status(); got != "UPDATING" || len(s.serving()) > 0 {
			t.Fatalf("during the hold: %s\n%s", got, s.dump())
		}
		s.hold("")
		s.awaitStatus(api.UpdateStatus_COMPLETED)
		s.awaitServing("v2", 1)
		s.checkViolations()
	})
}

// TestUpdatePassesWaitingSlot updates a service while the volume of one slot cannot be used. The other
// slots are updated, one at a time.
func TestUpdatePassesWaitingSlot(t *testing.T) {
	simulate(t, 3, func(s *sim) {
		s.create(simSpec(3, withVolume))
		s.awaitServing("v1", 3)
		s.hold("n2")
		s.await(time.Minute, "one task stops", func() bool { return len(s.serving()) == 2 })
		s.image("v2")
		s.awaitServing("v2", 2)
		time.Sleep(time.Hour)
		if s.status() != "UPDATING" {
			t.Errorf("the update does not wait\n%s", s.dump())
		}
		s.hold("")
		s.awaitStatus(api.UpdateStatus_COMPLETED)
		s.awaitServing("v2", 3)
		s.checkViolations()
	})
}

// TestVolumeIsUsedOnce lets a task hang in its stop. Its successor must not start beside it with the
// same data, unlike that of a task without volumes.
func TestVolumeIsUsedOnce(t *testing.T) {
	for _, volumes := range []bool{true, false} {
		simulate(t, 1, func(s *sim) {
			s.setScript(func(x *api.Task) script {
				sc := good(x)
				if imageOf(x) == "v1" {
					sc.stop = 3 * time.Hour
				}
				return sc
			})
			s.create(simSpec(1, func(spec *api.ServiceSpec) {
				if volumes {
					withVolume(spec)
				}
			}))
			s.awaitServing("v1", 1)
			s.image("v2")
			time.Sleep(2 * time.Hour)
			if got := s.images("v2") == 1; got == volumes {
				t.Errorf("volumes %v: successor runs %v\n%s", volumes, got, s.dump())
			}
			s.awaitStatus(api.UpdateStatus_COMPLETED)
			s.checkViolations()
		})
	}
}

// TestScaleWhileBound scales a service whose task waits for room on the node of its volume: that is no
// update.
func TestScaleWhileBound(t *testing.T) {
	service := &api.Service{ID: "web", Spec: simSpec(1, withVolume), SpecVersion: &api.Version{Index: 1}}
	x := &api.Task{ID: "x", ServiceID: "web", Slot: 1, Spec: *service.Spec.Task.Copy(), SpecVersion: &api.Version{Index: 1}}
	BindToVolume(x, "data", "n1", "vm1")
	service.SpecVersion = &api.Version{Index: 2}
	if IsOutdated(x, service, nil) {
		t.Error("a task is outdated because it has a node")
	}
	if again := SpecOf(x); len(again.Placement.Constraints) != 0 || len(x.Spec.Placement.Constraints) != 1 || service.Spec.Task.Placement != nil {
		t.Errorf("placement without the volume %v, task %v, service %v", again.Placement, x.Spec.Placement, service.Spec.Task.Placement)
	}
	x.Status = api.TaskStatus{State: api.TaskStatePending, Err: "no suitable node (insufficient resources on 1 node)"}
	if got := ErrorOf(x); !strings.HasPrefix(got, "volume data is on node vm1, which cannot take the task: no suitable node (insufficient") {
		t.Errorf("error %q", got)
	}
}

// Tasks with data in a directory are not rebalanced, and get no stand-in when their node is drained.
func TestDirectoryHoldsTasks(t *testing.T) {
	simulate(t, 2, func(s *sim) {
		s.down("n2")
		spec := movable(2)
		spec.Task.GetContainer().Mounts = []api.Mount{{Type: api.MountTypeBind, Source: "/srv/data", Target: "/data"}}
		s.create(spec)
		s.awaitServing("v1", 2)
		for _, x := range s.serving() {
			err := s.store.Update(func(tx store.Tx) error {
				x := store.GetTask(tx, x.ID)
				setLabel(x, traits.LabelDirectory, "/srv/data")
				return store.UpdateTask(tx, x)
			})
			if err != nil {
				t.Fatal(err)
			}
		}
		s.up("n2")
		time.Sleep(10 * nodeSettles)
		if got := s.perNode("n1", "n2"); got != "n1:2 n2:0 " {
			t.Errorf("the tasks have moved: %s", got)
		}
		if view.CanMove(&api.Service{Spec: movable(2)}, s.serving()[0], map[string]*api.Node{"n2": {ID: "n2"}}) {
			t.Error("a drain would move the task")
		}
	})
}
