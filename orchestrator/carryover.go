// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"maps"
	"reflect"
	"time"

	"github.com/moby/swarmkit/v2/api"
	swarm "github.com/moby/swarmkit/v2/manager/orchestrator"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/swarmspec"
)

// CarryOver returns a function that corrects SwarmKit's result of an update, or nil if there is nothing
// to correct. SwarmKit forgets the state of a rollout at each update, and makes its spec the one that a
// rollback returns to. But a hold must last until its promotion, and scaling must not resume a failed update.
func CarryOver(tx store.ReadTx, old *api.Service, r *api.UpdateServiceRequest) func(updated *api.Service) {
	if !managed(old) || r.Spec == nil {
		return nil
	}
	keepPrevious := func(s *api.Service) {
		s.PreviousSpec, s.PreviousSpecVersion = old.PreviousSpec, old.PreviousSpecVersion
	}
	state, holds, back := rolloutOf(old), HasCanaries(tx, old.ID), r.Rollback == api.UpdateServiceRequest_PREVIOUS
	continues := !back && (state.active || state.paused) && sameTasks(old, r.Spec)
	aside := continues && besideRollout(old, r.Spec)
	switch {
	case holds && back:
		return func(s *api.Service) { s.PreviousSpec, s.PreviousSpecVersion = nil, nil } // as after an automatic rollback
	case aside && state.back:
		return func(s *api.Service) { s.UpdateStatus = old.UpdateStatus }
	case aside && state.paused:
		return func(s *api.Service) {
			keepPrevious(s)
			s.UpdateStatus = old.UpdateStatus
		}
	case holds:
		return func(s *api.Service) {
			keepPrevious(s)
			s.UpdateStatus = &api.UpdateStatus{State: api.UpdateStatus_UPDATING, Message: canariesBegin, StartedAt: timestamp(time.Now())}
		}
	case continues && !state.back:
		return keepPrevious
	}
	return nil
}

// besideRollout reports whether a spec with the same tasks differs from a service's only in what a rollout does not concern:
// replicas and labels. An unchanged spec is Docker's way to resume a paused update.
func besideRollout(old *api.Service, spec *api.ServiceSpec) bool {
	before, after := old.Spec.Annotations.Labels, spec.Annotations.Labels
	if reflect.DeepEqual(old.Spec.Mode, spec.Mode) && maps.Equal(before, after) {
		return false
	}
	next := &api.Service{Spec: *spec, UpdateStatus: old.UpdateStatus}
	return before[swarmspec.LabelCanaries] == after[swarmspec.LabelCanaries] && rolloutOf(old).config == rolloutOf(next).config
}

// sameTasks reports whether a running task of a service also matches another spec.
func sameTasks(old *api.Service, spec *api.ServiceSpec) bool {
	t := swarm.NewTask(nil, old, 0, "")
	t.Status.State = api.TaskStateRunning // so that new credentials for its image do not count
	return !IsOutdated(t, &api.Service{Spec: *spec}, nil)
}
