// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"time"

	gogotypes "github.com/gogo/protobuf/types"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/taskstate"
	"satld/internal/model/traits"
	"satld/orchestrator/internal/view"
)

// simSpec returns the spec of a service, modified by change.
func simSpec(replicas uint64, change func(*api.ServiceSpec)) api.ServiceSpec {
	spec := api.ServiceSpec{
		Annotations: api.Annotations{Name: "web"},
		Task: api.TaskSpec{
			Runtime: &api.TaskSpec_Container{Container: &api.ContainerSpec{Image: "v1"}},
			Restart: &api.RestartPolicy{Condition: api.RestartOnAny, Delay: gogotypes.DurationProto(time.Second)},
		},
		Mode: &api.ServiceSpec_Replicated{Replicated: &api.ReplicatedService{Replicas: replicas}},
		Update: &api.UpdateConfig{
			Parallelism: 1, Monitor: gogotypes.DurationProto(5 * time.Second), FailureAction: api.UpdateConfig_PAUSE,
		},
		Rollback: &api.UpdateConfig{Parallelism: 1, Monitor: gogotypes.DurationProto(2 * time.Second)},
	}
	if change != nil {
		change(&spec)
	}
	return spec
}

func (s *sim) create(spec api.ServiceSpec) {
	s.update(func(tx store.Tx) error {
		return store.CreateService(tx, &api.Service{ID: "web", Spec: *spec.Copy(), SpecVersion: &api.Version{}})
	})
}

// change updates the service as the control API does.
func (s *sim) change(change func(*api.ServiceSpec)) {
	s.update(func(tx store.Tx) error {
		svc := store.GetService(tx, "web")
		svc.PreviousSpec, svc.PreviousSpecVersion = svc.Spec.Copy(), svc.SpecVersion
		change(&svc.Spec)
		svc.SpecVersion = svc.Meta.Version.Copy()
		svc.UpdateStatus = nil
		return StoreUpdate(tx, svc, api.UpdateServiceRequest_NONE, time.Now())
	})
}

// image updates the service's image.
func (s *sim) image(name string) {
	s.change(func(spec *api.ServiceSpec) { spec.Task.GetContainer().Image = name })
}

// rollback asks for the previous spec as the control API does.
func (s *sim) rollback() (possible bool) {
	s.update(func(tx store.Tx) error {
		svc := store.GetService(tx, "web")
		if possible = svc.PreviousSpec != nil; !possible {
			return nil
		}
		spec, version := svc.Spec.Copy(), svc.SpecVersion
		svc.Spec, svc.SpecVersion = *svc.PreviousSpec.Copy(), svc.PreviousSpecVersion
		svc.PreviousSpec, svc.PreviousSpecVersion = spec, version
		svc.UpdateStatus = &api.UpdateStatus{
			State: api.UpdateStatus_ROLLBACK_STARTED, Message: "manually requested rollback", StartedAt: timestamp(time.Now()),
		}
		return StoreUpdate(tx, svc, api.UpdateServiceRequest_PREVIOUS, time.Now())
	})
	return possible
}

// node changes a node as the dispatcher and operators do.
func (s *sim) node(id string, change func(n *api.Node)) {
	s.update(func(tx store.Tx) error {
		n := store.GetNode(tx, id)
		change(n)
		return store.UpdateNode(tx, n)
	})
}

// down marks nodes as down in one write, so that no task moves from one of them to another.
func (s *sim) down(ids ...string) {
	s.update(func(tx store.Tx) error {
		for _, id := range ids {
			n := store.GetNode(tx, id)
			n.Status.State = api.NodeStatus_DOWN
			if err := store.UpdateNode(tx, n); err != nil {
				return err
			}
		}
		return nil
	})
}

func (s *sim) up(id string) {
	s.update(func(tx store.Tx) error { // as the dispatcher does
		n := store.GetNode(tx, id)
		if view.IsDown(n) {
			for _, t := range Recall(tx, id, time.Now()) {
				if err := store.UpdateTask(tx, t); err != nil {
					return err
				}
			}
		}
		n.Status.State = api.NodeStatus_READY
		return store.UpdateNode(tx, n)
	})
}
func (s *sim) availability(id string, a api.NodeSpec_Availability) {
	s.node(id, func(n *api.Node) { n.Spec.Availability = a })
}

// hold stops the tasks with volumes on a node, and keeps their successors from starting, as the
// allocator does during a move. "" ends all holds.
func (s *sim) hold(node string) {
	s.mu.Lock()
	if node == "" || s.held == nil {
		s.held = map[uint64]bool{}
	}
	s.mu.Unlock()
	for _, x := range s.tasks() {
		if node == "" || x.NodeID != node || !hasVolume(x) || ended(x) {
			continue
		}
		s.mu.Lock()
		s.held[x.Slot] = true
		s.mu.Unlock()
		s.update(func(tx store.Tx) error {
			t := store.GetTask(tx, x.ID)
			if t == nil || ended(t) || t.DesiredState > api.TaskStateRunning {
				return nil
			}
			setLabel(t, taskstate.LabelVolumeLost, "volume data is moving")
			return store.UpdateTask(tx, t)
		})
	}
}

func (s *sim) waits(t *api.Task) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.held[t.Slot] && hasVolume(t)
}

func hasVolume(t *api.Task) bool {
	return len(traits.Describe(traits.FromTemplate(&t.Spec), traits.Seen{}).Volumes()) > 0
}

// withVolume gives the service a volume.
func withVolume(spec *api.ServiceSpec) {
	spec.Task.GetContainer().Mounts = []api.Mount{{Type: api.MountTypeVolume, Source: "data", Target: "/data"}}
}

// fail makes a task fail now.
func (s *sim) fail(x *api.Task) { s.t.Helper(); s.failWith(x, "task: non-zero exit (137)") }

func (s *sim) failWith(x *api.Task, text string) {
	s.t.Helper()
	s.update(func(tx store.Tx) error {
		t := store.GetTask(tx, x.ID)
		t.Status = api.TaskStatus{
			State: api.TaskStateFailed, Err: text, Message: "started",
			Timestamp: timestamp(time.Now()), AppliedAt: timestamp(time.Now()),
		}
		return store.UpdateTask(tx, t)
	})
}

// reportMessage sets the message of a running task, as the executor does for one that is
// withdrawn.
func (s *sim) reportMessage(x *api.Task, text string) {
	s.t.Helper()
	s.update(func(tx store.Tx) error {
		t := store.GetTask(tx, x.ID)
		t.Status.Err = text
		t.Status.Timestamp, t.Status.AppliedAt = timestamp(time.Now()), timestamp(time.Now())
		return store.UpdateTask(tx, t)
	})
}

func constrained(constraints ...string) func(*api.ServiceSpec) {
	return func(spec *api.ServiceSpec) { spec.Task.Placement = &api.Placement{Constraints: constraints} }
}

func (s *sim) labelNode(id, key, value string) {
	s.node(id, func(n *api.Node) { n.Spec.Annotations.Labels = map[string]string{key: value} })
}
