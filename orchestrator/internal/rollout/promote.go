// SPDX-License-Identifier: BSD-2-Clause

package rollout

import (
	"time"

	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/condition"
	"satld/internal/model/rolloutstate"
	"satld/internal/util/fault"
	"satld/orchestrator/internal/intent"
	"satld/orchestrator/internal/snapshot"
	"satld/orchestrator/internal/specs"
	"satld/orchestrator/internal/task"
	"satld/orchestrator/internal/view"
	"satld/swarmspec"
)

// CanaryState is how far an update has come whose canaries are not promoted yet.
type CanaryState struct {
	Traffic      swarmspec.CanaryTraffic
	Wanted       int
	Healthy      int
	HealthySince time.Time     // since when all have passed every probe; zero if one is missing or fails
	PromoteAfter time.Duration // 0 if they wait for an operator
	PromoteAt    time.Time     // when they are promoted if they stay healthy; zero if that is not in sight
}

// CanariesOf returns the state of a service's canaries, or nil if no update waits for any.
func CanariesOf(v view.View) *CanaryState {
	s := holding(v, time.Time{})
	if s == nil {
		return nil
	}
	return &CanaryState{
		Traffic: s.Canaries.Traffic, Wanted: wantedCanaries(s), Healthy: len(soundCanaries(s)),
		HealthySince: healthySince(s), PromoteAfter: s.Canaries.PromoteAfter, PromoteAt: promoteAt(s),
	}
}

// holding returns the snapshot of a service whose update waits for its canaries, or nil.
func holding(v view.View, now time.Time) *snapshot.Snapshot {
	if !specs.Managed(v.Service) || v.Service.Spec.Annotations.Labels[swarmspec.LabelCanaries] == "" {
		return nil
	}
	if s := snapshot.New(v, now); s.Canaries.Holds {
		return s
	}
	return nil
}

// Promote lets an update continue whose canaries are all healthy. v is from tx.
func Promote(tx store.Tx, v view.View, now time.Time) error {
	s, name := holding(v, now), v.Service.Spec.Annotations.Name
	if s == nil {
		return fault.Conflict("service %s has no canaries to promote", name)
	}
	if s.ScaledToZero() {
		return fault.Conflict("service %s cannot be promoted: it has no canaries while it is scaled to 0", name)
	}
	for _, p := range s.Progress() {
		if p.New != nil && (!p.New.Sound() || condition.Of(p.New.Task).Streak) {
			return fault.Conflict("service %s cannot be promoted: a canary is not healthy: %s", name, task.Describe(p.New.Task))
		}
	}
	healthy, wanted := len(soundCanaries(s)), wantedCanaries(s)
	if healthy < max(wanted, 1) {
		return fault.Conflict("service %s cannot be promoted: %d of %d canaries are healthy", name, healthy, wanted)
	}
	if s.Rollout.Phase == rolloutstate.NotBegun { // updated a moment ago
		v.Service = announce(s, Beginning(s)).Service
		s = snapshot.New(v, now)
	}
	return intent.Commit(tx, s, promotion(s))
}
