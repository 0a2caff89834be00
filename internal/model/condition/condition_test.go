// SPDX-License-Identifier: BSD-2-Clause

package condition

import (
	"reflect"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/restart"
)

// The texts are those of earlier releases, whose leaders must also understand ours.
func TestTraffic(t *testing.T) {
	const failure = "unhealthy: 3/3"
	for text, tc := range map[string]struct {
		c    Condition
		want Traffic
	}{
		"":                          {Condition{}, Serves},
		"withdrawn: paused":         {Condition{Holds: Paused}, Excluded},
		"withdrawn: unhealthy: 3/3": {Condition{Health: Failing}, Fallback},
		"withdrawn: unhealthy: 3/3; waiting to be replaced":                              {Condition{Health: Replaceable}, Fallback},
		"withdrawn: not ready (task set so by an operator)":                              {Condition{Holds: TaskUnready}, Excluded},
		"withdrawn: not ready (node set so by an operator)":                              {Condition{Holds: NodeUnready}, Excluded},
		"withdrawn: canary, gets no traffic until it is promoted":                        {Condition{Holds: Canary}, Standby},
		"withdrawn: unhealthy: 3/3; not counted: requires db, which has no serving task": {Condition{Health: Failing, Outage: Outage{Service: "db"}}, Fallback},
	} {
		if got, why := tc.c.Traffic(), tc.c.Why(failure); got != tc.want || why != text {
			t.Errorf("%+v: traffic %d because %q, want %d because %q", tc.c, got, why, tc.want, text)
		}
		if got := Of(&api.Task{Status: api.TaskStatus{State: api.TaskStateRunning, Err: text}}); !reflect.DeepEqual(got, tc.c) {
			t.Errorf("%q is read as %+v", text, got)
		}
	}
	for _, c := range []Condition{{Stop: Draining}, {Stop: Restarting}, {Holds: Canary, Readiness: Failing}, {Holds: NodeUnready, Health: Failing}, {Holds: Paused, Health: Pending}} {
		if c.Traffic() != Excluded || c.Why(failure) == "" {
			t.Errorf("%+v gets traffic", c)
		}
	}
	if c := (Condition{Readiness: Pending, Holds: TaskUnready}); c.Traffic() != Starting {
		t.Errorf("%+v is not starting", c)
	}
}

func TestFailuresOfEarlierReleases(t *testing.T) {
	for text, want := range map[string]Condition{
		"task: non-zero exit (1)":                          {Cause: Exited},
		"task: non-zero exit (137): killed: out of memory": {Cause: OutOfMemory},
		"the machine restarted":                            {Cause: MachineRestarted},
		"task: non-zero exit (-1): the machine restarted":  {Cause: MachineRestarted},
		"task: non-zero exit (1); not counted: requires db, which has only just come back": {Cause: Exited, Outage: Outage{"db", true}},
		"unhealthy: last exit code 1: not counted: requires login":                         {Cause: Unhealthy},
		"unhealthy: last exit code 1: killed: out of memory":                               {Cause: Unhealthy},
		"unhealthy: last exit code 1: the machine restarted":                               {Cause: Unhealthy},
	} {
		want.Stop = Ended
		if got := Of(&api.Task{Status: api.TaskStatus{State: api.TaskStateFailed, Message: "started", Err: text, AppliedBy: "leader"}}); !reflect.DeepEqual(got, want) {
			t.Errorf("%q is read as %+v, want %+v", text, got, want)
		}
	}
}

// The stored form never changes, and no text overrides it.
func TestStoredForm(t *testing.T) {
	at := time.Date(2026, 1, 2, 3, 4, 5, 0, time.UTC)
	c := Condition{
		Health: Replaceable, Readiness: Pending, Holds: Canary | Paused, Stop: Restarting, Cause: LimitsRefused, Streak: true, StartLimit: time.Second,
		Restarts: restart.Tally{Count: 2, Times: []time.Time{at}, InRow: 1, Last: at},
	}
	const want = `{"Health":3,"Readiness":1,"Holds":9,"Stop":4,"Cause":7,"Streak":true,"StartLimit":1000000000,` +
		`"Restarts":{"Count":2,"Times":["2026-01-02T03:04:05Z"],"InRow":1,"Last":"2026-01-02T03:04:05Z"}}`
	task := &api.Task{Status: api.TaskStatus{Err: "unhealthy: x; not counted: requires login, which has no serving task"}}
	if c.Put(&task.Status); task.Status.AppliedBy != want || !reflect.DeepEqual(Of(task), c) {
		t.Errorf("stored as %s, read as %+v", task.Status.AppliedBy, Of(task))
	}
	earlier, ours := api.TaskStatus{State: api.TaskStateRunning, AppliedBy: "leader"}, api.TaskStatus{State: api.TaskStateRunning}
	if (Condition{}).Put(&ours); !Same(earlier, ours) {
		t.Error("an upgrade would rewrite the status of a task that serves")
	}
	if c.Put(&ours); Same(earlier, ours) {
		t.Error("a new condition is no change")
	}
}
