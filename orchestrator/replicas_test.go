// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/condition"
	"satld/internal/model/fixedaddr"
	"satld/internal/model/replica"
	"satld/internal/model/taskstate"
	"satld/orchestrator/internal/intent"
)

var epoch = time.Unix(1_700_000_000, 0)

// taskAt returns a task for tables, with its slot, node, state and age.
func taskAt(slot uint64, node string, state api.TaskState, age time.Duration) *api.Task {
	spec := simSpec(1, nil)
	t := &api.Task{
		ID: fmt.Sprintf("t%d%s", slot, node), ServiceID: "web", Slot: slot, NodeID: node, Spec: spec.Task,
		SpecVersion: &api.Version{Index: 7}, DesiredState: api.TaskStateRunning,
		Status: api.TaskStatus{State: state, Timestamp: timestamp(epoch.Add(-age))},
	}
	t.Meta.CreatedAt = timestamp(epoch.Add(-age))
	return t
}

// withOlderSpec turns t into a task of an older spec.
func withOlderSpec(t *api.Task) { t.Spec.GetContainer().Image, t.SpecVersion.Index = "v0", 3 }

func serviceOf(replicas uint64) *api.Service {
	return &api.Service{ID: "web", Spec: simSpec(replicas, nil), SpecVersion: &api.Version{Index: 7}}
}

func upNodes(names ...string) map[string]*api.Node {
	out := map[string]*api.Node{}
	for _, n := range names {
		out[n] = simNode(n)
	}
	return out
}

// TestScaleDownTakesTheWorst checks the order in which tasks are removed:
// failed, pending, starting, withdrawn, then serving ones. Among equals, tasks
// of an older spec go first, then those on the fullest node, then the newest.
func TestScaleDownTakesTheWorst(t *testing.T) {
	with := func(t *api.Task, change func(*api.Task)) *api.Task { change(t); return t }
	withdrawn := func(t *api.Task) { t.Status.Err = "withdrawn: unhealthy" }
	exhausted := func(t *api.Task) {
		t.DesiredState = api.TaskStateShutdown
		setLabel(t, taskstate.LabelExhausted, "1 attempt")
	}
	again := func(t *api.Task) {
		t.DesiredState = api.TaskStateReady
		setLabel(t, taskstate.LabelDue, formatTime(epoch))
	}
	run := api.TaskStateRunning
	for _, c := range []struct {
		name  string
		tasks []*api.Task
		want  []uint64 // slots in the order of removal
	}{
		{"by state", []*api.Task{
			taskAt(1, "n1", run, time.Hour), with(taskAt(2, "n1", run, time.Hour), withdrawn), taskAt(3, "n1", api.TaskStateStarting, time.Hour),
			taskAt(4, "", api.TaskStatePending, time.Hour), with(taskAt(5, "n1", api.TaskStateFailed, time.Hour), exhausted),
		}, []uint64{5, 4, 3, 2, 1}},
		{"a restart before one that was never tried", []*api.Task{
			taskAt(1, "", api.TaskStatePending, time.Hour), with(taskAt(2, "", api.TaskStatePending, 2*time.Hour), again),
		}, []uint64{2, 1}},
		{"newest", []*api.Task{
			taskAt(1, "n1", run, time.Minute), taskAt(2, "n1", run, time.Hour), taskAt(3, "n1", run, time.Second),
		}, []uint64{3, 1, 2}},
		{"nodes stay even", []*api.Task{
			taskAt(1, "n1", run, 5*time.Hour), taskAt(2, "n1", run, 4*time.Hour), taskAt(3, "n1", run, 3*time.Hour), taskAt(4, "n2", run, time.Minute),
		}, []uint64{3, 2, 4, 1}},
		{"an older spec first", []*api.Task{
			taskAt(1, "n1", run, time.Minute), with(taskAt(2, "n1", run, time.Hour), withOlderSpec),
		}, []uint64{2, 1}},
	} {
		for n := range c.tasks {
			v := View{Service: serviceOf(uint64(n)), Tasks: c.tasks, Nodes: upNodes("n1", "n2")}
			got := surplusOf(v)
			want := slices.Clone(c.want[:len(c.tasks)-n])
			slices.Sort(want)
			if !slices.Equal(got, want) {
				t.Errorf("%s, scaled to %d: removed slots %v, want %v", c.name, n, got, want)
			}
		}
	}
}

// TestScale checks that scaling adds or removes tasks and leaves the others
// alone.
func TestScale(t *testing.T) {
	simulate(t, 3, func(s *sim) {
		s.create(simSpec(3, nil))
		s.awaitServing("v1", 3)
		for _, n := range []uint64{6, 2, 0, 4} {
			before := ids(s.serving())
			s.change(func(spec *api.ServiceSpec) { spec.GetReplicated().Replicas = n })
			s.awaitServing("v1", int(n))
			time.Sleep(10 * time.Second)
			after := ids(s.serving())
			kept := slices.DeleteFunc(slices.Clone(before), func(id string) bool { return !slices.Contains(after, id) })
			if len(kept) != min(len(before), len(after)) {
				t.Errorf("scaled from %d to %d tasks: only %d were kept", len(before), len(after), len(kept))
			}
			if all := len(s.tasks()); all != int(n) {
				t.Errorf("%d tasks are left, want %d", all, n)
			}
		}
		s.checkViolations()
	})
}

func global(spec *api.ServiceSpec) {
	spec.Mode = &api.ServiceSpec_Global{Global: &api.GlobalService{}}
}

// nodesOf returns the sorted nodes of the serving tasks.
func (s *sim) nodesOf() (out []string) {
	for _, t := range s.serving() {
		out = append(out, t.NodeID)
	}
	slices.Sort(out)
	return out
}

// TestGlobal checks that a global service has one task on each eligible node.
func TestGlobal(t *testing.T) {
	simulate(t, 3, func(s *sim) {
		at := func(nodes ...string) {
			t.Helper()
			s.await(time.Minute, fmt.Sprint("it serves on ", nodes), func() bool { return slices.Equal(s.nodesOf(), nodes) })
		}
		s.create(simSpec(0, func(spec *api.ServiceSpec) { global(spec); withRestarts(1, 0, 0)(spec) }))
		at("n1", "n2", "n3")
		s.availability("n1", api.NodeAvailabilityDrain)
		at("n2", "n3")
		s.availability("n1", api.NodeAvailabilityActive)
		at("n1", "n2", "n3")
		s.down("n2")
		at("n1", "n3")
		s.up("n2")
		at("n1", "n2", "n3")
		s.update(func(tx store.Tx) error { return store.CreateNode(tx, simNode("n4")) })
		at("n1", "n2", "n3", "n4")
		s.update(func(tx store.Tx) error { return store.DeleteNode(tx, "n4") })
		s.await(time.Minute, "no task names the node that is gone", func() bool {
			return !slices.ContainsFunc(s.tasks(), func(x *api.Task) bool { return x.NodeID == "n4" })
		})
		// A constraint on a node's label decides.
		s.node("n3", func(n *api.Node) { n.Spec.Annotations.Labels = map[string]string{"disk": "fast"} })
		s.change(func(spec *api.ServiceSpec) {
			spec.Task.Placement = &api.Placement{Constraints: []string{"node.labels.disk==fast"}}
		})
		at("n3")
		s.change(func(spec *api.ServiceSpec) { spec.Task.Placement = nil })
		at("n1", "n2", "n3")
		// A paused node keeps its task and gets no new one.
		s.availability("n1", api.NodeAvailabilityPause)
		before := s.serving()
		s.image("v2")
		s.awaitServing("v2", 2)
		time.Sleep(20 * time.Second)
		for _, x := range before {
			if x.NodeID == "n1" && !slices.Contains(ids(s.serving()), x.ID) {
				t.Error("the task on the paused node was replaced")
			}
		}
		s.availability("n1", api.NodeAvailabilityActive)
		s.awaitServing("v2", 3)
		// Each node has its own budget.
		for range 2 {
			s.await(time.Minute, "three serve", func() bool { return len(s.serving()) == 3 })
			for _, x := range s.serving() {
				if x.NodeID == "n2" {
					s.fail(x)
				}
			}
			s.newLeader()
			time.Sleep(time.Second)
		}
		time.Sleep(time.Minute)
		at("n1", "n3")
		s.checkViolations()
	})
}

// TestRemoval checks that the tasks of a removed service are removed too, even
// those whose node is down and cannot report.
func TestRemoval(t *testing.T) {
	simulate(t, 2, func(s *sim) {
		s.create(simSpec(4, nil))
		s.awaitServing("v1", 4)
		s.down("n2")
		s.update(func(tx store.Tx) error { return store.DeleteService(tx, "web") })
		s.await(10*time.Second, "no task is left", func() bool { return len(s.tasks()) == 0 })
	})
}

// A new service with the same fixed address must find the task that may still use it.
func TestRemovalKeepsTaskWithFixedAddress(t *testing.T) {
	simulate(t, 1, func(s *sim) {
		s.create(simSpec(1, func(spec *api.ServiceSpec) {
			spec.Task.Networks = []*api.NetworkAttachmentConfig{{Target: "net", DriverAttachmentOpts: map[string]string{fixedaddr.OptionIPv4: "10.1.0.20"}}}
		}))
		s.awaitServing("v1", 1)
		s.down("n1")
		s.update(func(tx store.Tx) error { return store.DeleteService(tx, "web") })
		s.await(10*time.Second, "only that task is left", func() bool {
			tasks := s.tasks()
			return len(tasks) == 1 && tasks[0].NodeID == "n1" && tasks[0].DesiredState == api.TaskStateRemove
		})
		s.update(func(tx store.Tx) error { return store.DeleteNode(tx, "n1") })
		s.await(10*time.Second, "no task is left", func() bool { return len(s.tasks()) == 0 })
	})
}

// TestRemovalBetweenLeaders is like TestRemoval for a service that was removed while
// there was no leader.
func TestRemovalBetweenLeaders(t *testing.T) {
	simulate(t, 2, func(s *sim) {
		s.create(simSpec(4, nil))
		s.awaitServing("v1", 4)
		s.stopOrchestrator()
		s.update(func(tx store.Tx) error { return store.DeleteService(tx, "web") })
		s.startOrchestrator()
		s.await(10*time.Second, "no task is left", func() bool { return len(s.tasks()) == 0 })
	})
}

// TestEnforcer checks that a task stopped because its node is no longer
// eligible costs no attempt.
func TestEnforcer(t *testing.T) {
	simulate(t, 2, func(s *sim) {
		for _, n := range []string{"n1", "n2"} {
			s.node(n, func(n *api.Node) { n.Spec.Annotations.Labels = map[string]string{"web": "yes"} })
		}
		s.create(simSpec(2, func(spec *api.ServiceSpec) {
			spec.Task.Placement = &api.Placement{Constraints: []string{"node.labels.web==yes"}}
			withRestarts(1, 0, 0)(spec)
		}))
		s.awaitServing("v1", 2)
		s.node("n1", func(n *api.Node) { n.Spec.Annotations.Labels = nil })
		s.await(time.Minute, "both serve on the other", func() bool { return slices.Equal(s.nodesOf(), []string{"n2", "n2"}) })
		for _, b := range BudgetOf(s.service(), s.tasks(), time.Now()) {
			if b.Total != 0 {
				t.Errorf("unexpected budget %+v", b)
			}
		}
		s.checkViolations()
	})
}

func filled(v View) []Change {
	changes, _ := planWith(planReplicas, v)
	return changes
}

// TestManyReplicas checks that a pass fills a limited number of slots. Each new
// task triggers another pass, which continues where the last one ended.
func TestManyReplicas(t *testing.T) {
	v := View{Service: serviceOf(2*intent.MaxCreated + 50), Nodes: upNodes("n1")}
	for _, want := range []int{intent.MaxCreated, intent.MaxCreated, 50, 0} {
		changes := filled(v)
		if len(changes) != want {
			t.Errorf("%d changes in one pass over %d tasks, want %d", len(changes), len(v.Tasks), want)
		}
		for _, c := range changes {
			v.Tasks = append(v.Tasks, c.Create...)
		}
	}
}

// TestTaskCreatedDuringRollout checks that a task that fills a slot whose version has not
// proved itself is monitored by the current rollout.
func TestTaskCreatedDuringRollout(t *testing.T) {
	for _, c := range []struct {
		name   string
		state  api.UpdateStatus_UpdateState
		labels []string // labels of the slot's last task
		want   bool
	}{
		{"unproven", api.UpdateStatus_UPDATING, []string{taskstate.LabelRollout}, true},
		{"unproven, rolled back", api.UpdateStatus_ROLLBACK_STARTED, []string{taskstate.LabelRollout}, true},
		{"proven", api.UpdateStatus_UPDATING, []string{taskstate.LabelRollout, taskstate.LabelProven}, false},
		{"of no rollout", api.UpdateStatus_UPDATING, nil, false},
		{"the rollout is over", api.UpdateStatus_COMPLETED, []string{taskstate.LabelRollout}, false},
	} {
		x := taskAt(1, "n1", api.TaskStateShutdown, time.Hour)
		x.DesiredState = api.TaskStateShutdown
		for _, l := range c.labels {
			setLabel(x, l, formatTime(epoch.Add(-time.Hour))) // also the ID of an earlier rollout
		}
		v := View{Service: serviceOf(1), Tasks: []*api.Task{x}, Nodes: upNodes("n1")}
		v.Service.UpdateStatus = &api.UpdateStatus{State: c.state, StartedAt: timestamp(epoch)}
		changes := filled(v)
		want := ""
		if c.want {
			want = rolloutID(v.Service)
		}
		if len(changes) != 1 || label(changes[0].Create[0], taskstate.LabelRollout) != want {
			t.Errorf("%s: planned %+v", c.name, changes)
		}
		// A slot with only a removed task left has no version.
		v.Tasks = []*api.Task{remove(x, epoch)}
		if next := filled(v)[0].Create[0]; label(next, taskstate.LabelRollout) != "" {
			t.Errorf("%s, task removed: planned %+v", c.name, next)
		}
	}
}

func TestScaleDownKeepsDataDuringRestart(t *testing.T) {
	id := replica.NewID()
	crashed, successor := taskAt(1, "n1", api.TaskStateFailed, time.Minute), taskAt(1, "", api.TaskStateNew, 0)
	crashed.DesiredState, successor.DesiredState, successor.ID = api.TaskStateShutdown, api.TaskStateReady, "successor"
	crashed.Annotations.Labels = id.Put(map[string]string{replica.LabelVolumes: replica.Volumes{"/data": "volume"}.String()})
	successor.Annotations.Labels = id.Put(nil)
	v := View{Service: serviceOf(1), Nodes: upNodes("n1"), Tasks: []*api.Task{crashed, successor, taskAt(2, "n1", api.TaskStateRunning, time.Hour)}}
	if surplus := surplusOf(v); !slices.Equal(surplus, []uint64{2}) {
		t.Errorf("surplus slots: %v, want the one without the data", surplus)
	}
}

func TestScaleDownKeepsBusyTaskBesideBrokenOne(t *testing.T) {
	broken := condition.Condition{Health: condition.Failing}
	stalled := condition.Condition{Health: condition.Failing, Stalled: true}
	busy := condition.Condition{Health: condition.Failing, Overload: condition.ProbeTimesOut}
	for _, c := range []struct{ goes, stays condition.Condition }{{broken, stalled}, {broken, busy}, {goes: busy}} {
		goes, stays := taskAt(1, "n1", api.TaskStateRunning, time.Hour), taskAt(2, "n2", api.TaskStateRunning, time.Minute)
		c.goes.Put(&goes.Status)
		c.stays.Put(&stays.Status)
		surplus := surplusOf(View{Service: serviceOf(1), Tasks: []*api.Task{goes, stays}, Nodes: upNodes("n1", "n2")})
		if !slices.Equal(surplus, []uint64{1}) {
			t.Errorf("%+v: the surplus slots are %v", c, surplus)
		}
	}
}
