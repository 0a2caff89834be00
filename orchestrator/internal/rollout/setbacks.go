// SPDX-License-Identifier: BSD-2-Clause

package rollout

import (
	"cmp"
	"slices"
	"time"

	"satld/internal/model/condition"
	"satld/internal/model/facts"
	"satld/internal/model/revision"
	"satld/internal/util/loop"
	"satld/orchestrator/internal/snapshot"
	"satld/orchestrator/internal/view"
	"satld/orchestrator/task"
)

// slowestStart is how long a task may listen on no port that clients could reach. Nothing tells that from a slow start.
const slowestStart = 10 * time.Minute

// setback is evidence that the tasks of a service's spec do not work, although they have had their chance. It is zero without any.
type setback struct {
	why string    // of the first evidence
	at  time.Time // of the last
}

// verdict returns that on a revision whose tasks satld keeps trying to run.
func (b setback) verdict() revision.Verdict {
	if b.why == "" {
		return revision.Verdict{Outcome: revision.RollingOut}
	}
	return revision.Verdict{Outcome: revision.Failed, Reason: b.why, Provisional: true}
}

// findSetback returns the setback of a service. Tasks that have failed before a time count only if they get no successor.
func findSetback(s *snapshot.Snapshot, from time.Time) setback {
	return inquiry{from, map[string]bool{s.Service.ID: true}}.of(s)
}

// inquiry looks for the setback of a service, and of those that it waits for.
type inquiry struct {
	from    time.Time
	visited map[string]bool // by ID
}

func (q inquiry) of(s *snapshot.Snapshot) setback {
	var found setback
	var lasting string
	switch {
	case s.Service.JobStatus != nil:
		if view.RunOf(s.Service, s.View.Tasks).Failed() { // or else it has attempts left
			found = q.failures(s)
		}
		lasting = q.awaitsBroken(s)
	case s.Rollout.Active(): // it judges its tasks itself, and has a deadline for each other step
		lasting = stranded(s)
	default:
		found, lasting = q.failures(s), cmp.Or(overdue(s), closedPort(s), q.awaitsBroken(s))
	}
	if lasting != "" {
		return setback{cmp.Or(found.why, lasting), s.Now}
	}
	return found
}

// failures returns the setback that failed tasks cause. Many programs fail only at their first start, so a first crash
// does not count. A second one does, and so does a failed probe, or a task that gets no successor.
func (q inquiry) failures(s *snapshot.Snapshot) (found setback) {
	failed := s.Tasks.Only(func(t *snapshot.Task) bool {
		if !task.EndedByItself(t.Task) || t.Completed() || t.HasOlderSpec() || t.Excused() {
			return false
		}
		recovered := s.Service.JobStatus == nil && task.WasStable(t.Task)
		hadItsChance := t.Tally().Count > 0 && !recovered || condition.Of(t.Task).Cause == condition.Unhealthy
		return t.State.Restart.Final() || hadItsChance && !task.Since(t.Task).Before(q.from)
	})
	for _, t := range failed {
		found.at = loop.Later(found.at, task.Since(t.Task))
	}
	if len(failed) > 0 {
		found.why = task.Describe(slices.MaxFunc(failed, snapshot.NewestFirst).Task) // the oldest
	}
	return found
}

// stranded returns why a rollout has waited too long for a lost node that has its data or its address, or "".
func stranded(s *snapshot.Snapshot) string {
	mayHandOver := func(t *snapshot.Task) bool { return task.Occupies(t.Task) && t.Reachable() }
	for _, t := range s.Live {
		if t.WaitsForVolume() && s.Now.Sub(task.CreatedAt(t.Task)) >= task.PendingLimit && !t.Slot.Tasks.Any(mayHandOver) {
			return task.Describe(t.Task)
		}
	}
	return ""
}

// overdue returns why a task has missed the deadline of its start, or "".
func overdue(s *snapshot.Snapshot) string {
	for _, t := range s.Live {
		if deadline, limit := t.StartDeadline(); t.Role != snapshot.Ended && s.Reached(deadline) {
			return task.Overdue(t.Task, limit)
		}
	}
	return ""
}

// closedPort returns why a task still refuses its clients, or "".
func closedPort(s *snapshot.Snapshot) string {
	for _, t := range s.Live {
		if t.HasOlderSpec() || !refuses(s, t) {
			continue
		}
		ports := condition.Of(t.Task).Ports
		since, due := task.ClosedSince(t.Task, s.Now)
		if !ports.WrongTarget() {
			due = loop.Later(due, since.Add(slowestStart))
		}
		if s.Reached(due) {
			return ports.Closed[0].Lack()
		}
	}
	return ""
}

// awaitsBroken returns why the tasks of a service wait in vain for another one, or "".
func (q inquiry) awaitsBroken(s *snapshot.Snapshot) string {
	if s.Tx == nil {
		return ""
	}
	late := s.Live.Any(func(t *snapshot.Task) bool { return s.Now.Sub(task.CreatedAt(t.Task)) >= task.PendingLimit })
	for _, name := range s.Held {
		other := view.Named(s.View, name)
		switch {
		case other == nil || facts.Stopped(&other.Spec):
			if late { // its deploy may not have reached that one yet
				return "it waits for " + name + ", which does not run"
			}
		case !q.visited[other.ID]:
			q.visited[other.ID] = true
			if s.Jobs[name].Failed() || q.of(snapshot.New(view.Of(s.Tx, other.ID, ""), s.Now)).why != "" {
				return "it waits for " + name + ", which fails"
			}
		}
	}
	return ""
}
