// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"slices"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/replica"
	"satld/orchestrator/internal/rollout"
	"satld/orchestrator/internal/snapshot"
)

func TestRollbackKeepsTheReplicaInUse(t *testing.T) {
	former, renewed := replica.NewID(), replica.NewID()
	type task struct {
		id    replica.ID
		state api.TaskState
	}
	const runs, served, rejected = api.TaskStateRunning, api.TaskStateCompleted, api.TaskStateRejected
	for name, c := range map[string]struct {
		tasks []task // oldest first
		want  replica.ID
	}{
		"stopped service":         {want: renewed},
		"renewed replica serves":  {[]task{{former, served}, {renewed, runs}}, renewed},
		"it has served, and ends": {[]task{{former, served}, {renewed, served}, {renewed, rejected}}, renewed},
		"it has never served":     {[]task{{former, served}, {renewed, rejected}}, former},
		"the former still runs":   {[]task{{former, runs}, {renewed, runs}}, former},
	} {
		s := View{Service: &api.Service{}}
		s.Service.Spec.Annotations.Labels, s.Service.Spec.Task.ForceUpdate = renewed.Put(nil), 1
		for i, x := range c.tasks {
			created := &api.Task{DesiredState: api.TaskStateShutdown, Status: api.TaskStatus{State: x.state}}
			created.Annotations.Labels, created.Meta.CreatedAt = x.id.Put(nil), timestamp(time.Unix(int64(i+1), 0))
			if x.state == runs {
				created.DesiredState = runs
			}
			s.Tasks = append(s.Tasks, created)
		}
		var target api.ServiceSpec
		target.Annotations.Labels = former.Put(nil)
		rollout.CarryReplicaID(snapshot.New(s, epoch), &target, true)
		if got := replica.In(target.Annotations.Labels); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

// inSlot returns a task of a replica. Its unnamed volume has the name of its ID.
func inSlot(slot uint64, id replica.ID, state api.TaskState, hasVolume bool) *api.Task {
	t := taskAt(slot, "n1", state, time.Hour)
	if hasVolume {
		t.Annotations.Labels = map[string]string{replica.LabelVolumes: replica.Volumes{"/data": string(id)}.String()}
	}
	t.Annotations.Labels = id.Put(t.Annotations.Labels)
	return t
}

func TestReplicaOfEachSlot(t *testing.T) {
	const id, runs, starts = replica.ID("c47a09e1b2d3"), api.TaskStateRunning, api.TaskStatePreparing
	for name, c := range map[string]struct {
		replicas uint64
		tasks    []*api.Task
		want     map[uint64]replica.ID
	}{
		"new service":     {2, nil, map[uint64]replica.ID{1: id, 2: id + "-2"}},
		"older tasks":     {3, []*api.Task{inSlot(2, "", runs, false), inSlot(5, "", runs, false)}, map[uint64]replica.ID{2: id, 5: id + "-2", 1: id + "-3"}},
		"stopped service": {0, []*api.Task{inSlot(2, "", runs, false), inSlot(5, "", runs, false)}, map[uint64]replica.ID{2: id, 5: id + "-2"}},
		"a gap":           {3, []*api.Task{inSlot(1, id+"-3", runs, true), inSlot(3, id, runs, true)}, map[uint64]replica.ID{1: id + "-3", 2: id + "-2", 3: id}},

		"a survivor without data becomes the first": {1, []*api.Task{inSlot(2, id+"-2", runs, false)}, map[uint64]replica.ID{2: id}},
		"one with data gives way to the first":      {1, []*api.Task{inSlot(2, id+"-2", runs, true)}, map[uint64]replica.ID{1: id, 2: id + "-2"}},
		"one that may be about to claim waits":      {1, []*api.Task{inSlot(2, id+"-2", starts, false)}, map[uint64]replica.ID{2: id + "-2"}},
		"a surplus slot gets none":                  {1, []*api.Task{inSlot(1, "", starts, false), inSlot(2, "", runs, false)}, map[uint64]replica.ID{1: "", 2: id}},
	} {
		s := snapshot.New(View{Service: serviceOf(c.replicas), Nodes: upNodes("n1"), Tasks: c.tasks}, epoch)
		for slot, want := range c.want {
			if got := s.ReplicaIn(slot, id); got != want {
				t.Errorf("%s: slot %d has replica %s, want %s", name, slot, got, want)
			}
		}
	}
}

func TestServiceWithoutIDHasADerivedOne(t *testing.T) {
	service := serviceOf(2)
	derived := replica.Derived(service.ID)
	idIn := func(key snapshot.Key) replica.ID {
		return replica.Of(snapshot.New(View{Service: service, Nodes: upNodes("n1", "n2")}, epoch).NewTask(key).Task)
	}
	if first, second := idIn(snapshot.Key{Number: 1}), idIn(snapshot.Key{Number: 2}); first != derived || second != derived+"-2" {
		t.Errorf("the replicas of %s are %q and %q", derived, first, second)
	}

	service.Spec.Mode = &api.ServiceSpec_Global{Global: &api.GlobalService{}}
	first, second := idIn(snapshot.Key{NodeID: "n1"}), idIn(snapshot.Key{NodeID: "n2"})
	if first == second || first.First() != derived || second.First() != derived {
		t.Errorf("the replicas of %s on two nodes are %q and %q", derived, first, second)
	}

	service.Spec.Update = &api.UpdateConfig{Order: api.UpdateConfig_START_FIRST}
	if id := idIn(snapshot.Key{NodeID: "n1"}); id != "" {
		t.Errorf("with start-first, a task has the ID %s", id)
	}
}

// Otherwise a later stop and start would give the second replica the old data of another one.
func TestScaleDownTakesTheLastReplicaWithData(t *testing.T) {
	id := replica.NewID()
	tasks := []*api.Task{
		inSlot(1, id.Numbered(3), api.TaskStateRunning, true), inSlot(2, id.Numbered(2), api.TaskStatePending, true), inSlot(3, id, api.TaskStateRunning, true),
	}
	if surplus := surplusOf(View{Service: serviceOf(2), Nodes: upNodes("n1"), Tasks: tasks}); !slices.Equal(surplus, []uint64{1}) {
		t.Errorf("surplus slots: %v, want that of the third replica", surplus)
	}
}
