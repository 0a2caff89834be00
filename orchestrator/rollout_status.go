// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"slices"
	"strings"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/condition"
	"satld/internal/model/revision"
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

// Conversion describes an update that is paused instead of rolled back, because it may have changed the service's data.
type Conversion struct {
	Revision  uint64   // the last that has completed, or 0
	Snapshots []string // from just before the update, as VOLUME@NAME
}

// ConversionOf returns the Conversion of a service, or nil.
func ConversionOf(tx store.ReadTx, s *api.Service, now time.Time) *Conversion {
	if !specs.Managed(s) || rolloutstate.Of(s.UpdateStatus).Phase != rolloutstate.Paused || s.PreviousSpec == nil {
		return nil
	}
	found := snapshot.New(view.Of(tx, s.ID, ""), now).Conversion(&s.PreviousSpec.Task)
	if found == nil {
		return nil
	}
	var c Conversion
	if stable := revision.Read(tx, s).Stable(); stable != nil {
		c.Revision = stable.Number
	}
	for _, t := range found.First {
		own := strings.Fields(condition.Of(t.Task).Snapshots)
		if len(own) == 0 {
			return &Conversion{Revision: c.Revision} // the others would restore only a part of the data
		}
		c.Snapshots = append(c.Snapshots, own...)
	}
	slices.Sort(c.Snapshots)
	c.Snapshots = slices.Compact(c.Snapshots)
	return &c
}
