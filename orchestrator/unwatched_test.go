// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"log/slog"
	"testing"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/revision"
	"satld/internal/model/rolloutstate"
	"satld/internal/store/storepeek"
	"satld/orchestrator/internal/intent"
)

// Scaling up and down can leave a rollout with only a task that it does not watch.
func TestRevisionIsStableOnlyIfTaskHasWorked(t *testing.T) {
	for state, want := range map[api.TaskState]revision.Outcome{api.TaskStateStarting: revision.NotRun, api.TaskStateRunning: revision.Completed} {
		v := View{Service: serviceOf(1), Nodes: upNodes("n1"), Tasks: []*api.Task{taskAt(1, "n1", state, time.Second)}}
		v.Service.UpdateStatus = rolloutstate.State{Phase: rolloutstate.Updating, StartedAt: epoch}.Status()
		s, v := inStore(t, []*api.Service{v.Service}, v.Tasks...)
		changes := Plan(v, epoch).Changes
		if err := intent.Store(t.Context(), s, v, changes, slog.New(slog.DiscardHandler)); err != nil {
			t.Fatal(err)
		}
		s.View(func(tx store.ReadTx) {
			if got := revision.Read(tx, storepeek.Service(tx, v.Service.ID)).Current().Outcome; got != want {
				t.Errorf("with a task that is %v: the outcome is %v, want %v", state, got, want)
			}
		})
	}
}
