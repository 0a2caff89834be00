// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/revision"
	"satld/internal/model/rolloutstate"
)

// Scaling up and down can leave a rollout with only a task that it does not watch.
func TestRevisionIsStableOnlyIfTaskHasWorked(t *testing.T) {
	for state, want := range map[api.TaskState]revision.Outcome{api.TaskStateStarting: revision.NotRun, api.TaskStateRunning: revision.Completed} {
		v := View{Service: serviceOf(1), Nodes: upNodes("n1"), Tasks: []*api.Task{taskAt(1, "n1", state, time.Second)}}
		v.Service.UpdateStatus = rolloutstate.State{Phase: rolloutstate.Updating, StartedAt: epoch}.Status()
		changes, _ := Plan(v, epoch)
		if len(changes) != 1 || changes[0].revisions.Current().Outcome != want {
			t.Errorf("with a task that is %v: %+v, want the outcome %v", state, changes, want)
		}
	}
}
