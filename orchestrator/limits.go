// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"math"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/healthcheck"
	"satld/internal/model/jobrun"
	"satld/orchestrator/internal/specs"
	"satld/orchestrator/internal/task"
	"satld/swarmspec"
)

// Limits of a start, after which a new task counts as failed. See docs/reference/health/rollouts.md.
const (
	PendingLimit   = task.PendingLimit   // for a node or a port
	PrepareLimit   = task.PrepareLimit   // for its image and its container
	StartLimit     = task.StartLimit     // for the start itself, without the time that its probe needs
	WithdrawnLimit = task.WithdrawnLimit // while it is unhealthy after it has passed
)

// Below are the limits after which a diagnosis takes a wait for a problem. Unlike the orchestrator's own, each
// ends, and none is so long that a sum of them overflows.

// LabelOverdue is the label of a job with the time after which a task that still runs is a problem.
const LabelOverdue = "satl.job.overdue-after"

const (
	defaultOverdue = time.Hour
	longestWait    = 365 * 24 * time.Hour
)

// RunWait returns how long a task of a job may run.
func RunWait(job *api.Service) time.Duration {
	if d, err := time.ParseDuration(job.Spec.Annotations.Labels[LabelOverdue]); err == nil && d > 0 {
		return min(d, longestWait)
	}
	return min(max(defaultOverdue, jobrun.Timeout(job)), longestWait)
}

// StartWait returns how long a task may be STARTING. One that is never replaced gets the time of its retries.
func StartWait(t *api.Task) time.Duration {
	p, _ := healthcheck.Resolve(healthcheck.SpecOf(t)) // the API refuses invalid settings
	s := p.Settings
	if !p.Probed || s.Readiness || healthcheck.WorstStart(s) < math.MaxInt64 {
		return task.StartBound(t)
	}
	s.Action = healthcheck.Replace
	wait := min(healthcheck.WorstStart(s), longestWait)
	if p.Ready != nil {
		wait = max(wait, p.Ready.StartTimeout)
	}
	return StartLimit + wait
}

// StopWait returns how long the stop of a task may take.
func StopWait(t *api.Task) time.Duration {
	if bound := task.StopBound(t); bound < longestWait {
		return bound
	}
	return PrepareLimit // it is never killed
}

// WatchWait returns how long a service's rollout may watch tasks that serve. Canaries may need a second attempt.
func WatchWait(s *api.Service) time.Duration {
	canaries, _ := swarmspec.CanariesOf(s.Spec.Annotations.Labels) // the API refuses invalid labels
	return min(specs.RolloutConfig(s).Window, longestWait) + 2*min(canaries.PromoteAfter, longestWait)
}
