// SPDX-License-Identifier: BSD-2-Clause

package traits

import (
	"github.com/docker/docker/api/types/swarm"
	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/facts"
)

// Lifetime says whether tasks are meant to end, and why.
type Lifetime int

// The lifetimes.
const (
	Lasting        Lifetime = iota
	JobMode                 // it is a job with numbered runs
	Migration               // it is a job of a Compose project, which is stored as a replicated service
	NeverRestarted          // by its restart policy
	HasCompleted            // a task has exited with 0, which its policy accepts
)

// IsJob reports whether the service exists to run to its end. Ask for JobMode or Migration only where the way in which
// runs are stored or started matters.
func (l Lifetime) IsJob() bool { return l == JobMode || l == Migration }

// LifetimeOf returns the Lifetime of a stored service that has not run. It costs less than a whole description.
func LifetimeOf(s *api.ServiceSpec) Lifetime {
	return lifetimeOf(Spec{Labels: s.Annotations.Labels, Restart: s.Task.Restart, JobMode: hasJobMode(s)}, Seen{})
}

// TaskLifetime is LifetimeOf for a task's copy of the spec.
func TaskLifetime(t *api.Task) Lifetime {
	return lifetimeOf(Spec{Labels: t.ServiceAnnotations.Labels, Restart: t.Spec.Restart, JobMode: t.JobIteration != nil}, Seen{})
}

// RequestLifetime is LifetimeOf for a spec of Docker's API.
func RequestLifetime(s *swarm.ServiceSpec) Lifetime { return lifetimeOf(lifetimeInput(s), Seen{}) }

func hasJobMode(s *api.ServiceSpec) bool {
	return s.GetReplicatedJob() != nil || s.GetGlobalJob() != nil
}

func lifetimeOf(spec Spec, seen Seen) Lifetime {
	switch {
	case spec.JobMode:
		return JobMode
	case spec.Restart == nil, spec.Restart.Condition == api.RestartOnAny:
		return Lasting
	case facts.IsMigration(spec.Labels):
		return Migration
	case spec.Restart.Condition == api.RestartOnNone:
		return NeverRestarted
	case seen.Completed:
		return HasCompleted
	}
	return Lasting
}

// RunsOnce reports whether tasks are meant to end.
func (d Description) RunsOnce() bool { return d.Lifetime != Lasting }
