// SPDX-License-Identifier: BSD-2-Clause

package reference

import (
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/api/defaults"

	"satld/internal/model/condition"
	"satld/internal/model/facts"
	"satld/internal/model/restart"
	"satld/internal/model/traits"
	"satld/internal/util/loop"
)

// This file has what the preset changes about the outcome of a rollout. See docs/reference/health/rollouts.md, "With the preset".

// presetChose reports whether a setting of the service is the preset's, and not the user's.
func (s *snapshot) presetChose(setting facts.Settings) bool {
	return facts.Filled(s.Service.Spec.Annotations.Labels).Has(setting)
}

// updating reports whether an update is under way, and not a rollback.
func (s *snapshot) updating() bool { return s.rollout.Active() && !s.rollout.IsRollback() }

// staysWatched reports whether a task can fail its update although it is proven. A successor that has never
// passed cannot: it follows the loss of a node, which may be the cause.
func (s *snapshot) staysWatched(t *api.Task) bool {
	own := &s.stateOf(t).Rollout
	if !s.updating() || own.ID != s.rollout.id || !own.Proven() {
		return false
	}
	return Served(t) && !excused(t) && s.hasPreset()
}

// markRelapses finds the slots whose proven task is unhealthy. A mere withdrawal only counts if it began
// before the latest proof, or tasks that take turns to shed load would hold the update without end.
func (s *snapshot) markRelapses(all []*progress) {
	if !s.updating() {
		return
	}
	var lastProof time.Time
	for _, p := range all {
		if p.new != nil {
			lastProof = loop.Later(lastProof, s.stateOf(p.new).Rollout.ProvenAt)
		}
	}
	for _, p := range all {
		if p.new == nil || !withdrawn(p.new) || !s.staysWatched(p.new) {
			continue
		}
		c := condition.Of(p.new)
		failing := c.Unhealthy() && c.Overload == condition.NoOverload
		p.relapsed = c.Health == condition.Replaceable || failing && !since(p.new).After(lastProof)
	}
}

// keepsFlapping reports whether a task is withdrawn long after it should have been proven. Each return
// to traffic begins its window and its deadline again, so neither would end the rollout.
func (s *snapshot) keepsFlapping(t *api.Task) bool {
	if !s.unproven(t) || !withdrawn(t) || !s.hasPreset() {
		return false
	}
	if c := condition.Of(t); !c.Unhealthy() || c.Excused() {
		return false
	}
	due := loop.Later(StartedAt(t), s.Stepped).Add(startLimit(t)).Add(s.rollout.config.window)
	return since(t).After(due.Add(WithdrawnLimit))
}

// exitsByDesign reports whether a task that has exited with 0 is a worker, and not a server that fails to stay in the foreground.
func (s *snapshot) exitsByDesign(sl *slot, t *api.Task) bool {
	if t.Status.State != api.TaskStateCompleted || publishes(t) || !s.hasPreset() {
		return false
	}
	if s.stateOf(t).Rollout.Proven() {
		return true
	}
	if condition.Of(t).Ran >= restart.Duration(defaults.Service.Update.Monitor, 0) {
		return true // that would have proven it by default
	}
	// A shorter run counts if the slot has been doing the same. One such exit may be from an operator's signal.
	earlier := 0
	for _, o := range sl.others(t) {
		if o.Status.State == api.TaskStateCompleted && !s.unproven(o) {
			earlier++
		}
	}
	return earlier > 1
}

// provenByExit reports whether the new task of a slot follows one that has exited by design. It may never run for a whole window.
func (s *snapshot) provenByExit(p *progress) bool {
	own := &s.stateOf(p.new).Rollout
	if len(p.old) == 0 || !own.Proven() || !s.hasPreset() {
		return false
	}
	return slices.ContainsFunc(p.tasks, func(t *api.Task) bool {
		return t.Status.State == api.TaskStateCompleted && s.stateOf(t).Rollout.ID == own.ID
	})
}

// guardsData reports whether a failure of a task would cause a rollback that the user has not asked for, although
// the task may have upgraded its data.
func (s *snapshot) guardsData(t *api.Task) bool {
	if !s.updating() || !s.presetChose(facts.FailureAction) {
		return false
	}
	d := traits.OfService(&s.Service.Spec, t)
	_, writes := d.Written()
	return writes && d.Order != traits.ChosenStartFirst
}

// firstCrashWithData reports whether the end of a task is too little evidence for a rollback.
// A verdict of its probe is enough, because that takes several failures.
func (s *snapshot) firstCrashWithData(t *api.Task) bool {
	if !s.guardsData(t) {
		return false
	}
	earlier := s.tallyOf(t)
	if t.Status.State == api.TaskStateCompleted {
		return earlier.Count == 0
	}
	cause := condition.Of(t).Cause
	crashed := cause == condition.Exited || cause == condition.OutOfMemory
	return crashed && !followsFailure(t, earlier)
}

// followsFailure reports whether the last of some restarts may be due to a failure. Only the preset's back-off tells that from exit code 0.
func followsFailure(t *api.Task, restarts restart.Tally) bool {
	if restart.PolicyOf(t).PresetBackoff {
		return restarts.InRow > 0
	}
	return restarts.Count > 0
}

// failedAlone reports whether the restarts of a task by its node, without a leader, fail the rollout.
func (s *snapshot) failedAlone(t *api.Task) bool {
	if !followsFailure(t, condition.Of(t).Restarts) {
		return false
	}
	return s.tallyOf(t).Count > 1 || !s.guardsData(t)
}
