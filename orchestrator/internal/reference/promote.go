// SPDX-License-Identifier: BSD-2-Clause

package reference

import (
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/condition"
	"satld/internal/model/rolloutstate"
	"satld/internal/util/fault"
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

// CanariesOf returns the state of a service's canaries, or nil if no update waits for any. tasks
// are those of the service. nodes has the cluster's by ID.
func CanariesOf(service *api.Service, tasks []*api.Task, nodes map[string]*api.Node) *CanaryState {
	r, ok := canaryRollout(View{Service: service, Tasks: tasks, Nodes: nodes}, time.Time{})
	if !ok {
		return nil
	}
	return &CanaryState{
		Traffic: r.canaries.Traffic, Wanted: r.wantedCanaries(), Healthy: len(r.soundCanaries()),
		HealthySince: r.healthySince(), PromoteAfter: r.canaries.PromoteAfter, PromoteAt: r.promoteAt(),
	}
}

// canaryRollout returns the planner of an update that waits for its canaries.
func canaryRollout(v View, now time.Time) (r rolloutPlanner, ok bool) {
	if !managed(v.Service) || v.Service.Spec.Annotations.Labels[swarmspec.LabelCanaries] == "" {
		return r, false
	}
	s := newSnapshot(v, now)
	if !s.canaries.holds {
		return r, false
	}
	return newRolloutPlanner(s), true
}

// HasCanaries reports whether a service's spec waits for its promotion.
func HasCanaries(tx store.ReadTx, serviceID string) bool {
	v := viewOf(tx, serviceID, "")
	return v.Service != nil && CanariesOf(v.Service, v.Tasks, v.Nodes) != nil
}

// Promote lets an update continue whose canaries are all healthy, also if an earlier failure has paused it.
func Promote(tx store.Tx, serviceID string, now time.Time) error {
	v := viewOf(tx, serviceID, "")
	if v.Service == nil {
		return fault.NotFound("service %s not found", serviceID)
	}
	name := v.Service.Spec.Annotations.Name
	r, ok := canaryRollout(v, now)
	if !ok {
		return fault.Conflict("service %s has no canaries to promote", name)
	}
	if r.scaledToZero() {
		return fault.Conflict("service %s cannot be promoted: it has no canaries while it is scaled to 0", name)
	}
	for _, p := range r.progress {
		if p.new == nil {
			continue
		}
		if !r.sound(p.new) || condition.Of(p.new).Streak {
			return fault.Conflict("service %s cannot be promoted: a canary is not healthy: %s", name, describe(p.new))
		}
	}
	healthy, wanted := len(r.soundCanaries()), r.wantedCanaries()
	if healthy < max(wanted, 1) {
		return fault.Conflict("service %s cannot be promoted: %d of %d canaries are healthy", name, healthy, wanted)
	}
	if r.rollout.Phase == rolloutstate.NotBegun { // updated a moment ago
		v.Service = r.begin().Service
		r = newRolloutPlanner(newSnapshot(v, now))
	}
	return applied(tx, r.promotion(r.soundCanaries()))
}
