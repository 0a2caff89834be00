// SPDX-License-Identifier: BSD-2-Clause

package incident

import (
	"testing"
	"time"

	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/api/satl"
	"satld/internal/model/condition"
	"satld/internal/model/revision"
)

func exitWith(code int, taskID, text string) *satl.Problem {
	return &satl.Problem{Kind: satl.Exits, Reason: "crashed", Facts: satl.Facts{ExitCode: code}, TaskID: taskID, Cause: text}
}

func TestCausesAreStoredAndComparedWithTheirFacts(t *testing.T) {
	r := newRig(t)
	for _, p := range []*satl.Problem{exitWith(3, "a", "exit code 3"), exitWith(3, "b", "in other words"), exitWith(7, "c", "exit code 7")} {
		r.set(satl.Down, 0, p)
		r.pass(time.Minute)
	}
	r.expect("0s+3m0s web was down: exit code 3: exit code 7")
	want := satl.Cause{Problem: satl.Exits, Reason: "crashed", Facts: satl.Facts{ExitCode: 3}, TaskID: "a", Text: "exit code 3"}
	if list, err := r.list(epoch); err != nil || list.Incidents[0].Causes[0] != want {
		t.Errorf("got %+v, %v", list, err)
	}
}

func TestAnotherCrashAfterARollbackIsAnotherIncident(t *testing.T) {
	const rollback = "5s+0s rollback of web (revision 3, completed)"
	for rolledBack, want := range map[bool][]string{
		true:  {"0s+0s web crashed: exit code 3", rollback, "3m5s+0s web crashed: exit code 7"},
		false: {"0s+0s web crashed 2 times: exit code 3: exit code 7"},
	} {
		r := newRig(t)
		r.web.LastFailure = exitWith(3, "new", "exit code 3")
		r.crash(condition.Condition{Cause: condition.Exited})
		r.pass(5 * time.Second)
		if rolledBack {
			var j *journal
			r.store.View(func(tx store.ReadTx) { j = r.recorder.Reader.journal(tx, r.status.At) })
			back := deployed{ServiceID: "id", Number: 3, Rollback: true, Outcome: revision.Completed}
			j.recordDeploy(deploy{deployed: back, service: "web", start: r.status.At, end: r.status.At})
			if err := j.save(r.store); err != nil {
				t.Fatal(err)
			}
		}
		r.pass(3 * time.Minute)
		r.web.LastFailure = exitWith(7, "old", "exit code 7")
		r.crash(condition.Condition{Cause: condition.Exited})
		r.pass(time.Minute)
		r.expect(want...)
	}
}

func TestFailedRolloutKeepsItsCause(t *testing.T) {
	for _, rollout := range []satl.Rollout{
		{State: swarm.UpdateStatePaused},
		{State: swarm.UpdateStateRollbackStarted, Message: "update rolled back due to failure"},
	} {
		r := newRig(t)
		rollout.Failure, r.web.LastFailure = exitWith(3, "new", "exit code 3"), exitWith(7, "old", "exit code 7")
		r.web.Rollout = &rollout
		r.set(satl.Down, 0, r.web.LastFailure)
		if f := Find(r.status)[0]; f.Kind != satl.FindingRollout || f.TaskID != "new" {
			t.Errorf("%s: found %+v", rollout.State, f)
		}
	}
}

// The migration of a Compose project is no Job.
func TestInterruptedRunDoesNotKeepItsNodeDown(t *testing.T) {
	r := newRig(t)
	r.set(satl.Down, 0, &satl.Problem{Kind: satl.NodeLost, Reason: satl.NodeSilent, Node: "n2", Cause: "silent"})
	r.pass(time.Minute)
	r.web.Problem = &satl.Problem{Kind: satl.NodeLost, Reason: "run-interrupted", Node: "n2", Cause: "interrupted"}
	r.pass(time.Hour)
	r.expect("0s+1h1m0s web was down: silent: interrupted", "0s+1m0s node n2 was down: its satld does not answer")
}

func TestResumedOutageIsCountedOnce(t *testing.T) {
	r := newRig(t)
	for _, serving := range []uint64{0, 1, 0} {
		r.set(satl.Down, serving, exits)
		if r.web.Since, r.web.OutageSince = epoch, epoch; serving > 0 {
			r.web.OutageSince = time.Time{}
		}
		r.pass(20 * time.Second)
	}
	r.expect("0s+1m0s web was degraded, and was down for 45s: exit code 3")
}
