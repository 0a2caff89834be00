// SPDX-License-Identifier: BSD-2-Clause

package snapshot

import (
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/healthcheck"
	"satld/internal/model/condition"
	"satld/internal/model/facts"
	"satld/internal/model/policy"
	"satld/internal/model/restart"
	"satld/internal/model/rolloutstate"
	"satld/internal/model/traits"
	"satld/internal/util/loop"
	"satld/orchestrator/internal/specs"
	"satld/orchestrator/internal/view"
	"satld/orchestrator/task"
	"satld/swarmspec"
)

// A node excuses a task while a required service is down. Only the leader sees that a dependency still starts or
// migrates, so it adds that reason here. Rules: docs/reference/health/required-services.md.

const (
	// excuseLimit is how long after a deploy its dependencies can excuse a service, even if a migration still runs.
	excuseLimit = time.Hour
	// suspectedMigrationLimit is how long a dependency may run that only looks like a migration. It may be a worker.
	suspectedMigrationLimit = 10 * time.Minute
	// brokenAfter is the number of failures in a slot after which a dependency is broken, and no longer starting.
	brokenAfter = 3
)

// arrival is when the last dependency of a service came up. If one is still on its way, it is the deadline for that.
type arrival struct {
	service string
	at      time.Time
}

// Excused reports whether another service is to blame if a task fails, or has failed. That spends no restart budget, and fails no rollout.
func (t *Task) Excused() bool { return condition.Of(t.Task).Excused() || t.ExcusedBy() != "" }

// ExcusedBy returns the dependency that was not up yet when a new task started, and that excuses its failure, or "".
//
// For example, a migration ends at 60 s. A task that started at 55 s is excused if it never passes its probe, or if
// it exits before 90 s. Its successor starts after the migration, so it has no excuse.
func (t *Task) ExcusedBy() string {
	if t.State.Restart.ExcusedBy != "" {
		return t.State.Restart.ExcusedBy
	}
	ownFault := t.Status.State == api.TaskStateRejected || condition.Of(t.Task).Cause == condition.OutOfMemory
	if ownFault {
		return ""
	}
	last, failedAt := t.missedArrival(), t.s.Now
	if t.Reported == Ended {
		failedAt = task.Since(t.Task)
	}
	if task.Served(t.Task) && failedAt.After(last.at.Add(healthcheck.RequiredGrace)) {
		return ""
	}
	return last.service
}

// missedArrival returns the arrival that a new task has started too early for, or the zero value.
func (t *Task) missedArrival() arrival {
	budgetIsStrict := restart.PolicyOf(t.Task).Max > 0 && !t.s.Policy.Restart.ExcusesStarts
	if t.Outdated || budgetIsStrict {
		return arrival{}
	}
	if last := t.s.lastArrival(); task.StartedAt(t.Task).Before(last.at) {
		return last
	}
	return arrival{}
}

func (s *Snapshot) findLastArrival() (last arrival) {
	deployed := swarmspec.Time(s.Service.Meta.UpdatedAt)
	if s.Rollout.Active() {
		deployed = s.Rollout.StartedAt
	}
	limit := deployed.Add(excuseLimit)
	if s.Reached(limit) {
		return arrival{}
	}
	for _, v := range view.Dependencies(s.View) {
		if at := New(v, s.Now).upAt(limit); at.After(last.at) {
			last = arrival{service: v.Service.Spec.Annotations.Name, at: loop.Earliest(at, limit)}
		}
	}
	return last
}

// upAt returns when a service came up, or else its deadline for that, which is limit if it has none of its own. It
// returns zero for a service that is broken.
func (s *Snapshot) upAt(limit time.Time) (at time.Time) {
	if !specs.Managed(s.Service) {
		return s.jobEndsAt(limit)
	}
	rolls := s.Rollout.Phase == rolloutstate.NotBegun || s.Rollout.Active() && !s.UpdateIsHeld()
	if rolls && slices.ContainsFunc(s.Progress(), (*Progress).NotStarted) {
		return limit // each step of its rollout has a deadline
	}
	for _, sl := range s.Slots {
		if t := sl.Last(); t != nil && !sl.Surplus && !t.Outdated {
			at = loop.Later(at, t.upAt(limit))
		}
	}
	return at
}

// jobEndsAt is upAt for a job with numbered runs.
func (s *Snapshot) jobEndsAt(limit time.Time) (at time.Time) {
	if run := view.RunOf(s.Service, s.View.Tasks); run.Failed() && !run.Complete {
		return time.Time{}
	}
	for _, t := range s.Tasks {
		if t.Completed() {
			at = loop.Later(at, task.Since(t.Task))
		}
		mayRun := t.Reported != Ended && !task.Canceled(t.Task)
		if mayRun && !task.FindsNoNode(t.Task) && len(s.Held) == 0 {
			return limit
		}
	}
	return at
}

// upAt is Snapshot.upAt for the last task of a slot.
func (t *Task) upAt(limit time.Time) time.Time {
	switch {
	case t.RanToItsEnd():
		return task.Since(t.Task)
	case !t.Live, t.Tally().Count >= brokenAfter, t.WaitsForVolume():
		return time.Time{}
	case len(t.State.Awaits) > 0 && len(t.s.Held) > 0:
		return time.Time{} // what it waits for is a dependency too
	case t.Runs():
		return t.runningUpAt(limit)
	}
	deadline, _ := t.ownStartDeadline(time.Time{})
	if deadline.IsZero() {
		deadline = t.s.Now.Add(task.StartLimit) // it waits for its restart delay, or for the old task to stop
	}
	if failing := task.FailingSince(t.Task); !failing.IsZero() && isProbed(t) {
		return loop.Earliest(deadline, failing.Add(task.StartBound(t.Task))) // its attempts share one time to start
	}
	return deadline
}

// runningUpAt is upAt for a task that is RUNNING.
func (t *Task) runningUpAt(limit time.Time) time.Time {
	since := task.Since(t.Task)
	switch {
	case traits.TaskLifetime(t.Task).IsJob():
		return limit
	case isProbed(t):
		longAgo := since.Sub(task.StartedAt(t.Task)) > task.PrepareLimit+task.StartBound(t.Task)
		if !t.Sound() || longAgo {
			return time.Time{} // its status tells of an outage, and not of its start
		}
		return since
	case hasNoClients(t) && t.s.Tasks.Any((*Task).RanToItsEnd):
		return limit // it has been a migration before
	case !hasNoClients(t), t.s.Tasks.Any(wasWorker):
		return since.Add(healthcheck.RequiredGrace) // nothing tells when it is ready
	case mayBeMeantToLast(t):
		return since.Add(task.StartLimit) // it may be a server that has yet to listen
	}
	return since.Add(suspectedMigrationLimit)
}

// isProbed reports whether a task must pass a probe to be RUNNING.
func isProbed(t *Task) bool {
	p, err := healthcheck.Resolve(healthcheck.SpecOf(t.Task))
	c := condition.Of(t.Task)
	return err == nil && p.GatesRunning && !c.Unprobed && !c.Waived
}

// hasNoClients reports whether a task listens on no port. Unless its node watches its sockets, its spec decides.
func hasNoClients(t *Task) bool {
	if c := condition.Of(t.Task); c.NoListener || c.Ports != nil {
		return true
	}
	return !t.s.Policy.Traffic.WatchesSockets && !task.IsOffered(t.Task) && !mayBeMeantToLast(t)
}

// mayBeMeantToLast reports whether neither the restart policy of a task nor a brief run shows that it is meant to end.
func mayBeMeantToLast(t *Task) bool {
	ran := condition.Of(t.Task).Ran
	brief := ran > 0 && ran < facts.BriefRun && !facts.Lasted(t.Task)
	return task.RestartsCompleted(t.Task) || facts.TaskMayComplete(t.Task) && !brief
}

// WasServer reports whether a task has passed a probe, or is known to have listened.
func (t *Task) WasServer() bool {
	if !mayHaveRun(t) || !task.Served(t.Task) {
		return false
	}
	isWatched := policy.Of(t.ServiceAnnotations.Labels).Traffic.WatchesSockets && !traits.OfTask(t.Task).Has(traits.HostNetwork) // by its node
	return isProbed(t) || isWatched && !hasNoClients(t)
}

// wasWorker reports whether a task has run without clients until it was stopped.
func wasWorker(t *Task) bool {
	return t.Status.State == api.TaskStateShutdown && hasNoClients(t)
}
