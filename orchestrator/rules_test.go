// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"math"
	"testing"
	"time"

	gogotypes "github.com/gogo/protobuf/types"
	"github.com/moby/swarmkit/v2/api"

	"satld/healthcheck"
	"satld/internal/model/restart"
	"satld/internal/model/taskstate"
	"satld/orchestrator/internal/snapshot"
	"satld/orchestrator/internal/specs"
	"satld/orchestrator/task"
)

// stoppingTask returns a task that was ordered to stop some time ago and has not ended.
func stoppingTask(slot uint64, node string, ago time.Duration) *api.Task {
	t := stop(taskAt(slot, node, api.TaskStateRunning, time.Hour), epoch.Add(-ago))
	t.ID += "-told"
	return t
}

// TestSuccessorWaitsForStop checks that a successor waits for the task before it,
// which may hold its ports and files. The wait lasts at most the pool wait, the drain, the
// grace period and a minute, and is skipped if the end cannot be observed.
func TestSuccessorWaitsForStop(t *testing.T) {
	const waits = healthcheck.PoolWait + healthcheck.DrainBound
	withGrace := func(o *api.Task, d time.Duration) *api.Task {
		o.Spec.GetContainer().StopGracePeriod = gogotypes.DurationProto(d)
		return o
	}
	unlabelled := stoppingTask(1, "n1", 0)
	delete(unlabelled.Annotations.Labels, taskstate.LabelStopped)
	removed := remove(taskAt(1, "n1", api.TaskStateRunning, time.Hour), epoch.Add(-20*time.Second))
	removed.ID += "-removed"
	dead := stoppingTask(1, "n1", 5*time.Second)
	dead.Status.State = api.TaskStateShutdown
	pending := stoppingTask(1, "n1", 5*time.Second)
	pending.Status.State = api.TaskStatePending
	for name, c := range map[string]struct {
		before *api.Task
		want   time.Duration // wait from now; 0: none
	}{
		"Docker's grace":           {stoppingTask(1, "n1", 20*time.Second), waits + 50*time.Second},
		"a grace of its own":       {withGrace(stoppingTask(1, "n1", 20*time.Second), 30*time.Second), waits + 70*time.Second},
		"the longest there is":     {withGrace(stoppingTask(1, "n1", 0), math.MaxInt64), math.MaxInt64},
		"a grace without end":      {withGrace(stoppingTask(1, "n1", 0), -time.Second), math.MaxInt64},
		"one that is to be gone":   {removed, waits + 50*time.Second},
		"the time is not recorded": {unlabelled, waits + 65*time.Second}, // counted from the successor's creation
		"it has ended":             {dead, 0},
		"it never came to a node":  {pending, 0},
		"its node is down":         {stoppingTask(1, "down", 5*time.Second), 0},
		"its node is gone":         {stoppingTask(1, "gone", 5*time.Second), 0},
		"it was told too long ago": {stoppingTask(1, "n1", waits+71*time.Second), 0},
	} {
		next := taskAt(1, "", api.TaskStateNew, 5*time.Second)
		next.DesiredState = api.TaskStateReady
		nodes := upNodes("n1", "down")
		nodes["down"].Status.State = api.NodeStatus_DOWN
		s := snapshot.New(View{Service: serviceOf(1), Tasks: []*api.Task{next, c.before}, Nodes: nodes}, epoch)
		until := s.Tasks[0].StopsUntil()
		if got := max(until.Sub(epoch), 0); got != c.want {
			t.Errorf("%s: waits %v, want %v", name, got, c.want)
		}
		if changes, _ := planWith(planRestarts, s.View); len(changes) != 0 != (c.want == 0) {
			t.Errorf("%s: planned %+v", name, changes)
		}
		if at, _ := s.Tasks[0].StartDeadline(); at.IsZero() != (c.want != 0) {
			t.Errorf("%s: has a start deadline although it is still waiting: %v", name, at)
		}
	}
	// A second order to stop keeps the time of the first.
	changes := Plan(View{Service: serviceOf(0), Tasks: []*api.Task{stoppingTask(1, "n1", time.Minute), taskAt(1, "n1", api.TaskStateRunning, time.Hour)}, Nodes: upNodes("n1")}, epoch).Changes
	if got := changes[0].Update[0]; got.DesiredState != api.TaskStateRemove || label(got, taskstate.LabelStopped) != formatTime(epoch.Add(-time.Minute)) {
		t.Errorf("the stop time became %s", label(got, taskstate.LabelStopped))
	}
}

// TestDeadlineRunsFromTheStop checks that the start deadline of a task that had
// to wait for its predecessor counts from the end of that one.
func TestDeadlineRunsFromTheStop(t *testing.T) {
	before := stoppingTask(1, "n1", time.Minute)
	before.Status = api.TaskStatus{State: api.TaskStateShutdown, Timestamp: timestamp(epoch.Add(-10 * time.Second))}
	next := taskAt(1, "n1", api.TaskStatePreparing, 2*time.Minute)
	s := snapshot.New(View{Service: serviceOf(1), Tasks: []*api.Task{next, before}, Nodes: upNodes("n1")}, epoch)
	if at, limit := s.Tasks[0].StartDeadline(); limit != task.PrepareLimit || at.Sub(epoch) != task.PrepareLimit-10*time.Second {
		t.Errorf("the deadline is %v from now, the limit is %v", at.Sub(epoch), limit)
	}
	// A predecessor that ended by itself does not extend the deadline.
	setLabel(before, taskstate.LabelStopped, formatTime(epoch.Add(-10*time.Second)))
	s = snapshot.New(s.View, epoch)
	if at, _ := s.Tasks[0].StartDeadline(); at.Sub(epoch) != task.PrepareLimit-2*time.Minute {
		t.Errorf("the deadline is %v from now, after a task that was not waited for", at.Sub(epoch))
	}
}

// A new leader does not judge a start by a status from before a power cut.
func TestDeadlineAfterElection(t *testing.T) {
	x := taskAt(1, "n1", api.TaskStateStarting, time.Hour)
	s := snapshot.New(View{Service: serviceOf(1), Tasks: []*api.Task{x}, Nodes: upNodes("n1"), Elected: epoch.Add(-time.Second)}, epoch)
	if at, _ := s.Tasks[0].StartDeadline(); at.Sub(epoch) != task.StartLimit-time.Second {
		t.Errorf("the deadline is %v from now", at.Sub(epoch))
	}
}

// A pull may take longer than PrepareLimit while its node reports that it goes on.
func TestDeadlineFollowsThePull(t *testing.T) {
	x := taskAt(1, "n1", api.TaskStatePreparing, time.Hour)
	x.Status.Timestamp = timestamp(epoch.Add(-time.Minute))
	for text, want := range map[string]time.Duration{"": task.PrepareLimit - time.Hour, "still getting the image after 59m0s": task.PrepareLimit - time.Minute} {
		x.Status.Err = text
		s := snapshot.New(View{Service: serviceOf(1), Tasks: []*api.Task{x}, Nodes: upNodes("n1")}, epoch)
		if at, _ := s.Tasks[0].StartDeadline(); at.Sub(epoch) != want {
			t.Errorf("%q: the deadline is %v from now, want %v", text, at.Sub(epoch), want)
		}
	}
}

// TestEarly checks that a restart that fails before it is due is not retried
// earlier, not even on another node or while the service is being updated.
func TestEarly(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*api.Task)
		want   bool
	}{
		"rejected":               {nil, true},
		"failed":                 {func(x *api.Task) { x.Status.State = api.TaskStateFailed }, true},
		"of an older spec":       {withOlderSpec, true},
		"its node is down":       {func(x *api.Task) { x.NodeID = "down" }, true},
		"due":                    {func(x *api.Task) { setLabel(x, taskstate.LabelDue, formatTime(epoch)) }, false},
		"it was due before":      {func(x *api.Task) { x.DesiredState = api.TaskStateRunning }, false},
		"still preparing":        {func(x *api.Task) { x.Status.State = api.TaskStatePreparing }, false},
		"taken off by its node":  {func(x *api.Task) { x.Status.Message = "task rejected by constraint enforcer" }, false},
		"told to stop meanwhile": {func(x *api.Task) { x.DesiredState = api.TaskStateShutdown }, false},
	} {
		x := taskAt(1, "n1", api.TaskStateRejected, 0)
		x.DesiredState = api.TaskStateReady
		setLabel(x, taskstate.LabelDue, formatTime(epoch.Add(10*time.Second)))
		if c.change != nil {
			c.change(x)
		}
		nodes := upNodes("n1", "down")
		nodes["down"].Status.State = api.NodeStatus_DOWN
		s := snapshot.New(View{Service: serviceOf(1), Tasks: []*api.Task{x}, Nodes: nodes}, epoch)
		changes, next := planWith(planRestarts, s.View)
		if got := ended(x) && len(changes) == 0 && next.Equal(epoch.Add(10*time.Second)); got != c.want {
			t.Errorf("%s: early is %t, planned %+v, next pass at %v", name, got, changes, next)
		}
	}
}

// TestTwoWaitingTasks checks that, of two tasks waiting in a slot, the one of
// the new spec is not started in place of the other until the rollout stops
// that one: what the new task needs may not be available yet.
func TestTwoWaitingTasks(t *testing.T) {
	for name, c := range map[string]struct {
		next, other func(*api.Task)
		order       api.UpdateConfig_UpdateOrder
		want        bool
	}{
		"new beside old":                {nil, withOlderSpec, api.UpdateConfig_STOP_FIRST, false},
		"old beside new":                {withOlderSpec, nil, api.UpdateConfig_STOP_FIRST, true},
		"both new":                      {nil, nil, api.UpdateConfig_STOP_FIRST, true},
		"both old":                      {withOlderSpec, withOlderSpec, api.UpdateConfig_STOP_FIRST, true},
		"the other runs":                {nil, func(x *api.Task) { x.DesiredState = api.TaskStateRunning }, api.UpdateConfig_STOP_FIRST, false},
		"new beside old, started first": {nil, withOlderSpec, api.UpdateConfig_START_FIRST, true},
	} {
		service := serviceOf(1)
		service.Spec.Update.Order = c.order
		next, other := taskAt(1, "n1", api.TaskStatePreparing, 0), taskAt(1, "n1", api.TaskStateReady, time.Minute)
		other.ID += "-other"
		for x, change := range map[*api.Task]func(*api.Task){next: c.next, other: c.other} {
			if x.DesiredState = api.TaskStateReady; change != nil {
				change(x)
			}
		}
		s := snapshot.New(View{Service: service, Tasks: []*api.Task{next, other}, Nodes: upNodes("n1")}, epoch)
		if got := !blocked(s, s.Tasks[0]); got != c.want {
			t.Errorf("%s: may start is %t", name, got)
		}
	}
}

// TestExceeds checks that a rollout continues while the share of failed slots
// is within its limit.
func TestExceeds(t *testing.T) {
	for _, c := range []struct {
		action          api.UpdateConfig_FailureAction
		ratio           float32
		failures, total int
		want            bool
	}{
		{api.UpdateConfig_PAUSE, 0, 0, 0, false},
		{api.UpdateConfig_PAUSE, 0, 0, 4, false},
		{api.UpdateConfig_PAUSE, 0, 1, 100, true},
		{api.UpdateConfig_PAUSE, 0.25, 1, 4, false},
		{api.UpdateConfig_ROLLBACK, 0.25, 2, 4, true},
		{api.UpdateConfig_ROLLBACK, 1, 4, 4, false},
		{api.UpdateConfig_CONTINUE, 0, 4, 4, false},
	} {
		if got := (specs.Config{Action: c.action, Ratio: c.ratio}).Exceeds(c.failures, c.total); got != c.want {
			t.Errorf("%+v: got %t", c, got)
		}
	}
}

// TestRestartKeepsOldSpec checks that a task that fails during an update is
// restarted with its own spec, including its ports and labels.
func TestRestartKeepsOldSpec(t *testing.T) {
	service := serviceOf(1)
	service.Spec.Task.GetContainer().Image = "v2"
	service.Spec.Annotations.Labels = map[string]string{"of": "v2"}
	service.Spec.Endpoint = &api.EndpointSpec{Ports: []*api.PortConfig{{TargetPort: 2}}}
	service.SpecVersion = &api.Version{Index: 8}
	old := taskAt(1, "n1", api.TaskStateFailed, 0)
	old.ServiceAnnotations = api.Annotations{Name: "web", Labels: map[string]string{"of": "v1"}}
	old.Endpoint = &api.Endpoint{Spec: &api.EndpointSpec{Ports: []*api.PortConfig{{TargetPort: 1}}}}
	s := snapshot.New(View{Service: service, Tasks: []*api.Task{old}, Nodes: upNodes("n1")}, epoch)
	next := s.Again(s.Tasks[0], snapshot.Key{Number: 1})
	if next.Spec.GetContainer().Image != "v1" || next.ServiceAnnotations.Labels["of"] != "v1" || next.Endpoint.Spec.Ports[0].TargetPort != 1 ||
		!specs.SameVersion(next.SpecVersion, old.SpecVersion) || next.DesiredState != api.TaskStateReady {
		t.Errorf("wrong successor: %+v", next)
	}
	if service.Spec.Task.GetContainer().Image != "v2" || service.SpecVersion.Index != 8 {
		t.Error("the service was modified")
	}
}

// TestBudgetText checks the text that says how a budget was used up.
func TestBudgetText(t *testing.T) {
	for want, p := range map[string]restart.Policy{
		"1 attempt": {Max: 1}, "3 attempts in 1m": {Max: 3, Window: time.Minute},
		"2 attempts in 2h": {Max: 2, Window: 2 * time.Hour}, "2 attempts in 1h0m30s": {Max: 2, Window: time.Hour + 30*time.Second},
	} {
		if got := task.DescribeBudget(p); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

// TestTallyIsInherited checks that failure times within the window are passed
// from task to task.
func TestTallyIsInherited(t *testing.T) {
	p := restart.Policy{Max: 3, Window: time.Minute}
	used := restart.Tally{}
	for i, ago := range []time.Duration{90 * time.Second, 50 * time.Second, 10 * time.Second} {
		x := taskAt(1, "n1", api.TaskStateFailed, 0)
		taskstate.Update(x, func(state *taskstate.State) { state.Restart.Used = used.Plus(p, epoch.Add(-ago)) })
		if used = tallyOf(x); used.Count != uint64(i+1) {
			t.Errorf("the count is %d after %d failures", used.Count, i+1)
		}
	}
	if got := used.Used(p, epoch); got != 2 || used.Exhausted(p, epoch) {
		t.Errorf("%d failures count within the window", got)
	}
	if !used.Plus(p, epoch).Exhausted(p, epoch) {
		t.Error("the budget is not exhausted after three failures within the window")
	}
}

// The newest task of a slot can be the restart of an old one.
func TestEmptiedSlotOfARolloutIsFilled(t *testing.T) {
	service := serviceOf(1)
	service.UpdateStatus = &api.UpdateStatus{State: api.UpdateStatus_UPDATING, StartedAt: timestamp(epoch.Add(-time.Hour))}
	next, old := stop(taskAt(1, "n1", api.TaskStateShutdown, time.Hour), epoch), stop(taskAt(1, "n1", api.TaskStateShutdown, time.Minute), epoch)
	old.ID += "-old"
	withOlderSpec(old)
	setLabel(next, taskstate.LabelRollout, rolloutID(service))
	if changes := Plan(View{Service: service, Tasks: []*api.Task{next, old}, Nodes: upNodes("n1")}, epoch).Changes; len(changes) != 1 || len(changes[0].Create) != 1 {
		t.Errorf("planned %+v", changes)
	}
}
