// SPDX-License-Identifier: BSD-2-Clause

package reference

import (
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/jobrun"
	"satld/swarmspec"
)

// jobRun is a job's current run, as the services that wait for it see it.
type jobRun struct {
	job      *api.Service
	complete bool
	// failure is the last task of a slot that has used up its attempts, or nil. The run may complete all the
	// same, because a job is retried without a limit by default.
	failure *api.Task
	// givenUp has the tasks that have not completed, if a rollback has abandoned the run.
	givenUp []*api.Task
}

// runOf returns the current run of a job with these tasks.
func runOf(job *api.Service, tasks []*api.Task) jobRun {
	run := jobrun.Of(job, tasks)
	r := jobRun{job: job, complete: run.Complete(), failure: run.Failure()}
	if jobrun.Abandoned(job) {
		r.givenUp = slices.DeleteFunc(run.Tasks, func(t *api.Task) bool {
			sl := run.Slots[jobrun.KeyOf(job, t)]
			return sl != nil && sl.Completed
		})
	}
	return r
}

func (r jobRun) failed() bool { return r.failure != nil }

// written returns when the job was last deployed, whether or not that has started a run.
func (r jobRun) written() time.Time { return swarmspec.Time(r.job.Meta.UpdatedAt) }

// abandonedAfter reports whether a rollback has abandoned the run after a time.
func (r jobRun) abandonedAfter(at time.Time) bool {
	return jobrun.Abandoned(r.job) && swarmspec.Time(r.job.UpdateStatus.CompletedAt).After(at)
}

// givenUpAfter is like abandonedAfter, for a run that has not completed.
func (r jobRun) givenUpAfter(at time.Time) bool { return len(r.givenUp) > 0 && r.abandonedAfter(at) }

// givenUpFor reports whether a rollback has abandoned the migration to the image of a service.
func (r jobRun) givenUpFor(s *api.Service) bool {
	if len(r.givenUp) == 0 || sameImage(&r.job.Spec.Task, &s.Spec.Task) {
		return false
	}
	return sameImage(&r.givenUp[0].Spec, &s.Spec.Task)
}

// migratedEarlier reports whether a job has moved on to another image, after a run with that of a service had
// completed. The failure of the later run must not keep a service that was rolled back from starting.
func migratedEarlier(s, job *api.Service, tasks []*api.Task) bool {
	mode := job.Spec.GetReplicatedJob()
	oneTask := mode != nil && mode.TotalCompletions == 1 // the history may lack others of that run
	if !oneTask || !managed(s) || sameImage(&job.Spec.Task, &s.Spec.Task) {
		return false
	}
	return slices.ContainsFunc(tasks, func(t *api.Task) bool {
		forThisService := sameImage(&t.Spec, &s.Spec.Task) && since(t).After(swarmspec.Time(s.Meta.CreatedAt))
		return t.Status.State == api.TaskStateCompleted && forThisService
	})
}
