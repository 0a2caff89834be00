// SPDX-License-Identifier: BSD-2-Clause

package rollout

import (
	"cmp"
	"maps"
	"slices"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/replica"
	"satld/internal/model/revision"
	"satld/internal/model/rolloutstate"
	"satld/internal/store/records"
	"satld/orchestrator/internal/snapshot"
	"satld/orchestrator/internal/view"
	"satld/orchestrator/task"
)

// Revisions returns the history of a service or job with the present outcome of its current revision.
func Revisions(s *snapshot.Snapshot) revision.History {
	h := revision.Read(s.Tx, s.Service)
	if current := h.Current(); current.Outcome != revision.Completed { // later failures are not the revision's
		current.Outcome, current.Reason = outcomeOf(s, *current)
	}
	return h
}

// outcomeOf returns how far the current revision has come, and why it has failed.
func outcomeOf(s *snapshot.Snapshot, recorded revision.Revision) (_ revision.Outcome, why string) {
	if s.Service.JobStatus != nil {
		return outcomeOfRun(view.RunOf(s.Service, s.View.Tasks))
	}
	worked := func(t *snapshot.Task) bool { return Worked(s, t) }
	// A task that keeps crashing serves for a moment too.
	endured := func(t *snapshot.Task) bool {
		young := t.Role != snapshot.Ended && s.Now.Sub(task.StartedAt(t.Task)) < s.Rollout.Config.Window
		return !young && worked(t)
	}
	begun := s.Rollout.Phase != rolloutstate.NotBegun
	switch {
	case s.Rollout.Paused():
		return revision.Failed, s.Service.UpdateStatus.Message
	case s.Canaries.Holds:
		return revision.Holding, ""
	case recorded.Outcome == revision.Failed: // its rollout went on after too many failures
		return recorded.Outcome, recorded.Reason
	case s.Rollout.Active():
		return revision.RollingOut, ""
	case !begun && MustBegin(s):
		return revision.RollingOut, ""
	case recorded.Number == 1 && s.Tasks.Any(worked): // a new service needs no rollout
		return revision.Completed, ""
	case s.Tasks.Any(endured): // its tasks have needed none
		return revision.Completed, ""
	case wantsNoTask(s):
		return revision.NotRun, ""
	case begun && recorded.Outcome != revision.NotRun:
		return revision.Completed, ""
	}
	return revision.RollingOut, ""
}

// outcomeOfRun judges the revision of a job by its last run.
func outcomeOfRun(run view.JobRun) (_ revision.Outcome, why string) {
	switch {
	case run.Complete:
		return revision.Completed, ""
	case run.Failed():
		return revision.Failed, task.Describe(run.Failure)
	}
	return revision.RollingOut, ""
}

// wantsNoTask reports whether a service has 0 replicas, or is global and has no node that takes its spec.
func wantsNoTask(s *snapshot.Snapshot) bool {
	if !s.Global {
		return s.ScaledToZero()
	}
	return !slices.ContainsFunc(slices.Collect(maps.Values(s.Nodes)), s.Accepts)
}

// Worked reports whether a task of the service's spec serves, has completed, or has served for the monitoring window.
func Worked(s *snapshot.Snapshot, t *snapshot.Task) bool {
	if t.Reported == snapshot.Serving || t.Completed() {
		return !t.HasOlderSpec()
	}
	if t.Role != snapshot.Ended || !task.Served(t.Task) {
		return false
	}
	lasted := task.Since(t.Task).Sub(task.StartedAt(t.Task)) >= s.Rollout.Config.Window
	return lasted && !t.HasOlderSpec()
}

// CarryReplicaID gives the service's next spec the ID that belongs to its data. back says that it is a rollback.
func CarryReplicaID(s *snapshot.Snapshot, next *api.ServiceSpec, back bool) {
	id := revision.ReplicaAfter(s.Tx, s.Service, next)
	if present := replica.In(s.Service.Spec.Annotations.Labels); back && present != "" {
		id = cmp.Or(replicaInUse(s.View.Tasks), present)
	}
	next.Annotations.Labels = id.Put(next.Annotations.Labels)
}

// replicaInUse returns the ID of the data that clients have seen last, or "" if no task tells. It differs from the
// spec's only while a renewal has not taken effect, as when its first task fails.
func replicaInUse(tasks []*api.Task) (id replica.ID) {
	for _, t := range slices.SortedFunc(slices.Values(tasks), records.OldestFirst) {
		if replica.Of(t) == "" || !task.Served(t) {
			continue
		}
		id = replica.Of(t).First()
		if !task.ToldToStop(t) && snapshot.ReportedRole(t) >= snapshot.Withdrawn {
			break // it outlasts a successor that has started beside it
		}
	}
	return id
}
