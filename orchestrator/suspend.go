// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"regexp"
	"slices"
	"time"

	"satld/internal/model/facts"
	"satld/internal/model/traits"
	"satld/orchestrator/internal/cause"
	"satld/orchestrator/internal/intent"
	"satld/orchestrator/internal/snapshot"
	"satld/orchestrator/internal/view"
	"satld/orchestrator/task"
)

// `satl compose stop` suspends the tasks of a service: their nodes stop the containers, and keep them with their files and
// logs. The other planners do not see such tasks, and so find a service that is scaled to 0. When the service is started,
// the tasks that still fit it resume, and the others are removed.

// planSuspension suspends or resumes tasks. decided means that the other planners must wait.
func planSuspension(v View, now time.Time) (result intent.Result, decided bool) {
	keeps := facts.KeepsContainers(&v.Service.Spec)
	if !keeps && len(v.Suspended) == 0 {
		return intent.Result{}, false
	}
	awaited := view.HeldBy(v)
	v.Tasks = slices.Concat(v.Tasks, v.Suspended)
	s := snapshot.New(v, now)
	if keeps {
		result = firstChanges(s, planReplicaIDs, suspendAll)
		return result, len(result.Changes) > 0
	}
	var intents []intent.Intent
	waits := false
	for _, sl := range s.Slots {
		suspended := slices.Concat(sl.Tasks, sl.StandIns, sl.Gone).Only(isSuspended)
		next := sl.Live.First(func(t *snapshot.Task) bool { return isSuspended(t) && mayResume(s, t) })
		switch {
		case next == nil:
			intents = append(intents, discard(suspended...))
		case len(awaited) > 0:
			intents, waits = append(intents, awaitDependencies(next, awaited)...), true
		default:
			intents = append(intents, resume(next, suspended))
		}
	}
	result = intent.Execute(s, intents...)
	return result, waits || len(result.Changes) > 0
}

func isSuspended(t *snapshot.Task) bool { return t.State.Stop.Suspended }

// suspendAll suspends the tasks of a stopped service. Those that have ended, or have to end, stay for their logs.
func suspendAll(s *snapshot.Snapshot) (intents []intent.Intent) {
	for _, t := range s.Tasks {
		switch {
		case task.MarkedForRemoval(t.Task):
		case t.Reported == snapshot.Pending, t.Has(cause.VolumeLost):
			intents = append(intents, discard(t))
		case isSuspended(t):
		case t.Role == snapshot.Ended, task.ToldToStop(t.Task), canBeHeld(t):
			suspended := t.Edit()
			suspended.State.Stop.Suspended = true
			intents = append(intents, intent.Update("service is stopped", suspended))
		default:
			intents = append(intents, intent.StopOf(cause.ServiceStopped, t))
		}
	}
	return intents
}

// ignoresSuspension matches the releases whose nodes would keep a suspended task running.
var ignoresSuspension = regexp.MustCompile(`^0\.[0-7]\.`)

// canBeHeld reports whether the node of a task would stop its container, and could start it again as the same replica.
func canBeHeld(t *snapshot.Task) bool {
	if t.Node == nil || t.Absent() || t.IsCanary() || t.StandsIn() || t.Moves() {
		return false
	}
	if d := t.Node.Description; d != nil && d.Engine != nil && ignoresSuspension.MatchString(d.Engine.EngineVersion) {
		return false
	}
	return !traits.TaskLifetime(t.Task).IsJob()
}

// mayResume reports whether a suspended task is what its service would start now.
func mayResume(s *snapshot.Snapshot, t *snapshot.Task) bool {
	if s.Stopped() || t.Slot.Surplus || t.Role == snapshot.Ended || t.Node == nil {
		return false
	}
	mustLeave := t.Has(cause.Drain) || t.Has(cause.Misplaced) || t.Has(cause.Ineligible) || t.Has(cause.VolumeLost)
	return !mustLeave && !t.HasOlderSpec()
}

// awaitDependencies records what keeps a task suspended.
func awaitDependencies(t *snapshot.Task, names []string) []intent.Intent {
	if slices.Equal(t.State.Awaits, names) {
		return nil
	}
	waiting := t.Edit()
	waiting.State.Awaits = names
	return []intent.Intent{intent.Update("task waits for other services", waiting)}
}

// resume starts one of the suspended tasks of a slot again. The slot keeps its history.
func resume(next *snapshot.Task, suspended snapshot.List) intent.Stop {
	stays := func(t *snapshot.Task) bool { return t == next || task.ToldToStop(t.Task) }
	stop := discard(suspended.Only(func(t *snapshot.Task) bool { return !stays(t) })...)
	stop.With.Reason = "service is started"
	for _, t := range suspended.Only(stays) {
		resumed := t.Edit()
		resumed.State.Stop.Suspended, resumed.State.Awaits = false, nil
		stop.With.Update = append(stop.With.Update, resumed)
	}
	return stop
}

// discard removes tasks of a service that is or was stopped.
func discard(tasks ...*snapshot.Task) intent.Stop {
	stop := intent.RemovalOf(cause.ServiceStopped, tasks...)
	for _, d := range stop.Tasks {
		d.State.Stop.Suspended = false // a successor must see that it may still be stopping
	}
	return stop
}
