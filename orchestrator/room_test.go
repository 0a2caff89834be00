// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"slices"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/taskstate"
	"satld/orchestrator/internal/rollout"
)

// TestRoom checks how many slots may have their old, serving task stopped at a
// time, and which slots already count as taken down.
func TestRoom(t *testing.T) {
	const before = "an earlier rollout"
	run, starting, ready, ended := api.TaskStateRunning, api.TaskStateStarting, api.TaskStateReady, api.TaskStateFailed
	id := func() string {
		s := serviceOf(3)
		s.UpdateStatus = &api.UpdateStatus{State: api.UpdateStatus_UPDATING, StartedAt: timestamp(epoch)}
		return rolloutID(s)
	}()
	// Labels are given as pairs of key and value.
	labelled := func(x *api.Task, labels []string) *api.Task {
		if x.Status.State > run {
			x.DesiredState = api.TaskStateShutdown
		}
		for i := 0; i < len(labels); i += 2 {
			setLabel(x, labels[i], labels[i+1])
		}
		return x
	}
	old := func(slot uint64, state api.TaskState, labels ...string) *api.Task {
		x := taskAt(slot, "n1", state, time.Hour)
		x.ID += "-old"
		withOlderSpec(x)
		return labelled(x, labels)
	}
	next := func(slot uint64, state api.TaskState, labels ...string) *api.Task {
		return labelled(taskAt(slot, "n1", state, time.Minute), append([]string{taskstate.LabelRollout, id}, labels...))
	}
	prepared := func(slots ...uint64) (out []*api.Task) {
		for _, n := range slots {
			out = append(out, next(n, ready), old(n, run))
		}
		return out
	}
	for _, c := range []struct {
		name        string
		parallelism uint64
		first       []*api.Task // tasks placed before the prepared ones of the other slots
		want        []uint64    // slots whose old task is stopped
	}{
		{"up to the limit", 2, prepared(1), []uint64{1, 2}},
		{"no limit", 0, prepared(1), []uint64{1, 2, 3}},
		{"one is down", 2, []*api.Task{next(1, starting)}, []uint64{2}},
		{"one is down, its old task too", 2, []*api.Task{next(1, starting), old(1, starting)}, []uint64{1, 2}},
		{"its old task serves", 2, []*api.Task{next(1, starting), old(1, run, taskstate.LabelRollout, before)}, []uint64{1, 2}},
		{"it failed", 2, []*api.Task{next(1, starting, taskstate.LabelFailed, id)}, []uint64{2, 3}},
		{"it had proved itself", 2, []*api.Task{next(1, starting, taskstate.LabelProven, formatTime(epoch))}, []uint64{2, 3}},
		{"an earlier rollout took it down", 2, []*api.Task{old(1, starting, taskstate.LabelRollout, before)}, []uint64{2}},
		{"the same, and its task has ended", 2, []*api.Task{old(1, ended, taskstate.LabelRollout, before)}, []uint64{2}},
		{"it had proved itself in the earlier rollout", 2, []*api.Task{old(1, starting, taskstate.LabelRollout, before, taskstate.LabelProven, formatTime(epoch))}, []uint64{2, 3}},
		{"the same, and its task has ended", 2, []*api.Task{old(1, ended, taskstate.LabelRollout, before, taskstate.LabelProven, formatTime(epoch))}, []uint64{2, 3}},
		{"its old task is not serving for another reason", 2, []*api.Task{old(1, starting)}, []uint64{2, 3}},
		// It would take up room forever: nothing is rolled out there.
		{"it has this spec and is not replaced any more", 1, []*api.Task{labelled(next(1, ended), []string{taskstate.LabelRollout, before, taskstate.LabelEnd, "none"})}, []uint64{2}},
		{"a task that is being monitored takes no room", 2, []*api.Task{next(1, run), old(1, run)}, []uint64{1, 2, 3}},
		{"nor does one that proved itself earlier", 2, []*api.Task{next(1, ready, taskstate.LabelProven, formatTime(epoch)), old(1, run)}, []uint64{1, 2, 3}},
	} {
		service := serviceOf(4)
		service.Spec.Update.Parallelism, service.Spec.Update.FailureAction = c.parallelism, api.UpdateConfig_CONTINUE
		service.UpdateStatus = &api.UpdateStatus{State: api.UpdateStatus_UPDATING, StartedAt: timestamp(epoch)}
		// A fourth slot serves, so that the guard keeps none. Under a new leader, no start is overdue.
		tasks := append(prepared(2, 3), taskAt(4, "n1", run, time.Hour))
		v := View{Service: service, Tasks: append(tasks, c.first...), Nodes: upNodes("n1"), Elected: epoch}
		var got []uint64
		changes, _ := planWith(rollout.Plan, v)
		for _, change := range changes {
			for _, x := range change.Update {
				if x.DesiredState == api.TaskStateShutdown {
					got = append(got, x.Slot)
				}
			}
		}
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: the old tasks of slots %v are stopped, want %v", c.name, got, c.want)
		}
	}
}

// Two updates have failed. The second one's task cannot start while the rollout is paused.
func TestPausedTaskGivesRoomToItsPredecessor(t *testing.T) {
	for refusal, wantStop := range map[taskstate.Refusals]bool{taskstate.NodeLimitReached: true, taskstate.NodeUnavailable: false} {
		old := taskAt(1, "", api.TaskStatePending, time.Hour)
		old.ID, old.DesiredState, old.Status.Err = "old", api.TaskStateRunning, "no suitable node"
		withOlderSpec(old)
		setLabel(old, taskstate.LabelRollout, "earlier")
		taskstate.Update(old, func(state *taskstate.State) { state.Placement.Refusals = refusal })
		next := taskAt(1, "n1", api.TaskStateReady, time.Minute)
		next.DesiredState = api.TaskStateReady
		setLabel(next, taskstate.LabelRollout, "later")
		service := serviceOf(1)
		service.UpdateStatus = &api.UpdateStatus{State: api.UpdateStatus_PAUSED, StartedAt: timestamp(epoch)}

		changes, _ := planWith(rollout.PlanEvictions, View{Service: service, Tasks: []*api.Task{old, next}, Nodes: upNodes("n1")})
		if stopped := len(changes) == 1 && changes[0].Update[0].ID == next.ID; stopped != wantStop {
			t.Errorf("refusal %v: changes %v, want the new task stopped: %t", refusal, changes, wantStop)
		}
	}
}
