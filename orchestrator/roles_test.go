// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"slices"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/condition"
	"satld/internal/model/taskstate"
	"satld/orchestrator/internal/cause"
	"satld/orchestrator/internal/intent"
	"satld/orchestrator/internal/snapshot"
	"satld/orchestrator/task"
)

func TestRoles(t *testing.T) {
	const run = api.TaskStateRunning
	failing := func(x *api.Task) { condition.Condition{Health: condition.Failing}.Put(&x.Status) }
	unproven := func(x *api.Task) { setLabel(x, taskstate.LabelRollout, "r") }
	for name, c := range map[string]struct {
		state          api.TaskState
		node           string
		change         func(*api.Task)
		role, reported snapshot.Role
	}{
		"serves":                    {run, "n1", nil, snapshot.Serving, snapshot.Serving},
		"is unproven":               {run, "n1", unproven, snapshot.OnTrial, snapshot.Serving},
		"served when last heard":    {run, "down", nil, snapshot.Silent, snapshot.Serving},
		"does not answer":           {run, "lost", unproven, snapshot.Silent, snapshot.Serving},
		"started when last heard":   {api.TaskStateStarting, "down", nil, snapshot.Silent, snapshot.Starting},
		"was told to stop":          {run, "down", func(x *api.Task) { x.DesiredState = api.TaskStateShutdown }, snapshot.Leaving, snapshot.Serving},
		"has lost its node":         {run, "gone", nil, snapshot.Leaving, snapshot.Serving},
		"is unhealthy":              {run, "n1", failing, snapshot.Withdrawn, snapshot.Withdrawn},
		"starts":                    {api.TaskStateStarting, "n1", nil, snapshot.Starting, snapshot.Starting},
		"is prepared":               {api.TaskStatePreparing, "n1", nil, snapshot.Pending, snapshot.Pending},
		"has failed on a down node": {api.TaskStateFailed, "down", nil, snapshot.Ended, snapshot.Ended},
	} {
		x := taskAt(1, c.node, c.state, time.Minute)
		if c.change != nil {
			c.change(x)
		}
		v := View{Service: serviceOf(2), Tasks: []*api.Task{x}, Nodes: upNodes("n1", "down", "lost"), Unreachable: map[string]bool{x.ID: c.node == "lost"}}
		v.Nodes["down"].Status.State = api.NodeStatus_DOWN
		if got := snapshot.New(v, epoch).Tasks[0]; got.Role != c.role || got.Reported != c.reported {
			t.Errorf("a task that %s: role %d, reported %d; want %d, %d", name, got.Role, got.Reported, c.role, c.reported)
		}
	}
}

// Planners read roles in the place of SwarmKit's states, so these must agree in each corner.
func TestRolesAgreeWithStates(t *testing.T) {
	for number := range api.TaskState_name {
		for desired := range api.TaskState_name {
			for _, node := range []string{"", "n1", "down", "gone"} {
				for _, health := range []condition.Condition{{}, {Health: condition.Failing}} {
					x := taskAt(1, node, api.TaskState(number), time.Minute)
					x.DesiredState = api.TaskState(desired)
					health.Put(&x.Status)
					v := View{Service: serviceOf(2), Tasks: []*api.Task{x}, Nodes: upNodes("n1", "down")}
					v.Nodes["down"].Status.State = api.NodeStatus_DOWN
					checkRoleAgrees(t, snapshot.New(v, epoch).Tasks[0])
				}
			}
		}
	}
}

func checkRoleAgrees(t *testing.T, x *snapshot.Task) {
	t.Helper()
	state, desired := x.Status.State, x.DesiredState
	pending := x.Reported == snapshot.Pending
	for fact, agrees := range map[string]bool{
		"the role Ended": (x.Role == snapshot.Ended) == (state > api.TaskStateRunning),
		"Ended":          (x.Reported == snapshot.Ended) == (state > api.TaskStateRunning),
		"Pending":        pending == (state < api.TaskStateStarting),
		"Starting":       (x.Reported == snapshot.Starting) == (state == api.TaskStateStarting),
		"Serving":        (x.Reported == snapshot.Serving) == condition.Serving(x.Task),
		"ReportedRole":   snapshot.ReportedRole(x.Task) == x.Reported,
		"Runs":           x.Runs() == (state == api.TaskStateRunning),
		"Placed":         task.Placed(x.Task) == (state > api.TaskStatePending),
		"Prepared":       (pending && task.Prepared(x.Task)) == (state == api.TaskStateReady),
		"Occupies":       task.Occupies(x.Task) == (state >= api.TaskStateAssigned && state <= api.TaskStateRunning),
		"ToldToWait":     task.ToldToWait(x.Task) == (!x.ToldToRun() && !task.ToldToStop(x.Task)),
		"Canceled":       task.Canceled(x.Task) == (desired >= api.TaskStateShutdown),
	} {
		if !agrees {
			t.Errorf("%s is wrong for a task that is %v, should be %v, and has the node %q", fact, state, x.DesiredState, x.NodeID)
		}
	}
}

// servingView returns a service whose replicas all serve on n1.
func servingView(spec api.ServiceSpec) View {
	v := View{Service: &api.Service{ID: "web", Spec: spec, SpecVersion: &api.Version{Index: 7}}, Nodes: upNodes("n1"), Unreachable: map[string]bool{}}
	for slot := range spec.GetReplicated().Replicas {
		x := taskAt(slot+1, "n1", api.TaskStateRunning, time.Hour)
		x.Spec = spec.Task
		v.Tasks = append(v.Tasks, x)
	}
	return v
}

// The examples in the comments of package guard.
func TestGuardRefusesWithReasons(t *testing.T) {
	const last, another = "it is the last serving task", "another member stops first"
	const majority = "to keep a majority of the members serving, it waits for .4, .5"
	for name, c := range map[string]struct {
		spec    api.ServiceSpec
		silent  []int // indexes of the tasks whose nodes do not answer
		refused []string
	}{
		"three serve":         {simSpec(3, nil), nil, []string{last}},
		"one of three serves": {simSpec(3, nil), []int{0, 1}, []string{last}},
		"two are silent":      {simSpec(2, nil), []int{0, 1}, []string{last, last}},
		"five members":        {specWith(5, withMembers), nil, []string{another, another, another, another}},
		"three of five":       {specWith(5, withMembers), []int{3, 4}, []string{majority, majority, majority}},
	} {
		v := servingView(c.spec)
		for _, i := range c.silent {
			if v.Unreachable[v.Tasks[i].ID] = true; len(v.Tasks) == 5 {
				v.Tasks[i].Status.State = api.TaskStateFailed
			}
		}
		s := snapshot.New(v, epoch)
		var stops []intent.Intent
		for _, x := range s.Tasks {
			stops = append(stops, intent.StopOf(cause.Evicted, x))
		}
		result := intent.Execute(s, stops...)
		var refused []string
		for _, r := range result.Refusals {
			refused = append(refused, r.String())
		}
		if !slices.Equal(refused, c.refused) || len(result.Changes) != len(stops)-len(refused) {
			t.Errorf("%s: %d stops, and the refusals %q, want %q", name, len(result.Changes), refused, c.refused)
		}
	}
}

func TestStopWaitsForItsDeadline(t *testing.T) {
	s := snapshot.New(servingView(simSpec(2, nil)), epoch)
	for wait, stops := range map[time.Duration]int{time.Second: 0, 0: 1} {
		stop := intent.StopOf(cause.Interrupted, s.Tasks[0])
		stop.Deadline = epoch.Add(wait)
		if result := intent.Execute(s, stop); len(result.Changes) != stops || result.Next.Equal(stop.Deadline) != (stops == 0) {
			t.Errorf("%v before the deadline: %+v", wait, result)
		}
	}
}
