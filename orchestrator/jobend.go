// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"cmp"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/condition"
	"satld/internal/jobrun"
	"satld/internal/loop"
	"satld/internal/restart"
	"satld/internal/taskstate"
)

// resultWait is how long a new leader waits for the results of runs before it enforces their timeouts.
const resultWait = 15 * time.Second

// planRunning decides about a job's task that was told to start. It waits for one whose node is down: the
// task may well be running, and a second one would repeat its work.
func (j jobPlanner) planRunning(t *api.Task) (changes []Change, next time.Time) {
	deadline := j.deadline(cmp.Or(j.stateOf(t).Job.RunBeganAt, createdAt(t)))
	switch {
	case j.overruled(t):
		return []Change{{Reason: "job is run again", Update: []*api.Task{remove(t, j.now)}}}, time.Time{}
	case reached(deadline, j.now):
		return j.timeOut(t), time.Time{}
	case j.volumeLost(t):
		return j.fail(t, j.stateOf(t).Volume.LostReason), time.Time{}
	}
	changes, next = j.planDrain(t)
	return changes, earliest(next, deadline)
}

// overruled reports whether an operator has asked for a new run in the place of a task's.
func (j jobPlanner) overruled(t *api.Task) bool {
	if jobrun.Current(j.Service, t) || jobrun.IsKept(j.Service) {
		return false
	}
	if stacked(j.Service) {
		return j.Service.Spec.Task.ForceUpdate > t.Spec.ForceUpdate
	}
	return !sameVersion(j.specVersionOf(t), j.Service.SpecVersion)
}

// planDrain lets a task on a draining node finish until the drain's deadline.
func (j jobPlanner) planDrain(t *api.Task) (changes []Change, next time.Time) {
	marked := !j.stateOf(t).Drain.Since.IsZero()
	if !draining(j.Nodes[t.NodeID]) {
		if marked {
			return []Change{unmarkDraining(t)}, time.Time{}
		}
		return nil, time.Time{}
	}
	end := j.drainEnd(t, j.now)
	switch {
	case reached(end, j.now):
		return j.fail(t, "it was stopped at the deadline of its node's drain"), time.Time{}
	case !marked:
		return []Change{markDraining(t, j.now)}, time.Time{}
	}
	return nil, end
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

// endedByNode returns how its node has cut a task short, or "" if the task has failed by itself.
func endedByNode(t *api.Task) string {
	switch {
	case t.Status.State == api.TaskStateOrphaned:
		return "its node was lost, so its result is unknown"
	case t.Status.State == api.TaskStateShutdown:
		return "its node has stopped it"
	case !endedByItself(t):
		return cmp.Or(t.Status.Err, condition.TextMachineRestarted)
	}
	return ""
}

// fail ends an attempt, and creates the next one in the same change if the restart policy allows that.
// interruption is "" for a task that has failed by itself.
func (j jobPlanner) fail(t *api.Task, interruption string) []Change {
	old, key := stop(t, j.now), jobrun.KeyOf(j.Service, t)
	if interruption != "" {
		taskstate.Update(old, func(state *taskstate.State) { state.Job.Interruption = interruption })
	}
	change := Change{Reason: "job's attempt has failed", Update: []*api.Task{old}}
	wanted := jobrun.Current(j.Service, t) && !jobrun.Closed(j.Service)
	if !wanted || !j.usable(key) {
		return []Change{change}
	}
	policy, used := restart.PolicyOf(t), j.tallyOf(t)
	used.Count = max(used.Count, j.run.Slots[key].Retries)
	if !policy.Allows(false) {
		taskstate.Update(old, func(state *taskstate.State) { state.Restart.End = endOf(policy, t) })
		return []Change{change}
	}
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
