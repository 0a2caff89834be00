// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/protobuf/ptypes"

	"satld/internal/model/taskstate"
	"satld/swarmspec"
)

func TestPreparedTaskEndsRejections(t *testing.T) {
	var in Input
	in.Service, in.Now = &api.Service{}, time.Now()
	for name, c := range map[string]struct {
		before, state api.TaskState
		due           time.Duration
		failing       bool
	}{
		"it waits for its turn":      {api.TaskStateRejected, api.TaskStateReady, -time.Minute, false},
		"it waits for its delay":     {api.TaskStateRejected, api.TaskStateReady, time.Minute, true},
		"it is not prepared yet":     {api.TaskStateRejected, api.TaskStatePreparing, -time.Minute, true},
		"the one before has crashed": {api.TaskStateFailed, api.TaskStateReady, -time.Minute, true},
	} {
		before := &api.Task{Slot: 1, DesiredState: api.TaskStateShutdown, Status: api.TaskStatus{State: c.before, Timestamp: ptypes.MustTimestampProto(in.Now)}}
		next := &api.Task{Slot: 1, DesiredState: api.TaskStateReady, Status: api.TaskStatus{State: c.state}}
		taskstate.Update(next, func(state *taskstate.State) {
			state.Restart.FailingSince, state.Restart.DueAt = in.Now.Add(-time.Hour), in.Now.Add(c.due)
		})
		// These have other versions.
		waiting := &api.Task{Slot: 1, DesiredState: api.TaskStateReady, Status: api.TaskStatus{State: api.TaskStateReady}}
		running := &api.Task{Slot: 1, DesiredState: api.TaskStateRunning, Status: api.TaskStatus{State: api.TaskStateRunning}}
		for _, tasks := range [][]*api.Task{{next, before}, {next, waiting, before}, {next, running, waiting, before}} {
			s, _ := in.slotOf(tasks)
			if s.failingSince.IsZero() == c.failing || (s.failed != nil) != c.failing {
				t.Errorf("%s, of %d tasks: failing since %v because of %v, want failing: %t", name, len(tasks), s.failingSince, s.failed, c.failing)
			}
		}
	}
}

func TestPreparedTaskHidesNoBrokenOne(t *testing.T) {
	var in Input
	in.Service, in.Now = &api.Service{}, time.Now()
	next := &api.Task{ID: "next", Slot: 1, DesiredState: api.TaskStateReady, Status: api.TaskStatus{State: api.TaskStateReady}}
	for ready, want := range map[string]string{"true": "next", "false": "old"} {
		old := &api.Task{ID: "old", Slot: 1, DesiredState: api.TaskStateRunning, Status: api.TaskStatus{State: api.TaskStateRunning}}
		old.Annotations.Labels = map[string]string{swarmspec.ReadyLabel: ready}
		if s, _ := in.slotOf([]*api.Task{next, old}); s.task.ID != want {
			t.Errorf("the old task is ready: %s; the slot shows task %s, want %s", ready, s.task.ID, want)
		}
	}
}

func TestStoppedRestartHidesNoCompletedTask(t *testing.T) {
	w := newWorld()
	restart := w.task(api.TaskStateShutdown, 200, 190)
	restart.DesiredState = api.TaskStateShutdown
	w.Service.Spec.Task.Restart, w.Service.SpecVersion = &api.RestartPolicy{Condition: api.RestartOnNone}, &api.Version{Index: 5}
	done := w.task(api.TaskStateCompleted, 201, 180)
	done.DesiredState, done.SpecVersion = api.TaskStateShutdown, w.Service.SpecVersion
	taskstate.Update(done, func(state *taskstate.State) { state.Restart.End = taskstate.NeverRestarted })
	if d := Of(w.Input); d.Summary != "completed" {
		t.Errorf("the service is %s: %s", d.State, d.Summary)
	}
}
