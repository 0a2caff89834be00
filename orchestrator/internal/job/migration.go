// SPDX-License-Identifier: BSD-2-Clause

package job

import (
	"satld/internal/model/jobrun"
	"satld/internal/model/taskstate"
	"satld/orchestrator/internal/cause"
	"satld/orchestrator/internal/intent"
	"satld/orchestrator/internal/snapshot"
)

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
		case t.Attempt && (endedByNode(t) != "" || t.State.Restart.Final()): // any other end is an ordinary restart
			intents = append(intents, interruptMigration(s, t, endedByNode(t)))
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
