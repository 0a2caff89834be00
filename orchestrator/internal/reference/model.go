// SPDX-License-Identifier: BSD-2-Clause

package reference

import (
	"slices"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/revision"
	"satld/internal/model/rolloutstate"
)

// findModel returns a task of the version that served before the present update: the newest old task or,
// if none is left, one made from the stable revision. It returns nil if there is no such version.
func (s *snapshot) findModel() *api.Task {
	if old := s.bestOldTask(func(t *api.Task) bool { return !toldToStop(t) }); old != nil {
		return old
	}
	if s.rollout.Phase == rolloutstate.NotBegun || s.Service.PreviousSpec == nil {
		return nil
	}
	heldBack := s.rollout.InCanaryPhase() || s.gate.closed()
	if !heldBack && !s.rollout.Paused() {
		return nil // the rollout fills empty slots itself
	}
	history := revision.Read(s.tx, s.Service)
	if s.gate.closed() && history.Stable() == nil {
		// The previous spec may never have had its migration. That of a task that was allowed to start has.
		if stopped := s.bestOldTask(func(t *api.Task) bool { return len(s.stateOf(t).Awaits) == 0 }); stopped != nil {
			return stopped
		}
	}
	spec, version := fallback(s.Service, history)
	if spec == nil {
		return nil
	}
	previous := shallow(s.Service)
	previous.Spec, previous.SpecVersion = *spec, version
	model := s.taskOf(previous, slotKey{})
	if !IsOutdated(model, s.Service, nil) {
		return nil
	}
	model.Endpoint.Ports = formerPorts(previous)
	s.outdated[model.ID] = true
	return model
}

// bestOldTask returns the best model among the outdated tasks that fit, or nil.
func (s *snapshot) bestOldTask(fits func(*api.Task) bool) (model *api.Task) {
	for _, t := range s.Tasks {
		old := s.outdated[t.ID] && fits(t)
		if !old || s.isCanary(t) {
			continue
		}
		if model == nil || s.betterModel(t, model) {
			model = t
		}
	}
	return model
}

// betterModel reports whether t is a better model than another task.
func (s *snapshot) betterModel(t, other *api.Task) bool {
	if s.unproven(t) != s.unproven(other) {
		// An unproven task may be left from an earlier update that has failed too.
		return s.unproven(other)
	}
	return newestFirst(t, other) < 0
}

// formerPorts returns the ports of a service's spec with their numbers. It returns nil if an automatic one
// was given up with a later spec.
func formerPorts(s *api.Service) []*api.PortConfig {
	if s.Spec.Endpoint == nil || s.Endpoint == nil {
		return nil
	}
	ports := s.Spec.Endpoint.Copy().Ports
	for _, p := range ports {
		if p.PublishedPort != 0 {
			continue
		}
		i := slices.IndexFunc(s.Endpoint.Ports, func(o *api.PortConfig) bool { return o.Protocol == p.Protocol && o.TargetPort == p.TargetPort })
		if i < 0 {
			return nil
		}
		p.PublishedPort = s.Endpoint.Ports[i].PublishedPort
	}
	return ports
}

// modelFits reports whether there is a model, and a slot may get a task like it.
func (s *snapshot) modelFits(key slotKey) bool {
	return s.model != nil && (key.node == "" || Allows(SpecOf(s.model).Placement, s.Nodes[key.node]))
}

// lacksOld reports whether a slot needs a task of the old version, whatever has become of its canary.
func (s *snapshot) lacksOld(sl *slot) bool {
	if !s.canaries.holds || !s.modelFits(sl.key) {
		return false
	}
	ordinary := func(t *api.Task) bool { return !s.isCanary(t) }
	if slices.ContainsFunc(sl.live(), ordinary) {
		return false
	}
	last := firstOf(sl.tasks, ordinary)
	return last != nil && !s.isFinal(last)
}
