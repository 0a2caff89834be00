// SPDX-License-Identifier: BSD-2-Clause

package snapshot

import (
	"cmp"
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/condition"
	"satld/internal/model/restart"
	"satld/internal/util/loop"
	"satld/orchestrator/internal/view"
	"satld/orchestrator/task"
)

// afterOthers is the time at which a task starts that waits without a limit.
var afterOthers = time.Date(9000, 1, 1, 0, 0, 0, 0, time.UTC)

// DueAt returns when a waiting task should start; zero means at once. It ignores
// a time that is further away than any restart delay: that was written before
// the clock was set back, or by a leader whose clock was ahead.
func (t *Task) DueAt() time.Time {
	due, policy := t.State.Restart.DueAt, restart.PolicyOf(t.Task)
	latest := t.s.Now.Add(max(policy.Delay, policy.Backoff.Max))
	if due.Add(-task.ClockSkew).After(latest) {
		return time.Time{}
	}
	return due
}

// DrainEnd returns when a task on a draining node must stop at the latest.
func (t *Task) DrainEnd() time.Time {
	begin := cmp.Or(t.State.Drain.Since, t.s.Now)
	return loop.Later(begin, t.s.Stepped).Add(view.DrainLimit(t.Node))
}

// StopsUntil returns the latest time until which a live task waits for others in its slot to stop, because they
// may hold its ports and files. It returns zero if none is stopping.
func (t *Task) StopsUntil() (until time.Time) {
	for _, o := range t.Slot.Stopping {
		if SharesData(t, o) {
			return afterOthers // two tasks could destroy it
		}
		told := cmp.Or(o.State.Stop.OrderedAt, task.CreatedAt(t.Task))
		until = loop.Later(until, loop.Later(told, t.s.Stepped).Add(task.StopBound(o.Task)))
	}
	return until
}

// StartDeadline returns when a live task counts as failed to start, and the limit that applies. It returns zero
// for a task that waits for others, runs, is excused, or was withdrawn by an operator. The time to pass a probe
// begins when the dependencies of the service are up.
func (t *Task) StartDeadline() (at time.Time, limit time.Duration) {
	if t.Reported == Pending || t.Sound() {
		return t.ownStartDeadline(time.Time{})
	}
	return t.ownStartDeadline(t.missedArrival().at)
}

// ownStartDeadline is StartDeadline for a limit that does not begin before a time.
func (t *Task) ownStartDeadline(earliest time.Time) (at time.Time, limit time.Duration) {
	c, since := condition.Of(t.Task), task.Since(t.Task)
	waitsForOthers := t.StopsUntil().After(t.s.Now) || t.WaitsForVolume()
	if waitsForOthers || c.Excused() {
		return time.Time{}, 0
	}
	begin := unhinderedSince(t)
	switch {
	case task.FindsNoNode(t.Task):
		limit = task.PendingLimit
	case t.Status.State == api.TaskStatePreparing && c.Cause == condition.GettingImage:
		begin, limit = loop.Later(begin, since), task.PrepareLimit
	case !task.Prepared(t.Task):
		limit = task.PrepareLimit
	case t.Reported == Pending && task.ToldToWait(t.Task):
		return time.Time{}, 0
	case t.Reported == Pending:
		begin, limit = loop.Later(begin, since), task.PrepareLimit
	case condition.Held(t.Task):
		begin, limit = since, task.WithdrawnLimit
	case t.Reported == Starting:
		begin, limit = since, task.StartBound(t.Task)
	case c.Unhealthy(), c.Unconfirmed && t.Sound():
		begin, limit = since, task.WithdrawnLimit
	case t.AwaitsPort() && c.Accepts: // its probe says that it has started
		begin, limit = since, task.StartLimit
	case t.AwaitsPort():
		begin, limit = since, task.ListenLimit
	case t.OwesAnswer():
		begin, limit = task.LacksAnswerSince(t.Task), task.StartBound(t.Task)
	default:
		return time.Time{}, 0
	}
	// After a power cut, the stored status is stale. The node reports again or goes down within StartLimit.
	informed := t.s.AfterElection(task.StartLimit)
	begin = loop.Later(begin, loop.Later(earliest, t.s.Stepped))
	return loop.Later(begin.Add(limit), informed), limit
}

// Overdue reports whether a live task has missed its StartDeadline.
func (t *Task) Overdue() bool {
	deadline, _ := t.StartDeadline()
	return t.s.Reached(deadline)
}

// unhinderedSince returns when a task has ceased to wait for its restart delay, the stops of others and its volume.
func unhinderedSince(t *Task) time.Time {
	begin := loop.Later(task.CreatedAt(t.Task), t.DueAt())
	for _, o := range slices.Concat(t.Slot.Tasks, t.Slot.Gone) {
		told := o.State.Stop.OrderedAt
		stopped := !told.IsZero() && o.Reported == Ended
		// A task that ended before it was told to stop delays nothing.
		if stopped && task.Since(o.Task).After(told) {
			begin = loop.Later(begin, task.Since(o.Task))
		}
	}
	if t.State.Volume.Name != "" {
		begin = loop.Later(begin, task.Since(t.Task))
	}
	return begin
}

// AfterElection returns when the leader has led for d. Sub uses the monotonic clock, so that a clock which was set
// back does not prolong the wait.
func (s *Snapshot) AfterElection(d time.Duration) time.Time {
	return s.Now.Add(d - s.Now.Sub(s.Elected))
}
