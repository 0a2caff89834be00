// SPDX-License-Identifier: BSD-2-Clause

package progress

import (
	"testing"
	"time"

	"github.com/docker/docker/api/types/swarm"

	"satld/api/satl"
)

func TestCauseOfFailedUpdate(t *testing.T) {
	began := time.Unix(1e6, 0)
	crash := &satl.Problem{Kind: satl.Exits, Cause: "crashes with exit code 3", At: began.Add(time.Second)}
	older := &satl.Problem{Kind: satl.Exits, Cause: crash.Cause, At: began.Add(-time.Hour)}
	stillCrashes := &satl.Problem{Kind: satl.Exits, Cause: crash.Cause, Evidence: []string{"restart in 5s"}}
	otherCrash := &satl.Problem{Kind: satl.Exits, Facts: satl.Facts{ExitCode: 7}}
	lost := &satl.Problem{Kind: satl.NodeLost, Cause: "node n1 does not answer"}
	automatic := "update rolled back due to failure"
	for name, c := range map[string]struct {
		rollout             satl.Rollout
		problem, last, want *satl.Problem
	}{
		"rolling back":       {satl.Rollout{State: swarm.UpdateStateRollbackStarted, Message: automatic}, lost, crash, crash},
		"rolled back":        {satl.Rollout{State: swarm.UpdateStateRollbackCompleted, Message: automatic}, lost, crash, crash},
		"paused":             {satl.Rollout{State: swarm.UpdateStatePaused}, lost, crash, crash},
		"paused, crashing":   {satl.Rollout{State: swarm.UpdateStatePaused}, stillCrashes, crash, stillCrashes},
		"another exit code":  {satl.Rollout{State: swarm.UpdateStatePaused}, otherCrash, crash, crash},
		"the rollback fails": {satl.Rollout{State: swarm.UpdateStateRollbackPaused, Message: automatic}, lost, crash, lost},
		"still updating":     {satl.Rollout{State: swarm.UpdateStateUpdating}, lost, crash, lost},
		"an earlier update":  {satl.Rollout{State: swarm.UpdateStateRollbackCompleted, Message: automatic}, lost, older, lost},
	} {
		d := satl.Diagnosis{State: satl.Degraded, Rollout: &c.rollout, Problem: c.problem, LastFailure: c.last}
		if got := ProblemSince(d, began); got != c.want {
			t.Errorf("%s: %+v", name, got)
		}
	}
}
