// SPDX-License-Identifier: BSD-2-Clause

package view

import (
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/jobrun"
	"satld/internal/model/revision"
	"satld/orchestrator/internal/specs"
	"satld/orchestrator/internal/task"
	"satld/swarmspec"
)

// A deploy writes its services one by one, and `docker stack deploy` does so in random order. So a rollout
// may begin before the run that it must wait for.
const (
	// WriteGap is how long each rollout waits for its deploy to reach a job.
	WriteGap = 5 * time.Second
	// DeployTime is how far apart the writes of one deploy may be.
	DeployTime = time.Minute
)

// JobRun is a job's current run, as the services that wait for it see it.
type JobRun struct {
	Job      *api.Service
	Complete bool
	// Failure is the last task of a slot that has used up its attempts, or nil. The run may complete all the
	// same, because a job is retried without a limit by default.
	Failure *api.Task
	// givenUp has the tasks that have not completed, if a rollback has abandoned the run.
	givenUp []*api.Task
}

// RunOf returns the current run of a job with these tasks.
func RunOf(job *api.Service, tasks []*api.Task) JobRun {
	run := jobrun.Of(job, tasks)
	r := JobRun{Job: job, Complete: run.Complete(), Failure: run.Failure()}
	if jobrun.Abandoned(job) {
		r.givenUp = slices.DeleteFunc(run.Tasks, func(t *api.Task) bool {
			sl := run.Slots[jobrun.KeyOf(job, t)]
			return sl != nil && sl.Completed
		})
	}
	return r
}

// Failed reports whether there is a Failure.
func (r JobRun) Failed() bool { return r.Failure != nil }

// Written returns when the job was last deployed, whether or not that has started a run.
func (r JobRun) Written() time.Time { return swarmspec.Time(r.Job.Meta.UpdatedAt) }

// Retried reports whether a job that has paused a rollout was deployed again. The rollout began at start.
func (r JobRun) Retried(start time.Time) bool {
	if r.Job == nil || r.abandonedAfter(start) {
		return false
	}
	return r.Written().After(start) && !r.Failed()
}

// abandonedAfter reports whether a rollback has abandoned the run after a time.
func (r JobRun) abandonedAfter(at time.Time) bool {
	return jobrun.Abandoned(r.Job) && swarmspec.Time(r.Job.UpdateStatus.CompletedAt).After(at)
}

// GivenUpAfter reports whether a rollback has abandoned the run after a time, and before it had completed.
func (r JobRun) GivenUpAfter(at time.Time) bool { return len(r.givenUp) > 0 && r.abandonedAfter(at) }

// givenUpFor reports whether a rollback has abandoned the migration to the image of a service.
func (r JobRun) givenUpFor(s *api.Service) bool {
	if len(r.givenUp) == 0 || specs.SameImage(&r.Job.Spec.Task, &s.Spec.Task) {
		return false
	}
	return specs.SameImage(&r.givenUp[0].Spec, &s.Spec.Task)
}

// LeftBehind reports whether a deploy has changed the image of a service, and the job is in the same stack and still has that of its old labels.
func (r JobRun) LeftBehind(service *api.Service, old api.Annotations) bool {
	own, other := service.Spec.Annotations.Labels, r.Job.Spec.Annotations.Labels
	if own[swarmspec.LabelStack] != other[swarmspec.LabelStack] {
		return false
	}
	before := old.Labels[revision.LabelStackImage]
	imageChanged := before != "" && before != own[revision.LabelStackImage]
	return imageChanged && before == other[revision.LabelStackImage]
}

// migratedEarlier reports whether a job has moved on to another image, after a run with that of a service had
// completed. The failure of the later run must not keep a service that was rolled back from starting.
func migratedEarlier(s, job *api.Service, tasks []*api.Task) bool {
	mode := job.Spec.GetReplicatedJob()
	oneTask := mode != nil && mode.TotalCompletions == 1 // the history may lack others of that run
	if !oneTask || !specs.Managed(s) || specs.SameImage(&job.Spec.Task, &s.Spec.Task) {
		return false
	}
	return slices.ContainsFunc(tasks, func(t *api.Task) bool {
		forThisService := specs.SameImage(&t.Spec, &s.Spec.Task) && task.Since(t).After(swarmspec.Time(s.Meta.CreatedAt))
		return t.Status.State == api.TaskStateCompleted && forThisService
	})
}
