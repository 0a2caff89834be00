// SPDX-License-Identifier: BSD-2-Clause

package reference

import (
	"maps"
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/revision"
	"satld/internal/model/rolloutstate"
	"satld/internal/store/storepeek"
)

// Revisions returns the history of a service with the present outcome of its current revision, or nil if the service is gone.
func Revisions(tx store.ReadTx, serviceID string) revision.History {
	v := viewOf(tx, serviceID, "")
	if v.Service == nil {
		return nil
	}
	return newSnapshot(v, time.Now()).revisions()
}

// Fallback returns the spec that a service returns to if its rollout fails, or nil if it has completed. Old tasks
// restart with that spec too, so what it refers to must stay.
func Fallback(tx store.ReadTx, s *api.Service) *api.ServiceSpec {
	if s.PreviousSpec == nil || s.JobStatus != nil {
		return nil // it has no rollout to return from
	}
	if storepeek.Service(tx, s.ID) == nil || revision.Settled(tx, s) {
		return nil
	}
	history := Revisions(tx, s.ID)
	if history.Stable() == nil && history.Current().Outcome == revision.NotRun {
		return nil // no version has ever run
	}
	spec, _ := fallback(s, history)
	return spec
}

// fallback returns the spec of the stable revision or, if none has completed, the previous one.
func fallback(s *api.Service, h revision.History) (*api.ServiceSpec, *api.Version) {
	switch stable := h.Stable(); stable {
	case nil:
		return s.PreviousSpec, s.PreviousSpecVersion
	case h.Current():
		return nil, nil
	default:
		return stable.Spec, stable.Version
	}
}

func (s *snapshot) revisions() revision.History {
	h := revision.Read(s.tx, s.Service)
	if current := h.Current(); current.Outcome != revision.Completed { // later failures are not the revision's
		current.Outcome, current.Reason = s.outcome(*current)
	}
	return h
}

// concluding returns the history in which the rollout of a service has ended, for a change that stores the service.
func (s *snapshot) concluding(service *api.Service, outcome revision.Outcome, why string) revision.History {
	h := s.revisions()
	if current := h.Current(); current.Outcome != revision.Completed {
		current.Outcome, current.Reason = outcome, why
	}
	return h.Follow(service, s.now)
}

// outcome returns how far the current revision has come, and why it has failed.
func (s *snapshot) outcome(recorded revision.Revision) (_ revision.Outcome, why string) {
	if s.Service.JobStatus != nil {
		return jobOutcome(s.View)
	}
	begun := s.rollout.Phase != rolloutstate.NotBegun
	switch {
	case s.rollout.Paused():
		return revision.Failed, s.Service.UpdateStatus.Message
	case s.canaries.holds:
		return revision.Holding, ""
	case recorded.Outcome == revision.Failed: // its rollout went on after too many failures
		return recorded.Outcome, recorded.Reason
	case s.rollout.Active():
		return revision.RollingOut, ""
	case !begun && newRolloutPlanner(s).mustBegin():
		return revision.RollingOut, ""
	case recorded.Number == 1 && slices.ContainsFunc(s.Tasks, s.worked): // a new service needs no rollout
		return revision.Completed, ""
	case slices.ContainsFunc(s.Tasks, s.endured): // its tasks have needed none
		return revision.Completed, ""
	case s.wantsNoTask():
		return revision.NotRun, ""
	case begun && recorded.Outcome != revision.NotRun:
		return revision.Completed, ""
	}
	return revision.RollingOut, ""
}

// wantsNoTask reports whether a service has 0 replicas, or is global and has no node that takes its spec.
func (s *snapshot) wantsNoTask() bool {
	if !isGlobal(s.Service) {
		return s.scaledToZero()
	}
	return !slices.ContainsFunc(slices.Collect(maps.Values(s.Nodes)), s.accepts)
}

// worked reports whether a task of the service's spec serves, has completed, or has served for the monitoring window.
func (s *snapshot) worked(t *api.Task) bool {
	if serving(t) || t.Status.State == api.TaskStateCompleted {
		return !s.isOutdated(t)
	}
	if !ended(t) || !Served(t) {
		return false
	}
	lasted := since(t).Sub(StartedAt(t)) >= s.rollout.config.window
	return lasted && !s.isOutdated(t)
}

// endured reports whether a task has worked, and is older than the monitoring window. One that keeps
// crashing serves for a moment too.
func (s *snapshot) endured(t *api.Task) bool {
	young := !ended(t) && s.now.Sub(StartedAt(t)) < s.rollout.config.window
	return !young && s.worked(t)
}

// RunningTasks counts the running tasks of a service by the number of their revision. That is the newest one whose
// spec a task matches, because a rollback or a change of labels leaves tasks as they are.
func RunningTasks(tx store.ReadTx, serviceID string, h revision.History) map[uint64]uint64 {
	counts := map[uint64]uint64{}
	for t := range storepeek.EachTaskOf(tx, serviceID) {
		if t.Status.State != api.TaskStateRunning {
			continue
		}
		kept := shallow(t)
		kept.DesiredState = api.TaskStateRunning // so that other credentials do not count
		for _, r := range slices.Backward(h) {
			if !IsOutdated(kept, &api.Service{Spec: *r.Spec, SpecVersion: r.Version}, storepeek.Node(tx, t.NodeID)) {
				counts[r.Number]++
				break
			}
		}
	}
	return counts
}

// jobOutcome judges the revision of a job by its last run.
func jobOutcome(v View) (_ revision.Outcome, why string) {
	switch run := runOf(v.Service, v.Tasks); {
	case run.complete:
		return revision.Completed, ""
	case run.failed():
		return revision.Failed, describe(run.failure)
	}
	return revision.RollingOut, ""
}
