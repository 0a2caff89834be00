// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"testing"
	"time"

	gogotypes "github.com/gogo/protobuf/types"
	"github.com/moby/swarmkit/v2/api"

	"satld/healthcheck"
	"satld/internal/model/condition"
	"satld/internal/model/policy"
	"satld/internal/model/restart"
	"satld/internal/model/taskstate"
)

// allUnhealthy returns a service with a label, whose three tasks wait to be replaced.
func allUnhealthy(label, value string) View {
	v := View{Service: serviceOf(3), Nodes: upNodes("n1")}
	v.Service.Spec.Annotations.Labels = map[string]string{label: value}
	v.Service.Spec.Update = &api.UpdateConfig{Parallelism: 1, Order: api.UpdateConfig_START_FIRST}
	for slot := range uint64(3) {
		task := taskAt(slot+1, "n1", api.TaskStateRunning, time.Hour)
		task.ServiceAnnotations = v.Service.Spec.Annotations
		condition.Condition{Health: condition.Replaceable}.Put(&task.Status)
		v.Tasks = append(v.Tasks, task)
	}
	return v
}

func expectPermissions(t *testing.T, when string, v View, want ...bool) {
	t.Helper()
	for i := range want {
		if may, _ := MayReplace(v, v.Tasks[i].ID, epoch); may != want[i] {
			t.Errorf("%s: task %d may be replaced: %t", when, i+1, may)
		}
	}
}

func TestSuccessorOfUnhealthyTaskStartsFirst(t *testing.T) {
	v := allUnhealthy(policy.Label, policy.Production)
	expectPermissions(t, "at first", v, false, false, false)
	changes := Plan(v, epoch).Changes
	if len(changes) != 1 || len(changes[0].Create) != 1 {
		t.Fatalf("changes %+v, want one stand-in", changes)
	}
	standIn := changes[0].Create[0]
	standIn.Meta.CreatedAt, standIn.NodeID = timestamp(epoch), "n1"
	v.Tasks = append(v.Tasks, standIn)
	for state, may := range map[api.TaskState]bool{api.TaskStateStarting: false, api.TaskStateRunning: true, api.TaskStateFailed: true} {
		standIn.Status.State = state
		expectPermissions(t, "the stand-in is "+state.String(), v, may, false, false)
		if changes := Plan(v, epoch).Changes; (len(changes) > 0) != (state == api.TaskStateRunning) {
			t.Errorf("the stand-in is %v: %+v; want the next one only if it serves", state, changes)
		}
	}

	standIn.Status.State = api.TaskStateStarting
	condition.Condition{}.Put(&v.Tasks[0].Status)
	changes = Plan(v, epoch).Changes
	if len(changes) != 1 || changes[0].Update[0].ID != standIn.ID || changes[0].Update[0].DesiredState != api.TaskStateRemove {
		t.Errorf("after the recovery: %+v, want the stand-in's removal", changes)
	}
}

func TestUnhealthyTaskWithDataStopsFirst(t *testing.T) {
	v := allUnhealthy(policy.Label, policy.Production)
	withVolume(&v.Service.Spec)
	for _, task := range v.Tasks {
		task.Spec = v.Service.Spec.Task
	}
	if changes := Plan(v, epoch).Changes; len(changes) > 0 {
		t.Errorf("changes %+v, want no second writer", changes)
	}
	expectPermissions(t, "with a volume", v, true)
}

func TestDoubtCountsAsTheDefaultDelay(t *testing.T) {
	for _, c := range []struct {
		stalled     bool
		delay, want time.Duration
	}{
		{true, restart.DefaultDelay, restart.DefaultDelay},
		{true, time.Minute, 0},
		{false, restart.DefaultDelay, 0},
	} {
		task := taskAt(1, "n1", api.TaskStateFailed, 0)
		task.Spec.Restart = &api.RestartPolicy{Delay: gogotypes.DurationProto(c.delay)}
		condition.Condition{Stop: condition.Ended, Cause: condition.Unhealthy, Stalled: c.stalled}.Put(&task.Status)
		if got := delaySpentInDoubt(task); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

func TestFailOpenKeepsSomethingToRouteTo(t *testing.T) {
	v := allUnhealthy(healthcheck.LabelFailOpen, "true")
	taskstate.Update(v.Tasks[0], func(state *taskstate.State) { state.Stop.GrantedAt = epoch })
	expectPermissions(t, "one at a time", v, true, false, false)

	v = allUnhealthy(healthcheck.LabelFailOpen, "true")
	v.Tasks[1].Status.State, v.Tasks[2].Status.State = api.TaskStateStarting, api.TaskStateStarting
	expectPermissions(t, "the others do not pass", v, false)
	condition.Condition{Health: condition.Replaceable, Stalled: true}.Put(&v.Tasks[0].Status)
	expectPermissions(t, "it is stalled", v, true)
}
