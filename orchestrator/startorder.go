// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/condition"
	"satld/internal/model/depends"
	"satld/internal/store/storepeek"
	"satld/orchestrator/internal/snapshot"
	"satld/orchestrator/internal/specs"
	"satld/orchestrator/internal/view"
	"satld/orchestrator/task"
)

// FailedFirstJob returns the failed task of a job that keeps the first tasks of a service from starting, or nil.
func FailedFirstJob(tx store.ReadTx, service *api.Service) *api.Task {
	if service.Spec.Annotations.Labels[depends.LabelAfter] == "" {
		return nil
	}
	v := view.Of(tx, service.ID, "")
	for _, name := range view.HeldBy(v) {
		if run := v.Jobs[name]; run.Failed() && slices.ContainsFunc(v.Tasks, task.Live) {
			return run.Failure
		}
	}
	return nil
}

// A dependency is loose if LabelAfter lacks it. Deploys keep that order themselves. When tasks have lost their
// machine, these times keep it as far as a short wait can.
const (
	// turnLimit is how long a prepared task waits for loose dependencies that are starting.
	turnLimit = 30 * time.Second
	// turnStep is the time that a dependency has to get a node.
	turnStep = 2 * time.Second
	// turnPoll is the time between two looks, because the events of other services cause none.
	turnPoll = 250 * time.Millisecond
)

// waitsItsTurn reports whether a task that is due lets loose dependencies start first, and when to look again.
func waitsItsTurn(s *snapshot.Snapshot, t *snapshot.Task) (waits bool, next time.Time) {
	own := &t.State.Restart
	followsLoss := !own.DueAt.IsZero() && own.FailingSince.IsZero() && !followsExcusedFailure(t)
	if !followsLoss {
		return false, time.Time{}
	}
	loose := s.LooseDependencies()
	if len(loose) == 0 || view.Runs(s.View) {
		return false, time.Time{}
	}
	if !task.Prepared(t.Task) {
		return true, time.Time{} // its machine may not be back yet
	}
	waited := s.Now.Sub(task.Since(t.Task)).Abs()
	coming := func(d depends.Dependency) bool { return isComing(s, d, waited) }
	return waited < turnLimit && slices.ContainsFunc(loose, coming), s.Now.Add(turnPoll)
}

func followsExcusedFailure(t *snapshot.Task) bool {
	previous := t.Slot.Tasks.First(func(o *snapshot.Task) bool { return !o.Live })
	return previous != nil && previous.State.Restart.ExcusedBy != ""
}

// isComing reports whether a dependency does not meet its condition yet, but has a task that is about to.
func isComing(s *snapshot.Snapshot, d depends.Dependency, waited time.Duration) (coming bool) {
	other := view.Named(s.View, d.Name)
	if other == nil || !specs.Managed(other) {
		return false
	}
	for t := range storepeek.EachTaskOf(s.Tx, other.ID) {
		if !task.Live(t) {
			continue
		}
		reported := snapshot.ReportedRole(t)
		hasProcess := reported == snapshot.Starting && condition.Of(t).PID != 0
		switch {
		case reported >= snapshot.Withdrawn, hasProcess && d.Condition == depends.Started:
			return false
		case !task.FailingSince(t).IsZero(): // it is broken
		case task.Occupies(t), waited < turnStep:
			coming = true
		}
	}
	return coming
}
