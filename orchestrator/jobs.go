// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"github.com/moby/swarmkit/v2/protobuf/ptypes"

	"satld/internal/model/jobrun"
	"satld/internal/model/revision"
	"satld/orchestrator/internal/intent"
	"satld/orchestrator/internal/job"
	"satld/orchestrator/internal/snapshot"
	"satld/orchestrator/internal/specs"
	"satld/orchestrator/internal/view"
)

// AbandonMigration lets the running tasks of a migration finish, and keeps others from starting until the next deploy,
// as a rollback does with a job. It leaves any other service as it is.
func AbandonMigration(tx store.Tx, serviceID string, now time.Time) error {
	v := view.Of(tx, serviceID, "")
	if v.Service == nil || !view.Migrates(v) {
		return nil
	}
	s := snapshot.New(v, now)
	return intent.Commit(tx, s, job.AbandonMigration(s))
}

// startsRun reports whether an update of a job to a spec starts a run. In SwarmKit every update does, but a
// stack is deployed as a whole, also when a job is not meant.
func startsRun(v View, spec *api.ServiceSpec, rollback bool) bool {
	job := v.Service
	switch {
	case !specs.Stacked(job):
		return true
	case rollback:
		return false
	case spec.Task.ForceUpdate > job.Spec.Task.ForceUpdate:
		return true
	case jobrun.Scheduled(&job.Spec), jobrun.Scheduled(spec):
		return false
	case !revision.Same(&job.Spec, spec):
		return true
	case jobrun.Abandoned(job): // a rollback may have returned to a migration that never completed
		history := revision.Read(v.Tx, job)
		target := history.Numbered(history.Current().Returns)
		return target != nil && target.Outcome != revision.Completed
	}
	return jobrun.Of(job, v.Tasks).Failure() != nil
}

// storeJob is StoreUpdate for a job.
func (u update) storeJob(tx store.Tx, kind api.UpdateServiceRequest_Rollback) error {
	old, runs := u.Service, startsRun(u.View, &u.next.Spec, u.back)
	unchanged := revision.Same(&old.Spec, &u.next.Spec)
	if !runs && unchanged && !jobrun.Scheduled(&old.Spec) {
		// Only the credentials and the time of the write change. That time tells waiting rollouts that the deploy has reached the job.
		job := old.Copy()
		job.Spec = u.next.Spec
		*u.next = *job
		return store.UpdateService(tx, u.next)
	}
	u.carryPrevious(kind)
	history := u.record()
	u.next.UpdateStatus = nil // a job has no rollout that would end a rollback
	if !runs {
		u.keepRun()
		history.Current().Outcome = revision.Completed
	}
	if err := history.Save(tx, old.ID); err != nil {
		return err
	}
	return store.UpdateService(tx, u.next)
}

// keepRun makes an update leave the job's current run in place.
func (u update) keepRun() {
	old := u.Service
	abandons := u.back && !jobrun.Scheduled(&old.Spec)
	over := jobrun.Closed(old) || jobrun.Of(old, u.View.Tasks).Over()
	u.next.UpdateStatus = jobrun.Kept(abandons || over, u.Now)
	u.next.JobStatus = old.JobStatus.Copy()
	if !jobrun.SameSchedule(&old.Spec, &u.next.Spec) {
		// Times of the new schedule that lie in the past were never due.
		u.next.JobStatus.LastExecution = ptypes.MustTimestampProto(u.Now)
	}
}
