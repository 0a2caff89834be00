// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/healthcheck"
	"satld/internal/model/taskstate"
	"satld/orchestrator/task"
)

// TestMayReplace checks the limit of satl.health.replace-parallelism, slot by
// slot.
func TestMayReplace(t *testing.T) {
	run, dead := api.TaskStateRunning, api.TaskStateFailed
	inSlot := func(slot uint64, state api.TaskState, age time.Duration, labels ...string) *api.Task {
		x := taskAt(slot, "n1", state, age)
		x.ID += "-" + age.String()
		if ended(x) {
			x.DesiredState = api.TaskStateShutdown
		}
		for i := 0; i < len(labels); i += 2 {
			setLabel(x, labels[i], labels[i+1])
		}
		return x
	}
	granted := func(ago time.Duration) []string { return []string{taskstate.LabelGranted, formatTime(epoch.Add(-ago))} }
	asks := inSlot(1, run, time.Hour)
	for _, c := range []struct {
		name       string
		limit      string
		others     []*api.Task
		may, grant bool
	}{
		{"no label", "", nil, true, false},
		{"no limit", "0", []*api.Task{inSlot(2, run, time.Hour, granted(time.Second)...)}, true, false},
		{"no number", "some", []*api.Task{inSlot(2, run, time.Hour, granted(time.Second)...)}, true, false},
		{"no other task", "1", nil, true, true},
		{"others run", "1", []*api.Task{inSlot(2, run, time.Hour), inSlot(3, run, time.Hour)}, true, true},
		{"another is granted and still runs", "1", []*api.Task{inSlot(2, run, time.Hour, granted(time.Second)...)}, false, false},
		{"another is granted, two may", "2", []*api.Task{inSlot(2, run, time.Hour, granted(time.Second)...)}, true, true},
		{"another was granted and recovered", "1", []*api.Task{inSlot(2, run, time.Hour, granted(2*time.Minute)...)}, true, true},
		{"another failed just now", "1", []*api.Task{inSlot(2, dead, time.Hour, granted(time.Second)...)}, false, false},
		{"another's successor waits", "1", []*api.Task{inSlot(2, dead, time.Hour, granted(time.Second)...), inSlot(2, api.TaskStateReady, time.Second)}, false, false},
		{"another's successor starts", "1", []*api.Task{inSlot(2, dead, time.Hour, granted(time.Minute)...), inSlot(2, api.TaskStateStarting, 30*time.Second)}, false, false},
		{"another's successor is past its deadline", "1", []*api.Task{
			inSlot(2, dead, time.Hour, granted(time.Minute)...), inSlot(2, api.TaskStateStarting, task.StartLimit+time.Second)}, true, true},
		{"another's successor runs", "1", []*api.Task{inSlot(2, dead, time.Hour, granted(time.Minute)...), inSlot(2, run, time.Second)}, true, true},
		{"another's budget is exhausted", "1", []*api.Task{inSlot(2, dead, time.Hour, append(granted(time.Minute), taskstate.LabelExhausted, "1 attempt")...)}, true, true},
		{"another is to have no successor", "1", []*api.Task{inSlot(2, dead, time.Hour, append(granted(time.Minute), taskstate.LabelEnd, "none")...)}, true, true},
		{"another, granted and told to stop, stops", "1", []*api.Task{stop(inSlot(2, run, time.Hour, granted(time.Minute)...), epoch)}, false, false},
		{"another is slow to stop", "1", []*api.Task{stop(inSlot(2, run, time.Hour, granted(2*time.Minute)...), epoch)}, false, false},
		{"another's successor is the last", "1", []*api.Task{
			inSlot(2, dead, time.Hour, granted(time.Minute)...), inSlot(2, dead, time.Second, taskstate.LabelExhausted, "1 attempt")}, true, true},
		{"another failed without asking", "1", []*api.Task{inSlot(2, dead, time.Hour), inSlot(2, api.TaskStateStarting, time.Second)}, true, true},
	} {
		v := View{Service: serviceOf(4), Nodes: upNodes("n1"), Tasks: append([]*api.Task{asks}, c.others...)}
		if c.limit != "" {
			v.Service.Spec.Annotations.Labels = map[string]string{healthcheck.LabelReplaceParallelism: c.limit}
		}
		if may, grant := MayReplace(v, asks.ID, epoch); may != c.may || grant != c.grant {
			t.Errorf("%s: may replace %v, grant %v; want %v, %v", c.name, may, grant, c.may, c.grant)
		}
	}
	// A task that is already stopping needs no permission, whichever slots are
	// being replaced. Neither does a task whose service is gone, or one that is
	// not ours.
	busy := inSlot(2, run, time.Hour, granted(time.Second)...)
	for name, x := range map[string]*api.Task{"to stop": stop(asks, epoch), "ended": inSlot(1, dead, time.Hour)} {
		v := View{Service: serviceOf(4), Nodes: upNodes("n1"), Tasks: []*api.Task{x, busy}}
		v.Service.Spec.Annotations.Labels = map[string]string{healthcheck.LabelReplaceParallelism: "1"}
		if may, grant := MayReplace(v, x.ID, epoch); !may || grant {
			t.Errorf("%s: may replace %v, grant %v", name, may, grant)
		}
	}
	job := serviceOf(4)
	job.Spec.Annotations.Labels = map[string]string{healthcheck.LabelReplaceParallelism: "1"}
	job.Spec.Mode = &api.ServiceSpec_ReplicatedJob{ReplicatedJob: &api.ReplicatedJob{}}
	for name, service := range map[string]*api.Service{"gone": nil, "a job": job} {
		if may, grant := MayReplace(View{Service: service, Nodes: upNodes("n1"), Tasks: []*api.Task{asks, busy}}, asks.ID, epoch); !may || grant {
			t.Errorf("service is %s: may replace %v, grant %v", name, may, grant)
		}
	}
	// A task that already has permission gets it again, without another write.
	v := View{Service: serviceOf(4), Nodes: upNodes("n1"), Tasks: []*api.Task{inSlot(1, run, time.Hour, granted(time.Second)...)}}
	v.Service.Spec.Annotations.Labels = map[string]string{healthcheck.LabelReplaceParallelism: "1"}
	if may, grant := MayReplace(v, v.Tasks[0].ID, epoch); !may || grant {
		t.Error(may, grant)
	}
}

func TestSlotOnPausedNodeHoldsNoTurn(t *testing.T) {
	for availability, want := range map[api.NodeSpec_Availability]bool{
		api.NodeAvailabilityActive: false, api.NodeAvailabilityPause: true, api.NodeAvailabilityDrain: true,
	} {
		asks, failed := taskAt(0, "n1", api.TaskStateRunning, time.Hour), stop(taskAt(0, "n2", api.TaskStateFailed, time.Hour), epoch)
		taskstate.Update(failed, func(state *taskstate.State) { state.Stop.GrantedAt = epoch })
		v := View{Service: serviceOf(0), Tasks: []*api.Task{asks, failed}, Nodes: upNodes("n1", "n2")}
		v.Service.Spec.Mode = &api.ServiceSpec_Global{Global: &api.GlobalService{}}
		v.Service.Spec.Annotations.Labels = map[string]string{healthcheck.LabelReplaceParallelism: "1"}
		v.Nodes["n2"].Spec.Availability = availability
		if may, _ := MayReplace(v, asks.ID, epoch); may != want {
			t.Errorf("%v: may replace %t, want %t", availability, may, want)
		}
	}
}

// After a start-first update is rolled back, the unhealthy new task stays the newest of its slot.
func TestRolledBackTaskHoldsNoTurn(t *testing.T) {
	old, other := taskAt(1, "n1", api.TaskStateRunning, time.Hour), taskAt(2, "n1", api.TaskStateRunning, time.Hour)
	failed := stop(taskAt(1, "n2", api.TaskStateFailed, time.Minute), epoch)
	grant := func(state *taskstate.State) { state.Stop.GrantedAt = epoch }
	taskstate.Update(failed, grant)
	v := View{Service: serviceOf(2), Tasks: []*api.Task{old, other, failed}, Nodes: upNodes("n1", "n2")}
	v.Service.Spec.Annotations.Labels = map[string]string{healthcheck.LabelReplaceParallelism: "1"}
	for _, task := range []*api.Task{old, other} {
		if may, _ := MayReplace(v, task.ID, epoch); !may {
			t.Errorf("the task of slot %d gets no turn", task.Slot)
		}
	}
	taskstate.Update(old, grant)
	if may, _ := MayReplace(v, other.ID, epoch); may {
		t.Error("two slots are replaced at once")
	}
}
