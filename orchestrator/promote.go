// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/fault"
	"satld/internal/reason"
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
	if !managed(service) || service.Spec.Annotations.Labels[swarmspec.LabelCanaries] == "" {
		return nil
	}
	s := newSnapshot(View{Service: service, Tasks: tasks, Nodes: nodes}, time.Time{})
	if !s.canaries.holds {
		return nil
	}
	r := newRolloutPlanner(s)
	return &CanaryState{
		Traffic: s.canaries.Traffic, Wanted: r.wantedCanaries(), Healthy: len(r.soundCanaries()),
		HealthySince: r.healthySince(), PromoteAfter: s.canaries.PromoteAfter, PromoteAt: r.promoteAt(),
	}
}

// HasCanaries reports whether a service's spec waits for its promotion. Until then it must not
// become the spec that a rollback returns to.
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
	state := CanariesOf(v.Service, v.Tasks, v.Nodes)
	if state == nil {
		return fault.Conflict("service %s has no canaries to promote", name)
	}
	r := newRolloutPlanner(newSnapshot(v, now))
	for _, p := range r.progress {
		if p.new != nil && (!sound(p.new) || reason.CanaryFailing.In(p.new.Status.Err)) {
			return fault.Conflict("service %s cannot be promoted: a canary is not healthy: %s", name, describe(p.new))
		}
	}
	if state.Healthy < max(state.Wanted, 1) {
		return fault.Conflict("service %s cannot be promoted: %d of %d canaries are healthy", name, state.Healthy, state.Wanted)
	}
	if v.Service.UpdateStatus == nil { // updated a moment ago
		v.Service = r.begin().Service
		r = newRolloutPlanner(newSnapshot(v, now))
	}
	return r.promotion(r.soundCanaries()).apply(tx, v)
}
