// SPDX-License-Identifier: BSD-2-Clause

package job

import (
	"cmp"
	"time"

	"satld/internal/model/jobrun"
	"satld/internal/model/restart"
	"satld/internal/model/taskstate"
	"satld/internal/util/loop"
	"satld/orchestrator/internal/cause"
	"satld/orchestrator/internal/intent"
	"satld/orchestrator/internal/snapshot"
	"satld/orchestrator/internal/specs"
	"satld/orchestrator/task"
)

// This file has what may cut an attempt short, and what follows.

// resultWait is how long a new leader waits for the results of runs before it enforces their timeouts.
const resultWait = 15 * time.Second

// planRunning decides about a job's task that was told to start.
func (r *run) planRunning(s *snapshot.Snapshot, t *snapshot.Task) []intent.Intent {
	deadline := timeout(s, cmp.Or(t.State.Job.RunBeganAt, task.CreatedAt(t.Task)))
	switch {
	case overruled(s, t):
		return []intent.Intent{intent.RemovalOf(cause.Superseded, t)}
	case s.Reached(deadline):
		return []intent.Intent{timeOut(s, t)}
	}
	return append(planAttempt(s, t, r.fail), intent.Wait(deadline))
}

// overruled reports whether an operator has asked for a new run in the place of a task's.
func overruled(s *snapshot.Snapshot, t *snapshot.Task) bool {
	if jobrun.Current(s.Service, t.Task) || jobrun.IsKept(s.Service) {
		return false
	}
	if specs.Stacked(s.Service) {
		return t.ForcedOut()
	}
	return !t.HasCurrentVersion()
}

// timeout returns when a run times out, or zero if it has no timeout or has not begun.
func timeout(s *snapshot.Snapshot, began time.Time) time.Time {
	limit := jobrun.Timeout(s.Service)
	if limit == 0 || began.IsZero() {
		return time.Time{}
	}
	return loop.Later(loop.Later(began, s.Stepped).Add(limit), s.AfterElection(resultWait))
}

// timeOut stops an attempt without a retry.
func timeOut(s *snapshot.Snapshot, t *snapshot.Task) intent.Stop {
	stop := intent.StopOf(cause.TimedOut, t)
	own := &stop.Tasks[0].State.Job
	own.Interruption, own.TimedOut = "the run has exceeded its timeout of "+task.ShortDuration(jobrun.Timeout(s.Service)), true
	return stop
}

// interrupter ends an attempt. why is "" if it has ended by itself.
type interrupter func(s *snapshot.Snapshot, t *snapshot.Task, why string) intent.Stop

// planAttempt interrupts an attempt that has lost its volume, or at the deadline of a drain. It waits for
// one whose node is down: the task may well be running, and a second one would repeat its work.
func planAttempt(s *snapshot.Snapshot, t *snapshot.Task, interrupt interrupter) []intent.Intent {
	if t.Has(cause.VolumeLost) {
		return []intent.Intent{interrupt(s, t, t.State.Volume.LostReason)}
	}
	if !t.Has(cause.Drain) {
		return intent.MarkDrain(s, t)
	}
	stop := interrupt(s, t, "it was stopped at the deadline of its node's drain")
	stop.Deadline = t.DrainEnd()
	if s.Reached(stop.Deadline) {
		return []intent.Intent{stop}
	}
	return append(intent.MarkDrain(s, t), stop)
}

// endAttempt returns the stop of an attempt, and reports whether another one may follow.
func endAttempt(t *snapshot.Task, why string) (stop intent.Stop, repeats bool) {
	stop, repeats = intent.StopOf(cause.Interrupted, t), !t.State.Restart.Final() && restart.PolicyOf(t.Task).Allows(false)
	stop.Tasks[0].State.Job.Interruption = why
	if !repeats {
		stop.Tasks[0].State.Restart.End = taskstate.NeverRestarted
	}
	return stop, repeats
}

// fail is the interrupter of a job. It creates the next attempt in the same write if the restart policy allows that.
func (r *run) fail(s *snapshot.Snapshot, t *snapshot.Task, why string) intent.Stop {
	stop, repeats := endAttempt(t, why)
	key := jobrun.KeyOf(s.Service, t.Task)
	wanted := jobrun.Current(s.Service, t.Task) && !jobrun.Closed(s.Service)
	if !repeats || !wanted || !r.usable(s, key) {
		return stop
	}
	policy, used := restart.PolicyOf(t.Task), t.Tally()
	used.Count = max(used.Count, r.Slots[key].Retries)
	if why == "" { // as in a service, only its own failures spend the budget
		if used.Exhausted(policy, s.Now) {
			stop.With.Exhaust(stop.Tasks[0])
			return stop
		}
		used = used.Plus(policy, s.Now)
	}
	retry := r.newAttempt(s, key)
	retry.State.Restart = taskstate.Restart{Used: used, DueAt: s.Now.Add(policy.Delay), FailingSince: task.FailingSince(t.Task)}
	stop.With.Create = []*snapshot.Draft{retry}
	return stop
}

// PlanMigration applies the rules of jobs to the migration of a Compose project. That is stored as a replicated
// service, because a mode cannot change, whereas a file may add or drop the condition, and earlier clients send that mode.
func PlanMigration(s *snapshot.Snapshot) (intents []intent.Intent) {
	if !s.Migration {
		return nil
	}
	for _, t := range s.Tasks {
		switch {
		case jobrun.Waits(t.Task) && t.Outdated && s.Model == nil: // while there is a model, the slot would get the old spec again
			intents = append(intents, intent.RemovalOf(cause.Unfit, t))
		case t.MustFinish():
			intents = append(intents, planAttempt(s, t, interruptMigration)...)
		case t.Attempt && (task.EndedByNode(t.Task) != "" || t.State.Restart.Final()): // any other end is an ordinary restart
			intents = append(intents, interruptMigration(s, t, task.EndedByNode(t.Task)))
		}
	}
	return intents
}

// interruptMigration is the interrupter of a migration. It repeats the attempt if its restart policy allows that.
func interruptMigration(s *snapshot.Snapshot, t *snapshot.Task, why string) intent.Stop {
	stop, repeats := endAttempt(t, why)
	if repeats {
		stop.AddSuccessor(s, stop.Tasks[0], t.Used(), s.Now)
	} else {
		stop.Tasks[0].ChargeCurrentSpec() // its slot stays empty until the next deploy
	}
	return stop
}

// AbandonMigration lets the running tasks of a migration finish, and keeps others from starting until the next deploy.
func AbandonMigration(s *snapshot.Snapshot) intent.Stop {
	stop := intent.Stop{Cause: cause.Interrupted}
	for _, t := range s.Tasks {
		if !t.Live {
			continue
		}
		d := t.Edit()
		d.State.Restart.End = taskstate.NeverRestarted
		if !jobrun.Waits(t.Task) {
			stop.With.Update = append(stop.With.Update, d)
			continue
		}
		d.State.Job.Interruption = "its deploy was rolled back"
		d.ChargeCurrentSpec()
		stop.Tasks = append(stop.Tasks, d)
	}
	return stop
}
