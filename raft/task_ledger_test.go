// SPDX-License-Identifier: BSD-2-Clause

package raft

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"github.com/containerd/errdefs"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/store/limits"
)

var megabyte = []string{strings.Repeat("x", 1<<20-1024)} // just within limits.ServiceSpec

// fitting is how many large tasks reach limits.Tasks.
var fitting = int(limits.Tasks().Bytes >> 20)

func largeTask(service string, slot int, state, desired api.TaskState) *api.Task {
	return &api.Task{
		ID: fmt.Sprint(service, slot, state, desired), ServiceID: service, Slot: uint64(slot), Status: api.TaskStatus{State: state}, DesiredState: desired,
		Spec: api.TaskSpec{Runtime: &api.TaskSpec_Container{Container: &api.ContainerSpec{Env: megabyte}}},
	}
}

func TestOversizedSnapshot(t *testing.T) {
	const pending, running, failed = api.TaskStatePending, api.TaskStateRunning, api.TaskStateFailed
	cases := []struct {
		task    *api.Task
		shed    bool
		desired api.TaskState
	}{
		{largeTask("a", 1000, pending, running), true, api.TaskStateRemove},
		{largeTask("a", 1001, running, running), false, running},
		{largeTask("a", 1002, failed, running), false, running},
		{largeTask("a", 1003, failed, api.TaskStateShutdown), true, api.TaskStateShutdown},
		{largeTask("small", 1, pending, running), false, running},
	}
	all := &api.StoreSnapshot{}
	for slot := range fitting {
		all.Tasks = append(all.Tasks, largeTask("a", slot, pending, running))
	}
	for _, c := range cases {
		all.Tasks = append(all.Tasks, c.task)
	}
	var file bytes.Buffer
	if err := writeSnapshot(&file, 1, all); err != nil {
		t.Fatal(err)
	}
	_, all, err := readSnapshot(&file, newTaskLedger())
	if err != nil {
		t.Fatal(err)
	}
	for i, c := range cases {
		got := all.Tasks[fitting+i]
		if shed := len(got.Spec.GetContainer().Env) == 0; shed != c.shed || got.DesiredState != c.desired {
			t.Errorf("task %s: shed=%v, desired %v; want %v, %v", got.ID, shed, got.DesiredState, c.shed, c.desired)
		}
	}
}

func TestFullStoreRefusesOnlyNewSlots(t *testing.T) {
	m := solo(t, Config{Dir: t.TempDir()})
	task := func(service string, slot int) *api.Task {
		return largeTask(service, slot, api.TaskStateNew, api.TaskStateRunning)
	}
	create := func(task *api.Task) error {
		return m.Store().Update(func(tx store.Tx) error { return store.CreateTask(tx, task) })
	}
	for slot := range fitting {
		if err := create(task("a", slot)); err != nil {
			t.Fatal(err)
		}
	}
	if err := create(task("a", fitting)); !errdefs.IsResourceExhausted(err) {
		t.Errorf("a further slot: %v, want it refused", err)
	}
	if err := m.Store().Update(func(tx store.Tx) error { return store.DeleteTask(tx, task("a", 0).ID) }); err != nil {
		t.Fatal(err)
	}
	for _, next := range []*api.Task{task("a", fitting), task("small", 1), largeTask("a", 1, api.TaskStateNew, api.TaskStateReady)} {
		if err := create(next); err != nil {
			t.Errorf("create task %s: %v", next.ID, err)
		}
	}
}
