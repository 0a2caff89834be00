// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"cmp"
	"slices"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/taskstate"
	"satld/orchestrator/internal/placement"
	"satld/orchestrator/internal/rollout"
	"satld/orchestrator/internal/snapshot"
)

// rolloutView returns a stop-first update of all tasks but the first, which is old.
func rolloutView(state api.UpdateStatus_UpdateState, tasks ...*api.Task) View {
	service := serviceOf(tasks[len(tasks)-1].Slot)
	service.UpdateStatus = &api.UpdateStatus{State: state, StartedAt: timestamp(epoch)}
	withOlderSpec(tasks[0])
	for _, t := range tasks[1:] {
		setLabel(t, taskstate.LabelRollout, rolloutID(service))
	}
	return View{Service: service, Tasks: tasks, Nodes: upNodes("n1", "n2")}
}

func pendingTask(slot uint64, why taskstate.Refusals) *api.Task {
	t := taskAt(slot, "", api.TaskStatePending, time.Second)
	refuse(t, why)
	return t
}

func plansStop(v View, now time.Time, t *api.Task) bool {
	changes := Plan(v, now).Changes
	return slices.ContainsFunc(changes, func(c Change) bool {
		return slices.ContainsFunc(c.Update, func(u *api.Task) bool { return u.ID == t.ID && toldToStop(u) })
	})
}

func TestFailedUpdateYieldsOnlyRoomThatHelps(t *testing.T) {
	reserve := func(t *api.Task, n uint32) {
		t.Spec.Resources = &api.ResourceRequirements{Reservations: &api.Resources{MemoryBytes: int64(n)}}
	}
	publish := func(t *api.Task, n uint32) {
		t.Endpoint = &api.Endpoint{Ports: []*api.PortConfig{{PublishMode: api.PublishModeHost, PublishedPort: n}}}
	}
	for why, claim := range map[taskstate.Refusals]func(*api.Task, uint32){taskstate.NoResources: reserve, taskstate.PortInUse: publish} {
		for wanted, yields := range map[uint32]bool{80: true, 81: false} {
			old, next := pendingTask(1, why), taskAt(1, "n1", api.TaskStateStarting, time.Minute)
			claim(old, wanted)
			claim(next, 80)
			if got := plansStop(rolloutView(api.UpdateStatus_PAUSED, old, next), epoch, next); got != yields {
				t.Errorf("refusal %d, wants %d: the new task stops: %t", why, wanted, got)
			}
		}
	}
}

func TestStalledSlotYieldsItsRoom(t *testing.T) {
	prepared := taskAt(1, "n2", api.TaskStateReady, time.Second)
	prepared.DesiredState = api.TaskStateReady
	v := rolloutView(api.UpdateStatus_UPDATING, taskAt(1, "n1", api.TaskStateRunning, time.Hour), prepared, pendingTask(2, taskstate.NodeLimitReached))
	if !plansStop(v, epoch, prepared) {
		t.Error("the two slots wait for each other")
	}
}

func TestUnreportedStartIsSpared(t *testing.T) {
	old := taskAt(1, "n1", api.TaskStateStarting, time.Minute)
	prepared := taskAt(1, "n2", api.TaskStateReady, time.Second)
	prepared.DesiredState = api.TaskStateReady
	v := rolloutView(api.UpdateStatus_UPDATING, old, prepared, taskAt(2, "", api.TaskStatePending, time.Second))
	v.Service.Spec.Update.Parallelism = 1
	node := v.Nodes["n1"]
	node.Status.State, node.Meta.UpdatedAt = api.NodeStatus_UNKNOWN, timestamp(epoch)
	if plansStop(v, epoch.Add(snapshot.ReportTime), old) {
		t.Error("it stops before its node has found the leader")
	}
	node.Status.State = api.NodeStatus_READY
	if plansStop(v, epoch, old) || !plansStop(v, epoch.Add(snapshot.ReportTime), old) {
		t.Error("it must stop once its node has had the time to report, and not before")
	}
}

// A task that holds the room may serve without having said so. It then stays, and stopping the
// others would only have them created again.
func TestEvictionNeedsTheObstructingTask(t *testing.T) {
	for state, want := range map[api.NodeStatus_State]int{api.NodeStatus_READY: 2, api.NodeStatus_UNKNOWN: 0} {
		service, nodes := serviceOf(3), upNodes("n1")
		service.UpdateStatus = &api.UpdateStatus{State: api.UpdateStatus_PAUSED, StartedAt: timestamp(epoch)}
		nodes["n1"].Status.State = state
		holder, fresh := taskAt(1, "n1", api.TaskStateStarting, time.Minute), taskAt(2, "", api.TaskStateNew, 0)
		setLabel(holder, taskstate.LabelRollout, "r")
		setLabel(fresh, taskstate.LabelRollout, "r")
		old := taskAt(3, "", api.TaskStatePending, time.Minute)
		refuse(old, taskstate.NodeLimitReached)
		withOlderSpec(old)
		v := View{Service: service, Tasks: []*api.Task{holder, fresh, old}, Nodes: nodes}
		if got, _ := planWith(rollout.PlanEvictions, v); len(got) != want {
			t.Errorf("node %v: %d tasks are evicted, want %d", state, len(got), want)
		}
	}
}

func TestHeadStartAfterEvictionWithoutNode(t *testing.T) {
	evicted := stop(taskAt(1, "", api.TaskStateNew, 0), epoch)
	setLabel(evicted, labelEvicted, "true")
	_, got := planWith(rollout.PlanEvictions, rolloutView(api.UpdateStatus_UPDATING, evicted))
	if want := epoch.Add(2 * placement.Period); !got.Equal(want) {
		t.Errorf("the head start ends at %v, want %v", got, want)
	}
}

// refuse records why a task gets no node, as the scheduler does.
func refuse(t *api.Task, why taskstate.Refusals) {
	t.Status.Err = cmp.Or(t.Status.Err, "no suitable node")
	taskstate.Update(t, func(state *taskstate.State) { state.Placement.Refusals = why })
}

func TestPausedRolloutYieldsRoomToEmptySlot(t *testing.T) {
	for _, state := range []api.UpdateStatus_UpdateState{api.UpdateStatus_PAUSED, api.UpdateStatus_ROLLBACK_PAUSED} {
		for why, yields := range map[taskstate.Refusals]bool{taskstate.NodeLimitReached: true, taskstate.PortInUse: false} {
			prepared := taskAt(1, "n2", api.TaskStateReady, time.Second)
			prepared.DesiredState = api.TaskStateReady
			v := rolloutView(state, taskAt(1, "n1", api.TaskStateRunning, time.Hour), prepared, pendingTask(2, why))
			if got := plansStop(v, epoch, prepared); got != yields {
				t.Errorf("%v, refusal %d: the prepared task stops: %t", state, why, got)
			}
		}
	}
}
