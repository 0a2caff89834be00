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
		"older tasks":     {2, []*api.Task{inSlot(2, "", runs, false), inSlot(5, "", runs, false)}, map[uint64]replica.ID{2: id, 5: id + "-5"}},
		"first elsewhere": {2, []*api.Task{inSlot(3, id, runs, true)}, map[uint64]replica.ID{1: id + "-1", 3: id}},

		"a survivor without data becomes the first": {1, []*api.Task{inSlot(2, id+"-2", runs, false)}, map[uint64]replica.ID{2: id}},
		"one with data does not":                    {1, []*api.Task{inSlot(2, id+"-2", runs, true)}, map[uint64]replica.ID{2: id + "-2"}},
		"nor one that may be about to claim":        {1, []*api.Task{inSlot(2, id+"-2", starts, false)}, map[uint64]replica.ID{2: id + "-2"}},
		"nor a surplus one":                         {1, []*api.Task{inSlot(1, "", starts, false), inSlot(2, "", runs, false)}, map[uint64]replica.ID{2: id}},
	} {
		s := snapshot.New(View{Service: serviceOf(c.replicas), Nodes: upNodes("n1"), Tasks: c.tasks}, epoch)
		for slot, want := range c.want {
			if got := s.ReplicaIn(slot, id); got != want {
				t.Errorf("%s: slot %d has replica %s, want %s", name, slot, got, want)
			}
		}
	}
}

func TestScaleDownOfReplicasWithData(t *testing.T) {
	id := replica.NewID()
	for secondState, want := range map[api.TaskState]uint64{api.TaskStateRunning: 3, api.TaskStatePending: 2} {
		first, second, third := inSlot(1, id, api.TaskStateRunning, true), inSlot(2, id.Further(2), secondState, true), inSlot(3, id.Further(3), api.TaskStateRunning, true)
		second.Meta.CreatedAt = timestamp(epoch)
		v := View{Service: serviceOf(2), Nodes: upNodes("n1"), Tasks: []*api.Task{first, second, third}}
		if surplus := surplusOf(v); !slices.Equal(surplus, []uint64{want}) {
			t.Errorf("the second replica is %v: surplus slots %v, want %d", secondState, surplus, want)
		}
	}
}
