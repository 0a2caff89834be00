// SPDX-License-Identifier: BSD-2-Clause

package jobrun

import (
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/policy"
	"satld/internal/model/rolloutstate"
)

// LabelTimeout is the label of a job with the time after which a run is stopped, and has failed.
const LabelTimeout = "satl.job.timeout"

// Timeout returns how long a run of a job may take, or 0 if there is no limit.
func Timeout(job *api.Service) time.Duration {
	limit, err := time.ParseDuration(job.Spec.Annotations.Labels[LabelTimeout])
	if err != nil { // it is unset, because the API refuses invalid ones
		return 0
	}
	return max(limit, 0)
}

// Number returns the number of a job's current run, from 0.
func Number(job *api.Service) uint64 {
	if job.JobStatus == nil {
		return 0
	}
	return job.JobStatus.JobIteration.Index
}

// Kept returns the UpdateStatus of a job whose spec is stored without a new run. It lasts until the next run, and
// ends the wait of Docker's CLI. A run that is closed gets no further task, whatever the new spec asks for.
func Kept(closed bool, now time.Time) *api.UpdateStatus {
	state := rolloutstate.State{Phase: rolloutstate.KeptRun, StartedAt: now}
	if closed {
		state.CompletedAt = now
	}
	return state.Status()
}

// IsKept reports whether a job has got its spec after its current run began.
func IsKept(job *api.Service) bool { return rolloutstate.Of(job.UpdateStatus).Completed() }

// Closed reports whether the current run of a job gets no further task.
func Closed(job *api.Service) bool {
	if IsKept(job) {
		return job.UpdateStatus.CompletedAt != nil
	}
	return SkipsFirstRun(job)
}

// SkipsFirstRun reports whether a job is as it was created, and its policy keeps it from running before its schedule says so.
func SkipsFirstRun(job *api.Service) bool {
	asCreated := Number(job) == 0 && !IsKept(job)
	return asCreated && Scheduled(&job.Spec) && policy.Of(job.Spec.Annotations.Labels).Restart.AwaitsSchedule
}

// Abandoned reports whether the result of a job's current run no longer matters, as after the rollback of a migration.
func Abandoned(job *api.Service) bool { return Closed(job) && !Scheduled(&job.Spec) }
