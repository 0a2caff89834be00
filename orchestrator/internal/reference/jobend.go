// SPDX-License-Identifier: BSD-2-Clause

package reference

import (
	"cmp"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/jobrun"
	"satld/internal/model/restart"
	"satld/internal/model/taskstate"
	"satld/internal/util/loop"
)

// resultWait is how long a new leader waits for the results of runs before it enforces their timeouts.
const resultWait = 15 * time.Second

// planRunning decides about a job's task that was told to start.
func (j jobPlanner) planRunning(t *api.Task) (changes []Change, next time.Time) {
	deadline := j.deadline(cmp.Or(j.stateOf(t).Job.RunBeganAt, createdAt(t)))
	switch {
	case j.overruled(t):
		return []Change{{Reason: "job is run again", Update: []*api.Task{remove(t, j.now)}}}, time.Time{}
	case reached(deadline, j.now):
		return j.timeOut(t), time.Time{}
	}
	changes, next = j.planAttempt(t, j.fail)
	return changes, earliest(next, deadline)
}

// overruled reports whether an operator has asked for a new run in the place of a task's.
func (j jobPlanner) overruled(t *api.Task) bool {
	if jobrun.Current(j.Service, t) || jobrun.IsKept(j.Service) {
		return false
	}
	if stacked(j.Service) {
		return j.forcedOut(t)
	}
	return !sameVersion(j.specVersionOf(t), j.Service.SpecVersion)
}

// deadline returns when a run times out, or zero if it has no timeout or has not begun.
func (j jobPlanner) deadline(began time.Time) time.Time {
	limit := jobrun.Timeout(j.Service)
	if limit == 0 || began.IsZero() {
		return time.Time{}
	}
	informed := afterElection(j.elected, resultWait, j.now)
	return loop.Later(loop.Later(began, j.Stepped).Add(limit), informed)
}

// timeOut stops an attempt without a retry.
func (j jobPlanner) timeOut(t *api.Task) []Change {
	t = stop(t, j.now)
	taskstate.Update(t, func(state *taskstate.State) {
		state.Job.Interruption = "the run has exceeded its timeout of " + shortDuration(jobrun.Timeout(j.Service))
		state.Job.TimedOut = true
	})
	return []Change{{Reason: "job has timed out", Update: []*api.Task{t}}}
}

// fail ends an attempt, and creates the next one in the same change if the restart policy allows that.
// interruption is "" for a task that has failed by itself.
func (j jobPlanner) fail(t *api.Task, interruption string) []Change {
	old, repeats := j.endAttempt(t, interruption)
	key := jobrun.KeyOf(j.Service, t)
	change := Change{Reason: "job's attempt has failed", Update: []*api.Task{old}}
	wanted := jobrun.Current(j.Service, t) && !jobrun.Closed(j.Service)
	if !repeats || !wanted || !j.usable(key) {
		return []Change{change}
	}
	policy, used := restart.PolicyOf(t), j.tallyOf(t)
	used.Count = max(used.Count, j.run.Slots[key].Retries)
	if interruption == "" { // as in a service, only its own failures spend the budget
		if used.Exhausted(policy, j.now) {
			exhaust(&change, old, policy)
			return []Change{change}
		}
		used = used.Plus(policy, j.now)
	}
	retry := j.newAttempt(key)
	taskstate.Update(retry, func(state *taskstate.State) {
		state.Restart = taskstate.Restart{Used: used, DueAt: j.now.Add(policy.Delay), FailingSince: FailingSince(t)}
	})
	change.Create = []*api.Task{retry}
	return []Change{change}
}
