// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/protobuf/ptypes"

	"satld/internal/model/taskstate"
	"satld/internal/util/loop"
	"satld/orchestrator/internal/intent"
	"satld/orchestrator/internal/snapshot"
	"satld/orchestrator/task"
)

// planClock moves timestamps that lie in the future back to now. They were
// written before the clock was set back, or by a leader whose clock was ahead.
// Waiting for the clock to catch up could take hours, and a task whose
// timestamp is newer than its successors' would be mistaken for the last of its
// slot. The order of the tasks in a slot is kept.
func planClock(s *snapshot.Snapshot) (intents []intent.Intent) {
	for _, sl := range s.Slots {
		var back []*snapshot.Draft
		for i, t := range slices.Concat(sl.StandIns, sl.Tasks, sl.Gone) {
			if isAhead(t, s.Now) {
				back = append(back, atMostNow(t, s.Now, i))
			}
		}
		if len(back) > 0 {
			intents = append(intents, intent.Update("clock was set back", back...))
		}
	}
	return intents
}

// limitStarts returns the times in a task's state from which time limits count.
func limitStarts(state *taskstate.State) [5]*time.Time {
	return [...]*time.Time{&state.Stop.OrderedAt, &state.Stop.GrantedAt, &state.Drain.Since, &state.Drain.StandInFailedAt, &state.Job.RunBeganAt}
}

// isAhead reports whether any relevant timestamp of a task lies in the future.
func isAhead(t *snapshot.Task, now time.Time) bool {
	if task.CreatedAt(t.Task).After(now) || task.Since(t.Task).After(now) {
		return true
	}
	for _, at := range limitStarts(t.State) {
		if at.After(now) {
			return true
		}
	}
	return slices.ContainsFunc(t.State.Restart.Used.Times, now.Before)
}

// atMostNow returns a task, the nth newest of its slot, with timestamps that do not lie in the future.
func atMostNow(t *snapshot.Task, now time.Time, nth int) *snapshot.Draft {
	d := t.Edit()
	for _, at := range limitStarts(&d.State) {
		*at = loop.Earlier(*at, now)
	}
	d.State.Restart.Used.Times = nil
	for _, at := range t.State.Restart.Used.Times {
		d.State.Restart.Used.Times = append(d.State.Restart.Used.Times, loop.Earlier(at, now))
	}
	if task.CreatedAt(t.Task).After(now) {
		d.Meta.CreatedAt = ptypes.MustTimestampProto(now.Add(-time.Duration(nth)))
	}
	if task.Since(t.Task).After(now) {
		d.Status.AppliedAt = ptypes.MustTimestampProto(now) // used unless the node's own timestamp is older
	}
	return d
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
