// SPDX-License-Identifier: BSD-2-Clause

package reference

import (
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/healthcheck"
	"satld/internal/model/condition"
	"satld/internal/util/loop"
	"satld/swarmspec"
)

// stopsUntil returns the latest time until which a live task waits for others in
// the slot to stop, because they may hold its ports and files. It returns zero if
// none is stopping.
func (sl *slot) stopsUntil(t *api.Task) (until time.Time) {
	for _, o := range sl.stopping {
		if volumeBusy(t, o) {
			return afterOthers
		}
		told := sl.stateOf(o).Stop.OrderedAt
		if told.IsZero() {
			told = createdAt(t)
		}
		until = loop.Later(until, loop.Later(told, sl.stepped).Add(stopBound(o)))
	}
	return until
}

// Limits of a start; see startDeadline.
const (
	// PendingLimit bounds how long a task waits for a node or for a port, once
	// the reason is known.
	PendingLimit = time.Minute
	// PrepareLimit bounds pulling the image and creating the container. It starts
	// again each time the node reports that the image is still arriving.
	PrepareLimit = 10 * time.Minute
	// StartLimit bounds the start itself, without the time that its probe
	// needs.
	StartLimit = time.Minute
	// WithdrawnLimit bounds how long a task that once passed its probe may be
	// withdrawn because it is unhealthy. Most tasks are replaced earlier, but
	// satl.health.action=unroute turns replacement off. It also bounds the wait
	// for a new task whose container a client has stopped.
	WithdrawnLimit = 10 * time.Minute
)

// startDeadline returns when a live task counts as failed to start, and the
// limit that applies. It returns zero for a task that waits for others, runs, is
// excused, or was withdrawn by an operator. See docs/reference/health/rollouts.md for the limits.
func (sl *slot) startDeadline(t *api.Task, now time.Time) (at time.Time, limit time.Duration) {
	waitsForOthers := sl.stopsUntil(t).After(now) || sl.waitsForVolume(t)
	if waitsForOthers || excused(t) {
		return time.Time{}, 0
	}
	begin := loop.Later(createdAt(t), sl.dueAt(t, now))
	for _, o := range slices.Concat(sl.tasks, sl.gone) {
		told := sl.stateOf(o).Stop.OrderedAt
		stopped := !told.IsZero() && ended(o)
		// A task that ended before it was told to stop delays nothing.
		if stopped && since(o).After(told) {
			begin = loop.Later(begin, since(o))
		}
	}
	if sl.stateOf(t).Volume.Name != "" { // it may have waited for its volume before
		begin = loop.Later(begin, since(t))
	}
	switch {
	case t.Status.State < api.TaskStateAssigned && t.Status.Err != "":
		limit = PendingLimit
	case t.Status.State == api.TaskStatePreparing && condition.Of(t).Cause == condition.GettingImage:
		begin, limit = loop.Later(begin, since(t)), PrepareLimit
	case t.Status.State < api.TaskStateReady:
		limit = PrepareLimit
	case t.Status.State == api.TaskStateReady && t.DesiredState < api.TaskStateRunning:
		return time.Time{}, 0
	case t.Status.State < api.TaskStateStarting:
		begin, limit = loop.Later(begin, since(t)), PrepareLimit
	case condition.Held(t):
		begin, limit = since(t), WithdrawnLimit
	case t.Status.State == api.TaskStateStarting:
		begin, limit = since(t), startLimit(t)
	case condition.Of(t).Unhealthy(), condition.Of(t).Unconfirmed && sl.sound(t):
		begin, limit = since(t), WithdrawnLimit
	default:
		return time.Time{}, 0
	}
	// After a power cut, the stored status is stale. The node reports again or goes down within StartLimit.
	informed := afterElection(sl.elected, StartLimit, now)
	return loop.Later(loop.Later(begin, sl.stepped).Add(limit), informed), limit
}

// afterElection returns when a leader has led for d. Sub uses the monotonic clock, so that a clock which was set
// back does not prolong the wait.
func afterElection(elected time.Time, d time.Duration, now time.Time) time.Time {
	return now.Add(d - now.Sub(elected))
}

// startLimit returns how long a task may be STARTING: the longest time until
// its first pass, plus the time to set up the container and its probes.
func startLimit(t *api.Task) time.Duration {
	p, err := healthcheck.Resolve(healthcheck.SpecOf(t))
	if err != nil {
		return StartLimit // the API refuses invalid settings
	}
	limit := StartLimit + max(p.StartTimeout, healthcheck.ReportedStart(t))
	if p.GatesRunning && len(swarmspec.RequiredBy(t)) > 0 {
		limit += healthcheck.MaxPatience // a required service may hang unnoticed for so long
	}
	return limit
}
