// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"math"
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/restart"
	"satld/internal/revision"
	"satld/internal/storepeek"
	"satld/swarmspec"
)

// jobAttempts is how often a slot must fail before the run of a job without MaxAttempts counts as failed.
const jobAttempts = 3

// jobRun is the state of a job's current run.
type jobRun struct {
	job      *api.Service
	complete bool
	// failure is the last task of a slot that has used up its attempts, or nil. The run may complete all the
	// same: SwarmKit retries without a limit by default, and each new leader tries once more.
	failure *api.Task
}

// runOf returns the current run of a job with these tasks.
func runOf(job *api.Service, tasks []*api.Task) jobRun {
	run := jobRun{job: job}
	current := slices.DeleteFunc(slices.Clone(tasks), func(t *api.Task) bool {
		return !ofCurrentRun(t, job)
	})
	var completed, open uint64
	for _, sl := range slotsOf(View{Service: job, Tasks: current}) {
		failed := slices.DeleteFunc(slices.Clone(sl.tasks), func(t *api.Task) bool {
			return !ended(t) || t.Status.State == api.TaskStateCompleted || label(t, LabelStopped) != ""
		})
		if len(failed) > 0 && len(failed) >= attemptsOf(failed[0]) {
			run.failure = failed[0]
		}
		switch {
		case slices.ContainsFunc(sl.tasks, func(t *api.Task) bool { return t.Status.State == api.TaskStateCompleted }):
			completed++
		case len(failed) > 0 || slices.ContainsFunc(sl.tasks, func(t *api.Task) bool { return t.DesiredState <= api.TaskStateCompleted }):
			open++
		}
	}
	if replicated := job.Spec.GetReplicatedJob(); replicated != nil {
		run.complete = completed >= replicated.TotalCompletions
	} else {
		run.complete = completed > 0 && open == 0
	}
	return run
}

// attemptsOf returns how many failures in the slot of a job's task make the run fail.
func attemptsOf(t *api.Task) int {
	switch p := restart.PolicyOf(t); {
	case p.Condition == api.RestartOnNone:
		return 1
	case p.Max > 0:
		return int(min(p.Max, math.MaxInt32-1)) + 1
	}
	return jobAttempts
}

func (r jobRun) failed() bool { return r.failure != nil && !r.complete }

// written returns when the job was last deployed, whether or not that has started a run.
func (r jobRun) written() time.Time { return swarmspec.Time(r.job.Meta.UpdatedAt) }

// keepsRun reports whether an update to a spec leaves the current run of a job alone. SwarmKit starts another at
// each update, but a repeated deploy of a stack must neither repeat a migration nor interrupt it.
func keepsRun(tx store.ReadTx, job *api.Service, spec *api.ServiceSpec) bool {
	return job.JobStatus != nil && job.Spec.Annotations.Labels[swarmspec.LabelStack] != "" && revision.Same(&job.Spec, spec) &&
		!runOf(job, storepeek.TasksOf(tx, job.ID)).failed()
}
