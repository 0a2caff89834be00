// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"fmt"
	"reflect"
	"slices"
	"testing"
	"time"

	gogotypes "github.com/gogo/protobuf/types"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"pgregory.net/rapid"

	"satld/internal/model/restart"
	"satld/internal/model/taskstate"
	"satld/orchestrator/internal/intent"
	"satld/orchestrator/internal/snapshot"
	"satld/orchestrator/internal/specs"
	"satld/orchestrator/task"
	"satld/raft"
)

// applied returns the view after a change.
func applied(v View, c Change) View {
	out := v
	if c.Service != nil {
		out.Service = c.Service
	}
	out.Tasks = slices.DeleteFunc(slices.Clone(v.Tasks), func(t *api.Task) bool {
		return slices.ContainsFunc(c.Delete, func(o *api.Task) bool { return o.ID == t.ID })
	})
	for i, t := range out.Tasks {
		for _, o := range c.Update {
			if o.ID == t.ID {
				out.Tasks[i] = o
			}
		}
	}
	for _, t := range c.Create {
		t = t.Copy()
		t.Meta.CreatedAt = t.Status.Timestamp
		out.Tasks = append(out.Tasks, t)
	}
	return out
}

// drawView draws any state a store may be in, sensible or not.
func drawView(t *rapid.T) View {
	at := func(name string) *gogotypes.Timestamp {
		return timestamp(epoch.Add(-time.Duration(rapid.IntRange(0, 100).Draw(t, name)) * time.Second))
	}
	order := rapid.SampledFrom([]api.UpdateConfig_UpdateOrder{api.UpdateConfig_STOP_FIRST, api.UpdateConfig_START_FIRST})
	action := rapid.SampledFrom([]api.UpdateConfig_FailureAction{api.UpdateConfig_PAUSE, api.UpdateConfig_ROLLBACK, api.UpdateConfig_CONTINUE})
	spec := simSpec(uint64(rapid.IntRange(0, 4).Draw(t, "replicas")), func(spec *api.ServiceSpec) {
		for _, c := range []*api.UpdateConfig{spec.Update, spec.Rollback} {
			c.Order, c.FailureAction = order.Draw(t, "order"), action.Draw(t, "action")
			c.Parallelism = uint64(rapid.IntRange(0, 2).Draw(t, "parallelism"))
		}
		withRestarts(uint64(rapid.IntRange(0, 2).Draw(t, "attempts")), rapid.IntRange(0, 9).Draw(t, "delay"), rapid.IntRange(0, 20).Draw(t, "window"))(spec)
		if rapid.IntRange(0, 3).Draw(t, "global") == 0 {
			global(spec)
		}
	})
	v := View{Nodes: upNodes("n1", "n2", "n3"), Service: &api.Service{ID: "web", Spec: spec, SpecVersion: &api.Version{Index: 7}}}
	v.Nodes["n2"].Status.State = rapid.SampledFrom([]api.NodeStatus_State{api.NodeStatus_READY, api.NodeStatus_DOWN, api.NodeStatus_UNKNOWN}).Draw(t, "n2")
	v.Nodes["n3"].Spec.Availability = rapid.SampledFrom([]api.NodeSpec_Availability{
		api.NodeAvailabilityActive, api.NodeAvailabilityDrain, api.NodeAvailabilityPause}).Draw(t, "n3")
	if state := rapid.IntRange(-1, 6).Draw(t, "status"); state >= 0 {
		v.Service.UpdateStatus = &api.UpdateStatus{State: api.UpdateStatus_UpdateState(state), StartedAt: at("started"), Message: "update"}
	}
	if rapid.Bool().Draw(t, "previous") {
		previous := spec.Copy()
		previous.Task.GetContainer().Image = "v0"
		v.Service.PreviousSpec, v.Service.PreviousSpecVersion = previous, &api.Version{Index: 3}
	}
	id := string(snapshot.New(v, epoch).Rollout.ID)
	states := []api.TaskState{
		api.TaskStateNew, api.TaskStatePending, api.TaskStateAssigned, api.TaskStatePreparing, api.TaskStateReady, api.TaskStateStarting,
		api.TaskStateRunning, api.TaskStateRunning, api.TaskStateCompleted, api.TaskStateShutdown, api.TaskStateFailed, api.TaskStateRejected, api.TaskStateOrphaned,
	}
	desired := []api.TaskState{api.TaskStateReady, api.TaskStateRunning, api.TaskStateRunning, api.TaskStateShutdown, api.TaskStateRemove}
	for i := range rapid.IntRange(0, 9).Draw(t, "tasks") {
		x := taskAt(uint64(rapid.IntRange(1, 5).Draw(t, "slot")), rapid.SampledFrom([]string{"n1", "n2", "n3", "gone"}).Draw(t, "node"),
			rapid.SampledFrom(states).Draw(t, "state"), 0)
		x.ID = fmt.Sprint("t", i)
		x.Spec = *spec.Task.Copy()
		x.Meta.CreatedAt, x.Status.Timestamp = at("created"), at("since")
		x.DesiredState = rapid.SampledFrom(desired).Draw(t, "desired")
		if specs.PerNode(v.Service) {
			x.Slot = 0
		} else if x.Status.State < api.TaskStateAssigned {
			x.NodeID = ""
		}
		if rapid.Bool().Draw(t, "old") {
			x.Spec.GetContainer().Image = "v0"
			x.SpecVersion.Index = 3
		}
		for _, l := range []struct{ key, value string }{
			{taskstate.LabelRollout, id}, {taskstate.LabelFailed, id}, {taskstate.LabelProven, formatTime(epoch)}, {restart.LabelCount, "1"},
			{taskstate.LabelExhausted, "1 attempt"}, {taskstate.LabelEnd, "complete"}, {taskstate.LabelDue, formatTime(epoch.Add(time.Second))}, {taskstate.LabelStopped, formatTime(epoch)},
		} {
			if rapid.IntRange(0, 4).Draw(t, l.key) == 0 {
				setLabel(x, l.key, l.value)
			}
		}
		v.Tasks = append(v.Tasks, x)
	}
	return v
}

// TestPlansConverge checks that, whatever the store holds, a few rounds of
// planning leave nothing to plan. No plan modifies its input, and no budget is
// exceeded.
func TestPlansConverge(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		v := drawView(t)
		made, had := map[snapshot.Key]int{}, len(v.Tasks)
		var why []string
		for round := 0; ; round++ {
			before := View{Service: v.Service.Copy()}
			for _, x := range v.Tasks {
				before.Tasks = append(before.Tasks, x.Copy())
			}
			result := Plan(v, epoch)
			changes, next := result.Changes, result.Next
			if !reflect.DeepEqual(before.Service, v.Service) || !reflect.DeepEqual(before.Tasks, slices.Clone(v.Tasks)) {
				t.Fatal("the plan modified the view it was given")
			}
			if len(changes) == 0 {
				if !next.IsZero() && !next.After(epoch) {
					t.Fatalf("the next pass is due at %v, which is already past", next)
				}
				break
			}
			if round == maxRounds {
				t.Fatalf("there are still changes to plan: %+v", changes)
			}
			for _, c := range changes {
				why = append(why, c.Reason)
				for _, x := range c.Create {
					made[snapshot.Key{Number: x.Slot, NodeID: x.NodeID}]++
					if p := restart.PolicyOf(x); p.Max > 0 && p.Window == 0 && tallyOf(x).Count > p.Max {
						t.Fatalf("attempt %d of %d", tallyOf(x).Count, p.Max)
					}
				}
				v = applied(v, c)
			}
		}
		for key, n := range made {
			if n > had+2 { // one for each it had, plus one for a rollout and one for its rollback
				t.Fatalf("%d tasks were created in slot %v, which had %d: %q", n, key, had, why)
			}
		}
	})
}

// TestUnknownOutcome checks that a write that commits after a new leader took
// over leads to no second successor, and counts once (case store-2).
func TestUnknownOutcome(t *testing.T) {
	for _, change := range []bool{false, true} {
		simulate(t, 1, func(s *sim) {
			s.create(simSpec(1, withRestarts(3, 0, 0)))
			s.awaitServing("v1", 1)
			s.prop.mu.Lock()
			unknown := 3
			s.prop.fault = func() int {
				if unknown--; unknown >= 0 {
					return 2
				}
				return 0
			}
			s.prop.mu.Unlock()
			s.fail(s.serving()[0])
			if change {
				s.newLeader()
			}
			time.Sleep(10 * time.Second)
			if made := s.watch.made(1); made != 2 || len(s.serving()) != 1 {
				t.Errorf("%d tasks created\n%s", made, s.dump())
			}
			if b := s.budget(); b.Used != 1 {
				t.Errorf("the budget after one failure is %+v", b)
			}
			s.checkViolations()
		})
	}
}

// TestRefusedWrites checks that refused writes are retried until they commit
// (case store-2, without a later commit).
func TestRefusedWrites(t *testing.T) {
	simulate(t, 1, func(s *sim) {
		refuse := true
		s.prop.mu.Lock()
		s.prop.fault = func() int {
			if refuse {
				return 1
			}
			return 0
		}
		s.prop.mu.Unlock()
		err := s.store.Update(func(tx store.Tx) error {
			return store.CreateService(tx, &api.Service{ID: "web", Spec: simSpec(2, nil), SpecVersion: &api.Version{}})
		})
		if _, ok := err.(*raft.WriteError); !ok {
			t.Fatal(err)
		}
		s.prop.mu.Lock()
		refuse = false
		s.prop.mu.Unlock()
		s.create(simSpec(2, nil))
		s.prop.mu.Lock()
		refuse = true
		s.prop.mu.Unlock()
		time.Sleep(time.Minute)
		s.prop.mu.Lock()
		refuse = false
		s.prop.mu.Unlock()
		if took := s.awaitServing("v1", 2); took > 3*time.Second {
			t.Errorf("took %v, which is outside the expected range", took)
		}
	})
}

// TestSince checks whose clock is used for the time of a state.
func TestSince(t *testing.T) {
	at := func(s int) *gogotypes.Timestamp {
		if s < 0 {
			return nil
		}
		return timestamp(epoch.Add(time.Duration(s) * time.Second))
	}
	for _, c := range []struct{ own, applied, want int }{
		{10, 11, 10},
		{10, 70, 10},   // reported late, or again to a new leader
		{10, 71, 71},   // slow clock on the node, or an old report
		{12, 11, 11},   // fast clock on the node
		{10, -1, 10},   // written by the leader itself
		{-1, 11, 11},   // no time from the node
		{-1, -1, -100}, // no time at all
	} {
		got := task.Since(&api.Task{Status: api.TaskStatus{Timestamp: at(c.own), AppliedAt: at(c.applied)}})
		if c.want == -100 && !got.IsZero() || c.want >= 0 && !got.Equal(epoch.Add(time.Duration(c.want)*time.Second)) {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}

func TestJobHasNoReplicas(t *testing.T) {
	v := View{Service: serviceOf(3)}
	v.Service.Spec.Mode = &api.ServiceSpec_ReplicatedJob{ReplicatedJob: &api.ReplicatedJob{TotalCompletions: 3, MaxConcurrent: 2}}
	if changes := Plan(v, epoch).Changes; len(changes) != 2 {
		t.Errorf("planned %+v, want two tasks", changes)
	}
	if b := BudgetOf(v.Service, v.Tasks, epoch); b != nil {
		t.Errorf("unexpected budget %+v", b)
	}
}

// TestPlacementRemoved covers a service without a placement whose tasks had
// one.
func TestPlacementRemoved(t *testing.T) {
	v := View{Service: serviceOf(1), Nodes: upNodes("n1")}
	x := taskAt(1, "n1", api.TaskStateRunning, time.Hour)
	x.SpecVersion.Index = 3
	x.Spec.Placement = &api.Placement{Constraints: []string{"node.labels.disk==fast"}}
	v.Tasks = []*api.Task{x}
	if snapshot.New(v, epoch).Tasks[0].Outdated {
		t.Error("a task on a suitable node would be replaced")
	}
}

// TestStartLimit checks the formula of the start deadline, and that no setting
// overflows it.
func TestStartLimit(t *testing.T) {
	longest := gogotypes.DurationProto(1<<63 - 1)
	for _, c := range []struct {
		check *api.HealthConfig
		want  time.Duration
	}{
		{nil, task.StartLimit},
		{&api.HealthConfig{Test: []string{"NONE"}}, task.StartLimit},
		{&api.HealthConfig{Test: []string{"CMD", "x"}}, task.StartLimit + 3*time.Minute},
		{&api.HealthConfig{Test: []string{"CMD", "x"}, Interval: seconds(5), Timeout: seconds(3), Retries: 2, StartPeriod: seconds(40)}, task.StartLimit + 59*time.Second},
		// The probe's own verdict comes later than StartPeriod plus retries
		// cycles: the waits before it are longer than the interval, or a cycle
		// lasts a long timeout.
		{&api.HealthConfig{Test: []string{"CMD", "x"}, Interval: seconds(5), Timeout: seconds(30), Retries: 3, StartInterval: seconds(60)}, task.StartLimit + 270*time.Second},
		{&api.HealthConfig{Test: []string{"CMD", "x"}, Interval: seconds(5), Timeout: seconds(120), Retries: 2, StartPeriod: seconds(10)}, task.StartLimit + (10+125+125+120)*time.Second},
	} {
		x := taskAt(1, "n1", api.TaskStateStarting, 0)
		x.Spec.GetContainer().Healthcheck = c.check
		if got := task.StartBound(x); got != c.want {
			t.Errorf("%v: limit %v, want %v", c.check, got, c.want)
		}
	}
	x := taskAt(1, "n1", api.TaskStateStarting, 0)
	x.Spec.GetContainer().Healthcheck = &api.HealthConfig{
		Test: []string{"CMD", "x"}, Interval: longest, Timeout: longest, StartPeriod: longest, Retries: 1<<31 - 1,
	}
	if got := task.StartBound(x); got <= 0 {
		t.Errorf("the limit overflowed: %v", got)
	}
	x.Spec.GetContainer().Healthcheck, x.Spec.GetContainer().Labels = nil, map[string]string{"satl.health.inherit": "true"}
	x.Status.Err = "starting: the HEALTHCHECK of its image may take up to 2h0m0s"
	if got := task.StartBound(x); got != task.StartLimit+2*time.Hour {
		t.Errorf("limit %v, want the two hours that the node reports", got)
	}
}

// TestStopOfAnOlderSpec checks that a stop decided for one spec of a service
// does not take effect once the spec has changed, for example by a rollback in
// between.
func TestStopOfAnOlderSpec(t *testing.T) {
	simulate(t, 1, func(s *sim) {
		s.create(simSpec(1, nil))
		s.awaitServing("v1", 1)
		s.stopOrchestrator()
		decided := s.view()
		s.image("v2")
		running := s.serving()[0]
		change := Change{Reason: "of old", Update: []*api.Task{stop(running, time.Now())}}
		err := intent.Store(t.Context(), s.store, decided, []Change{change}, s.simLogger())
		if err != nil || s.tasks()[0].DesiredState != api.TaskStateRunning {
			t.Errorf("the old decision was applied; error %v\n%s", err, s.dump())
		}
		s.startOrchestrator()
		s.awaitServing("v2", 1)
	})
}

func TestLastAttemptFailsAsItsNodeIsDrained(t *testing.T) {
	spec := simSpec(0, global)
	withRestarts(1, 0, 0)(&spec)
	last := taskAt(0, "n1", api.TaskStateFailed, 0)
	last.Spec, last.DesiredState = *spec.Task.Copy(), api.TaskStateShutdown
	setLabel(last, restart.LabelCount, "1")
	v := View{Nodes: upNodes("n1"), Service: &api.Service{ID: "web", Spec: spec, SpecVersion: last.SpecVersion}, Tasks: []*api.Task{last}}
	changes := Plan(v, epoch).Changes
	for _, c := range changes {
		v = applied(v, c)
	}
	if _, exhausted := Exhausted(v.Tasks[0]); !exhausted || len(v.Tasks) != 1 {
		t.Errorf("planned %+v, want only the end of the budget", changes)
	}
}
