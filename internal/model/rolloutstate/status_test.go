// SPDX-License-Identifier: BSD-2-Clause

package rolloutstate

import (
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/docker/docker/api/types/swarm"
	gogotypes "github.com/gogo/protobuf/types"
	"github.com/moby/swarmkit/v2/api"
)

const (
	failure  = "due to failure or early termination of task t1: slot 2: exit (1)"
	majority = "; to keep a majority of the members serving (unless its parallelism is 0), it waits for "
)

// released has the statuses that the releases write and match, with the first commit that does.
var released = []struct {
	since   string
	state   api.UpdateStatus_UpdateState
	message string
	want    State
}{
	{"9a80fcb", api.UpdateStatus_UPDATING, "update in progress", State{Phase: Updating}},
	{"9a80fcb", api.UpdateStatus_PAUSED, "update paused " + failure, State{Phase: Paused, Detail: failure}},
	{"9a80fcb", api.UpdateStatus_COMPLETED, "update completed", State{Phase: Completed}},
	{"9a80fcb", api.UpdateStatus_COMPLETED, "update completed; 1 of 3 slots failed", State{Phase: Completed, Detail: "; 1 of 3 slots failed"}},
	{"9a80fcb", api.UpdateStatus_ROLLBACK_STARTED, "rollback in progress", State{Phase: RollingBack}},
	{"9a80fcb", api.UpdateStatus_ROLLBACK_STARTED, "manually requested rollback", State{Phase: RollingBack, Trigger: Requested}},
	{"9a80fcb", api.UpdateStatus_ROLLBACK_STARTED, "update rolled back " + failure, State{Phase: RollingBack, Trigger: Automatic, Detail: failure}},
	{"9a80fcb", api.UpdateStatus_ROLLBACK_PAUSED, "rollback paused " + failure, State{Phase: RollbackPaused, Detail: failure}},
	{"9a80fcb", api.UpdateStatus_ROLLBACK_COMPLETED, "rollback completed", State{Phase: RolledBack}},
	{"9a80fcb", api.UpdateStatus_ROLLBACK_COMPLETED, "update rolled back " + failure, State{Phase: RolledBack, Trigger: Automatic, Detail: failure}},
	{"c985597", api.UpdateStatus_UPDATING, "waiting for canaries: starting", State{Phase: StartingCanaries, Detail: "starting"}},
	{"c985597", api.UpdateStatus_UPDATING, "waiting for canaries: 1 of 2 healthy", State{Phase: StartingCanaries, Detail: "1 of 2 healthy"}},
	{"c985597", api.UpdateStatus_UPDATING, "watching canaries: the update continues when they have been healthy for 1m",
		State{Phase: WatchingCanaries, Detail: "the update continues when they have been healthy for 1m"}},
	{"c985597", api.UpdateStatus_PAUSED, "canaries await promotion: continue with 'satl service promote web', or undo with 'satl service rollback web'",
		State{Phase: AwaitingPromotion, Detail: "continue with 'satl service promote web', or undo with 'satl service rollback web'"}},
	{"08cc460", api.UpdateStatus_UPDATING, "update in progress: the last serving task stays until another one serves", State{Phase: SparingLastTask}},
	{"08cc460", api.UpdateStatus_UPDATING, "update waits for job migrate: its run has not completed",
		State{Phase: AwaitingJob, Job: "migrate", Detail: "its run has not completed"}},
	{"08cc460", api.UpdateStatus_PAUSED, "update paused due to job migrate: task t1 has failed: exit (1)",
		State{Phase: PausedByJob, Job: "migrate", Detail: "task t1 has failed: exit (1)"}},
	{"bf36332", api.UpdateStatus_COMPLETED, "updated without a run", State{Phase: KeptRun}},
	{"bf36332", api.UpdateStatus_COMPLETED, "waiting for its first scheduled run", State{Phase: AwaitingSchedule}},
	{"a70d7a8", api.UpdateStatus_UPDATING, "update in progress" + majority + "db.2, db.3", State{Phase: Updating, AwaitedMembers: "db.2, db.3"}},
	{"a70d7a8", api.UpdateStatus_ROLLBACK_STARTED, "update rolled back " + failure + majority + "db.2",
		State{Phase: RollingBack, Trigger: Automatic, Detail: failure, AwaitedMembers: "db.2"}},
}

// served returns a status as the API shows it.
func served(state api.UpdateStatus_UpdateState, message string) *swarm.UpdateStatus {
	return &swarm.UpdateStatus{State: swarm.UpdateState(strings.ToLower(state.String())), Message: message}
}

// Leadership may pass between releases in either direction during a rollout.
func TestStatusesOfReleases(t *testing.T) {
	covered := map[Phase]bool{}
	for _, c := range released {
		stored := &api.UpdateStatus{State: c.state, Message: c.message, StartedAt: &gogotypes.Timestamp{Seconds: 1_700_000_000, Nanos: 5}}
		want := c.want
		want.StartedAt = time.Unix(1_700_000_000, 5).UTC()
		if want.Phase == Completed || want.Phase == RolledBack {
			stored.CompletedAt, want.CompletedAt = &gogotypes.Timestamp{Seconds: 1_700_000_060}, time.Unix(1_700_000_060, 0).UTC()
		}
		if got := Of(stored); got != want {
			t.Errorf("%q of %s is read as %+v, want %+v", c.message, c.since, got, want)
		}
		if got := want.Status(); !reflect.DeepEqual(got, stored) {
			t.Errorf("%v is written as %v, but %s expects %v", want.Phase, got, c.since, stored)
		}
		shown := served(c.state, c.message)
		shown.StartedAt, shown.CompletedAt = &want.StartedAt, &want.CompletedAt
		if got := FromAPI(shown); got != want {
			t.Errorf("a client reads %q as %+v, want %+v", c.message, got, want)
		}
		for _, other := range released {
			if got := other.want.ShownBy(stored); got != (other.want == c.want) {
				t.Errorf("%q shows %+v: %t", c.message, other.want, got)
			}
		}
		covered[want.Phase] = true
	}
	for phase := Updating; phase <= RolledBack; phase++ {
		if !covered[phase] {
			t.Errorf("no release knows the phase %v", phase)
		}
	}
}

// SwarmKit or a later release may write other messages.
func TestUnknownMessages(t *testing.T) {
	for state, want := range map[api.UpdateStatus_UpdateState]Phase{
		api.UpdateStatus_UNKNOWN: Unknown, api.UpdateStatus_UPDATING: Updating, api.UpdateStatus_PAUSED: Paused, api.UpdateStatus_COMPLETED: Completed,
		api.UpdateStatus_ROLLBACK_STARTED: RollingBack, api.UpdateStatus_ROLLBACK_PAUSED: RollbackPaused, api.UpdateStatus_ROLLBACK_COMPLETED: RolledBack,
		99: Unknown,
	} {
		if got := Of(&api.UpdateStatus{State: state, Message: "something else"}); got != (State{Phase: want}) {
			t.Errorf("%v is read as %+v, want only the phase %v", state, got, want)
		}
	}
}

func TestNoStatus(t *testing.T) {
	s := Of(nil)
	if s != (State{}) || s.Status() != nil {
		t.Errorf("no status is read as %+v, and written as %v", s, s.Status())
	}
	if FromAPI(nil) != s || FromAPI(&swarm.UpdateStatus{}) != s {
		t.Error("a client must read a missing or empty status as NotBegun")
	}
	if !s.ShownBy(nil) || (State{Phase: Updating}).ShownBy(nil) {
		t.Error("no status must show NotBegun, and nothing else")
	}
}

// The error of a task is part of the message, and may be any text.
func TestDetailDoesNotChangeThePhase(t *testing.T) {
	for _, quoted := range released {
		detail := "due to failure or early termination of task t1: " + quoted.message
		for _, want := range []State{
			{Phase: Paused, Detail: detail},
			{Phase: PausedByJob, Job: "migrate", Detail: detail},
			{Phase: RollbackPaused, Detail: detail},
			{Phase: RolledBack, Trigger: Automatic, Detail: detail},
		} {
			if got := Of(want.Status()); got != want {
				t.Errorf("%+v is read as %+v", want, got)
			}
		}
	}
}

// Only a rollback under way has both a task's error and members in its message.
func TestDetailOfRollbackNamesNoMembers(t *testing.T) {
	for _, members := range []string{"", "db.2"} {
		stored := State{Phase: RollingBack, Trigger: Automatic, Detail: failure + majority + "db.9", AwaitedMembers: members}
		want := stored
		want.Detail = strings.Replace(stored.Detail, "; to keep", ", to keep", 1)
		if got := Of(stored.Status()); got != want {
			t.Errorf("%+v is read as %+v", stored, got)
		}
	}
}

// No message may lead to a state that contradicts Docker's, or that changes when it is stored again.
func FuzzStatus(f *testing.F) {
	for _, c := range released {
		f.Add(int32(c.state), c.message)
		f.Add(int32(c.state), "something else")
	}
	f.Fuzz(func(t *testing.T, number int32, message string) {
		state := api.UpdateStatus_UpdateState(number)
		s := Of(&api.UpdateStatus{State: state, Message: message})
		if got := FromAPI(served(state, message)); got != s {
			t.Errorf("a manager reads %+v, but a client %+v", s, got)
		}
		is := func(states ...api.UpdateStatus_UpdateState) bool { return slices.Contains(states, state) }
		for name, agrees := range map[string]bool{
			"Advancing":  s.Advancing() == is(api.UpdateStatus_UPDATING, api.UpdateStatus_ROLLBACK_STARTED),
			"Paused":     (s.Paused() || s.Phase == AwaitingPromotion) == is(api.UpdateStatus_PAUSED, api.UpdateStatus_ROLLBACK_PAUSED),
			"Completed":  s.Completed() == is(api.UpdateStatus_COMPLETED),
			"Settled":    s.Settled() == is(api.UpdateStatus_COMPLETED, api.UpdateStatus_ROLLBACK_COMPLETED),
			"IsRollback": s.IsRollback() == is(api.UpdateStatus_ROLLBACK_STARTED, api.UpdateStatus_ROLLBACK_PAUSED, api.UpdateStatus_ROLLBACK_COMPLETED),
		} {
			if !agrees {
				t.Errorf("%s of %+v contradicts %v", name, s, state)
			}
		}
		if got := Of(s.Status()); got != s {
			t.Errorf("%+v is stored and read as %+v", s, got)
		}
	})
}

// A leader finds the tasks of a rollout by the ID that an earlier leader has given them.
func TestIDsOfReleases(t *testing.T) {
	s := State{Phase: Updating, StartedAt: time.Unix(1_700_000_000, 500).In(time.FixedZone("east", 3600))}
	version := &api.Version{Index: 42}
	for want, got := range map[ID]ID{
		"2023-11-14T22:13:20.0000005Z/42":        s.IDFor(version),
		"2023-11-14T22:13:20.0000005Z/42/canary": s.IDFor(version).CanaryPhase(),
		"2023-11-14T22:13:20.0000005Z":           s.IDFor(nil),
		"":                                       State{}.IDFor(version),
	} {
		if got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
