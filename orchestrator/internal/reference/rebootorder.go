// SPDX-License-Identifier: BSD-2-Clause

package reference

import (
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/condition"
	"satld/internal/model/depends"
	"satld/internal/store/storepeek"
)

// A dependency is loose if LabelAfter lacks it, like a plain or optional one of a Compose file. Deploys keep that
// order themselves. This file keeps it when tasks have lost their machine, as far as a short wait can.

const (
	// turnLimit is how long a prepared task waits for loose dependencies that are starting.
	turnLimit = 30 * time.Second
	// turnStep is the time that a dependency has to get a node.
	turnStep = 2 * time.Second
	// turnPoll is the time between two looks, because the events of other services cause none.
	turnPoll = 250 * time.Millisecond
)

// looseDependencies leaves out migrations, which must not keep the version that has served from restarting.
func (v View) looseDependencies() []depends.Dependency {
	labels := v.Service.Spec.Annotations.Labels
	return slices.DeleteFunc(depends.Of(labels), func(d depends.Dependency) bool {
		return d.Condition == depends.Completed || slices.Contains(After(labels), d.Name)
	})
}

// waitsItsTurn reports whether a task that is due lets loose dependencies start first, and when to look again.
func (s *snapshot) waitsItsTurn(t *api.Task) (waits bool, next time.Time) {
	own := &s.stateOf(t).Restart
	followsLoss := !own.DueAt.IsZero() && own.FailingSince.IsZero()
	if !followsLoss {
		return false, time.Time{}
	}
	loose := s.looseDependencies()
	if len(loose) == 0 || s.runs() {
		return false, time.Time{}
	}
	if t.Status.State < api.TaskStateReady {
		return true, time.Time{} // its machine may not be back yet
	}
	waited := s.now.Sub(since(t)).Abs()
	coming := func(d depends.Dependency) bool { return s.isComing(d, waited) }
	return waited < turnLimit && slices.ContainsFunc(loose, coming), s.now.Add(turnPoll)
}

// isComing reports whether a dependency does not meet its condition yet, but has a task that is about to.
func (s *snapshot) isComing(d depends.Dependency, waited time.Duration) (coming bool) {
	exists := func(name string) bool { return storepeek.ServiceNamed(s.tx, name) != nil }
	other := storepeek.ServiceNamed(s.tx, InStack(s.Service.Spec.Annotations.Labels, d.Name, exists))
	if other == nil || !managed(other) {
		return false
	}
	for t := range storepeek.EachTaskOf(s.tx, other.ID) {
		if !isLive(t) {
			continue
		}
		hasProcess := t.Status.State == api.TaskStateStarting && condition.Of(t).PID != 0
		switch {
		case t.Status.State == api.TaskStateRunning, hasProcess && d.Condition == depends.Started:
			return false
		case !FailingSince(t).IsZero(): // it is broken
		case occupies(t), waited < turnStep:
			coming = true
		}
	}
	return coming
}
