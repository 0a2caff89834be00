// SPDX-License-Identifier: BSD-2-Clause

package reference

import (
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/restart"
	"satld/internal/model/taskstate"
)

// clockPlanner moves timestamps that lie in the future back to now. They were
// written before the clock was set back, or by a leader whose clock was ahead.
// Waiting for the clock to catch up could take hours, and a task whose
// timestamp is newer than its successors' would be mistaken for the last of its
// slot. The order of the tasks in a slot is kept.
type clockPlanner struct{ *snapshot }

func (c clockPlanner) plan() (changes []Change, next time.Time) {
	for _, sl := range c.slots {
		var back []*api.Task
		for i, t := range slices.Concat(sl.standIns, sl.tasks, sl.gone) {
			if c.ahead(t) { // checked first, because copying every task in every pass is expensive
				back = append(back, atMostNow(t, c.now, i))
			}
		}
		if len(back) > 0 {
			changes = append(changes, Change{Reason: "clock was set back", Update: back})
		}
	}
	return changes, time.Time{}
}

// minStep is the smallest step of the clock that restarts time limits. Some hypervisors make small
// steps so often that a limit would never end.
const minStep = 10 * time.Second

// stepDetector notices that the clock is set forward, which would end all time limits at once.
type stepDetector struct {
	base   time.Time
	offset time.Duration // of the wall clock from the monotonic one, at the last look
	last   time.Time
}

// observe takes the wall clock and the monotonic time since base. It returns when the clock was
// last set forward, or zero.
func (d *stepDetector) observe(wall time.Time, elapsed time.Duration) time.Time {
	offset := wall.Sub(d.base) - elapsed
	if offset-d.offset >= minStep || d.last.After(wall) {
		d.last = wall
	}
	d.offset = offset
	return d.last
}

// limitStarts returns the times in a task's state from which time limits count.
func limitStarts(state *taskstate.State) [5]*time.Time {
	return [...]*time.Time{&state.Stop.OrderedAt, &state.Stop.GrantedAt, &state.Drain.Since, &state.Drain.StandInFailedAt, &state.Job.RunBeganAt}
}

// ahead reports whether any relevant timestamp of a task lies in the future.
func (c clockPlanner) ahead(t *api.Task) bool {
	if createdAt(t).After(c.now) || since(t).After(c.now) {
		return true
	}
	state := c.stateOf(t)
	for _, at := range limitStarts(state) {
		if at.After(c.now) {
			return true
		}
	}
	return slices.ContainsFunc(state.Restart.Used.Times, c.now.Before)
}

// atMostNow returns a copy of a task, the nth newest of its slot, whose
// timestamps do not lie in the future.
func atMostNow(t *api.Task, now time.Time, nth int) *api.Task {
	out := taskstate.With(t, func(state *taskstate.State) {
		for _, at := range limitStarts(state) {
			if at.After(now) {
				*at = now
			}
		}
		for i, at := range state.Restart.Used.Times {
			if at.After(now) {
				state.Restart.Used.Times[i] = now
			}
		}
	})
	if createdAt(t).After(now) {
		out.Meta.CreatedAt = timestamp(now.Add(-time.Duration(nth)))
	}
	if since(t).After(now) {
		out.Status.AppliedAt = timestamp(now) // used unless the node's own timestamp is older
	}
	return out
}

// dueAt returns when a waiting task should start; zero means at once. It ignores
// a time that is further away than any restart delay: that was written before
// the clock was set back, or by a leader whose clock was ahead.
func (states taskStates) dueAt(t *api.Task, now time.Time) time.Time {
	due, policy := states.stateOf(t).Restart.DueAt, restart.PolicyOf(t)
	latest := now.Add(max(policy.Delay, policy.Backoff.Max))
	if due.Add(-clockSkew).After(latest) {
		return time.Time{}
	}
	return due
}

// reached reports whether a time has come. Zero stands for no time at all.
func reached(at, now time.Time) bool { return !at.IsZero() && !at.After(now) }

// earliest returns the earlier of two times. Zero stands for no time at all.
func earliest(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}
