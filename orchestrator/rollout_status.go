// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/rolloutstate"
	"satld/orchestrator/internal/rollout"
	"satld/orchestrator/internal/snapshot"
	"satld/orchestrator/internal/specs"
	"satld/orchestrator/internal/view"
)

// Watch is the window in which a new task must serve without a break.
type Watch = rollout.Watch

// WatchesOf returns the windows that a service's rollout waits for, by the IDs of their tasks.
func WatchesOf(tx store.ReadTx, s *api.Service, now time.Time) map[string]Watch {
	if !specs.Managed(s) || !rolloutstate.Of(s.UpdateStatus).Active() {
		return nil
	}
	return rollout.Watches(snapshot.New(view.Of(tx, s.ID, ""), now))
}
