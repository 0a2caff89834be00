// SPDX-License-Identifier: BSD-2-Clause

package apitest

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/api/satl"
	"satld/orchestrator"
)

func TestNodeDrain(t *testing.T) {
	f := newFixture(t)
	const path = "/satl/v1/nodes/vm/drain"
	expect := func(method, body string, state satl.DrainState, tasks int) {
		t.Helper()
		if got := into[satl.NodeDrain](t, f.must(t, 200, method, path, body)); got.State != state || len(got.Tasks) != tasks || got.Node != "vm" || !got.KeepsQuorum {
			t.Errorf("%s: %+v, want %s with %d tasks", method, got, state, tasks)
		}
	}
	node := func() swarm.Node { return into[swarm.Node](t, f.must(t, 200, "GET", "/nodes/vm", "")) }
	f.cluster.update(t, func(tx store.Tx) error {
		return store.CreateTask(tx, &api.Task{
			ID: "t1", ServiceID: "removed", NodeID: fakeNodeID, DesiredState: api.TaskStateRemove, Status: api.TaskStatus{State: api.TaskStateRunning},
		})
	})
	f.refused(t, 400, "the deadline must be 0s or more", "POST", path, `{"Deadline":-1}`)
	f.refused(t, 404, "not found", "POST", "/satl/v1/nodes/nope/drain", "")
	f.refused(t, 400, "label satl.drain.deadline must be a duration", "POST", fmt.Sprint("/nodes/vm/update?version=", node().Version.Index),
		`{"Role":"manager","Availability":"drain","Labels":{"satl.drain.deadline":"soon"}}`)
	expect("GET", "", satl.DrainNone, 0)

	expect("POST", fmt.Sprintf(`{"Deadline":%d}`, time.Minute), satl.DrainRunning, 1)
	expect("POST", "", satl.DrainRunning, 1)
	if spec := node().Spec; spec.Availability != swarm.NodeAvailabilityDrain || spec.Labels[orchestrator.LabelDrainDeadline] != "1m0s" {
		t.Errorf("the node's spec is %+v", spec)
	}
	f.cluster.update(t, func(tx store.Tx) error {
		n := store.GetNode(tx, fakeNodeID)
		n.Status.State = api.NodeStatus_DOWN
		return store.UpdateNode(tx, n)
	})
	expect("GET", "", satl.DrainUnknown, 1)
	f.cluster.update(t, func(tx store.Tx) error {
		task := store.GetTask(tx, "t1")
		task.Status.State = api.TaskStateShutdown
		return store.UpdateTask(tx, task)
	})
	expect("GET", "", satl.DrainComplete, 0)
}

func TestStatusOfADrainThatWaitsForAMember(t *testing.T) {
	f := newFixture(t)
	id, _ := f.create(t, `{"Name":"etcd","Labels":{"satl.preset":"production"},"Mode":{"Replicated":{"Replicas":3}},
		"TaskTemplate":{"ContainerSpec":{"Image":"bb:1","Mounts":[{"Type":"volume","Source":"data{{.Task.Slot}}","Target":"/data"}]}}}`)
	f.runTasks(t, id, 3)
	f.cluster.update(t, func(tx store.Tx) error {
		task := store.GetTask(tx, id[:20]+"3")
		task.Status.State = api.TaskStateFailed
		return store.UpdateTask(tx, task)
	})
	waits := func() bool {
		return slices.ContainsFunc(into[satl.Status](t, f.must(t, 200, "GET", "/satl/v1/status", "")).Faults, func(f satl.NodeFault) bool {
			return f.Kind == satl.FaultDrain && f.Warning && strings.Contains(f.Text, "task etcd.1 waits for")
		})
	}
	if waits() {
		t.Error("an active node waits")
	}
	if f.must(t, 200, "POST", "/satl/v1/nodes/vm/drain", ""); !waits() {
		t.Errorf("the status does not say that the drain waits: %s", f.must(t, 200, "GET", "/satl/v1/status", ""))
	}
}
