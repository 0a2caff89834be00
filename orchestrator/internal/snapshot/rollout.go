// SPDX-License-Identifier: BSD-2-Clause

package snapshot

import (
	"cmp"
	"slices"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/revision"
	"satld/internal/model/rolloutstate"
	"satld/internal/model/taskstate"
	"satld/orchestrator/internal/placement"
	"satld/orchestrator/internal/specs"
	"satld/orchestrator/task"
	"satld/swarmspec"
)

// Rollout is a service's change from one spec to another.
type Rollout struct {
	rolloutstate.State
	ID       rolloutstate.ID // identifies it on tasks
	Config   specs.Config
	Overlaps bool // new tasks start before old ones stop; unlike Config.StartFirst, it has the last word
}

// Updating reports whether an update is under way, and not a rollback.
func (r Rollout) Updating() bool { return r.Active() && !r.IsRollback() }

// CanaryPhase is the first part of an update with canaries. It lasts while no ordinary task runs the
// service's spec, so promoting one canary ends it. Only while there are no tasks does the update's status decide.
type CanaryPhase struct {
	swarmspec.Canaries
	Holds bool // old tasks stay, and new tasks of the service's spec are canaries
}

// Kind returns what the canaries of the phase are marked as.
func (c CanaryPhase) Kind() taskstate.Canary { return taskstate.Canary(c.Traffic) }

// UpdateIsHeld reports whether old tasks stay until a promotion, or until a job has completed.
func (s *Snapshot) UpdateIsHeld() bool { return s.Canaries.Holds || s.Gate.Closed() }

// describeRollout marks the outdated tasks, and sets Rollout, Canaries, Gate and Model.
func describeRollout(s *Snapshot) {
	for _, sl := range s.Slots {
		for _, t := range sl.Tasks {
			matters := t == sl.Last() || !task.ToldToStop(t.Task)
			t.Outdated = matters && t.HasOlderSpec()
		}
	}
	state := rolloutstate.Of(s.Service.UpdateStatus)
	s.Rollout = Rollout{State: state, ID: state.IDFor(s.Service.SpecVersion), Config: specs.RolloutConfig(s.Service)}
	s.Canaries = canaryPhaseOf(s)
	if s.Canaries.Holds {
		// The phase is a rollout of its own, so that what fails in it does not count after the promotion.
		s.Rollout.ID = s.Rollout.ID.CanaryPhase()
	}
	s.Rollout.Overlaps = rolloutOverlaps(s)
	s.Gate = gateOf(s)
	updatePaused := state.Paused() && !state.IsRollback()
	if s.UpdateIsHeld() || updatePaused {
		s.Model = modelOf(s)
	}
	if state.Phase == rolloutstate.Paused && s.Model != nil && s.Conversion(&s.Model.Spec) != nil {
		s.Model = nil
	}
}

func canaryPhaseOf(s *Snapshot) CanaryPhase {
	config, _ := swarmspec.CanariesOf(s.Service.Spec.Annotations.Labels) // the API refuses invalid labels
	if config.Count == 0 || s.Rollout.IsRollback() {
		return CanaryPhase{}
	}
	if s.Rollout.Phase != rolloutstate.NotBegun && !s.Rollout.Unfinished() {
		return CanaryPhase{} // the update has completed
	}
	if s.Rollout.ID != "" && slices.ContainsFunc(s.Slots, (*Slot).attempted) {
		return CanaryPhase{} // promoted, even if that task has ended
	}
	current := s.Live.Only(func(t *Task) bool { return !t.Outdated })
	if current.Any(func(t *Task) bool { return !t.IsCanary() }) {
		return CanaryPhase{} // an ordinary task runs the spec
	}
	return CanaryPhase{Canaries: config, Holds: len(current) > 0 || modelOf(s) != nil}
}

// modelOf returns a task of the version that served before the present update: the newest old task or,
// if none is left, one made from the stable revision. It returns nil if there is no such version.
func modelOf(s *Snapshot) *Task {
	if old := bestModel(s.Tasks.Only(func(t *Task) bool { return !task.ToldToStop(t.Task) })); old != nil {
		return old
	}
	if s.Rollout.Phase == rolloutstate.NotBegun || s.Service.PreviousSpec == nil {
		return nil
	}
	// A stop opens the gate. The status then still says that the update was waiting for a job, and so has had no canary.
	heldBack := s.Rollout.InCanaryPhase() || s.Rollout.HeldByJob() || s.Gate.Closed()
	if !heldBack && !s.Rollout.Paused() {
		return nil // the rollout fills empty slots itself
	}
	history := revision.Read(s.Tx, s.Service)
	if s.Gate.Closed() && history.Stable() == nil {
		// The previous spec may never have had its migration. That of a task that was allowed to start has.
		if stopped := bestModel(s.Tasks.Only(func(t *Task) bool { return len(t.State.Awaits) == 0 })); stopped != nil {
			return stopped
		}
	}
	spec, version := specs.Fallback(s.Service, history)
	if spec == nil {
		return nil
	}
	previous := *s.Service
	previous.Spec, previous.SpecVersion = *spec, version
	model := s.wrap(s.taskOf(&previous, Key{}).Encode())
	if !model.HasOlderSpec() {
		return nil
	}
	model.Endpoint.Ports, model.Outdated = formerPorts(&previous), true
	return &model
}

// bestModel returns the best model among the outdated tasks of a list, or nil.
func bestModel(tasks List) *Task {
	tasks = tasks.Only(func(t *Task) bool { return t.Outdated && !t.IsCanary() })
	if len(tasks) == 0 {
		return nil
	}
	return slices.MinFunc(tasks, func(a, b *Task) int {
		// An unproven task may be left from an earlier update that has failed too.
		return cmp.Or(trueFirst(!a.Unproven(), !b.Unproven()), NewestFirst(a, b))
	})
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

// ModelFits reports whether there is a model, and a slot may get a task like it.
func (s *Snapshot) ModelFits(key Key) bool {
	return s.Model != nil && (key.NodeID == "" || placement.Allows(s.Model.OwnSpec().Placement, s.Nodes[key.NodeID]))
}
