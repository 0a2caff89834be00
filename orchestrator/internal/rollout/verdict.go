// SPDX-License-Identifier: BSD-2-Clause

package rollout

import (
	"maps"
	"slices"

	"satld/internal/model/condition"
	"satld/internal/model/revision"
	"satld/internal/model/rolloutstate"
	"satld/orchestrator/internal/intent"
	"satld/orchestrator/internal/snapshot"
	"satld/orchestrator/internal/view"
	"satld/orchestrator/task"
)

// Revisions returns the history of a service or job with the present verdict on its current revision.
func Revisions(s *snapshot.Snapshot) revision.History {
	h := revision.Read(s.Tx, s.Service)
	current := h.Current()
	if current.Outcome != revision.Completed { // later failures are not the revision's
		current.Verdict = judge(s, *current)
	}
	current.Works = works(s)
	return h
}

// judge returns how far the current revision has come. Releases, incidents and the API only read this verdict.
func judge(s *snapshot.Snapshot, recorded revision.Revision) revision.Verdict {
	if s.Service.JobStatus != nil {
		return judgeRun(view.RunOf(s.Service, s.View.Tasks))
	}
	begun := s.Rollout.Phase != rolloutstate.NotBegun
	switch {
	case s.Rollout.Paused():
		return revision.Verdict{Outcome: revision.Failed, Reason: s.Service.UpdateStatus.Message}
	case s.Canaries.Holds:
		return revision.Verdict{Outcome: revision.Holding}
	case recorded.Outcome == revision.Failed: // its rollout went on after too many failures
		return recorded.Verdict
	case s.Rollout.Active():
		return judgeActive(s)
	case !begun && MustBegin(s):
		return revision.Verdict{Outcome: revision.RollingOut}
	case s.Tasks.Any(func(t *snapshot.Task) bool { return endured(s, t) }): // its tasks have needed no rollout
		return revision.Verdict{Outcome: revision.Completed}
	case begun && recorded.Outcome != revision.NotRun && !wantsNoTask(s):
		return revision.Verdict{Outcome: revision.Completed}
	}
	return judgeUnproven(s, recorded)
}

// judgeActive is judge during a rollout. That has a deadline for each step, but it waits for a lost node that has its data or its address.
func judgeActive(s *snapshot.Snapshot) revision.Verdict {
	mayHandOver := func(t *snapshot.Task) bool { return task.Occupies(t.Task) && t.Reachable() }
	stranded := s.Live.First(func(t *snapshot.Task) bool {
		late := s.Now.Sub(task.CreatedAt(t.Task)) >= task.PendingLimit
		return late && t.WaitsForVolume() && !t.Slot.Tasks.Any(mayHandOver)
	})
	if stranded != nil {
		return failsSoFar(task.Describe(stranded.Task))
	}
	return revision.Verdict{Outcome: revision.RollingOut}
}

// judgeUnproven is judge for a spec that no rollout watches and no task has proven, as in a first deploy.
func judgeUnproven(s *snapshot.Snapshot, recorded revision.Revision) revision.Verdict {
	if !wantsNoTask(s) {
		if why := whyBroken(s, recorded); why != "" {
			return failsSoFar(why)
		}
	}
	if recorded.Number == 1 && s.Tasks.Any(func(t *snapshot.Task) bool { return Worked(s, t) }) {
		// An update may follow at once, and needs a revision to return to.
		return revision.Verdict{Outcome: revision.Completed, Provisional: true}
	}
	if wantsNoTask(s) {
		return revision.Verdict{Outcome: revision.NotRun}
	}
	return revision.Verdict{Outcome: revision.RollingOut}
}

// failsSoFar returns the verdict on a revision whose tasks satld keeps trying to run.
func failsSoFar(why string) revision.Verdict {
	return revision.Verdict{Outcome: revision.Failed, Reason: why, Provisional: true}
}

// whyBroken returns why the tasks of a revision do not come up although they have had their chance, or "".
func whyBroken(s *snapshot.Snapshot, r revision.Revision) string {
	failed := s.Tasks.Only(func(t *snapshot.Task) bool {
		if !task.EndedByItself(t.Task) || t.Completed() || t.HasOlderSpec() || t.Excused() {
			return false
		}
		// Many a program fails only at its first start, or during the first seconds of a deploy.
		hadItsChance := t.Tally().Count > 0 || condition.Of(t.Task).Cause == condition.Unhealthy
		return t.State.Restart.Final() || hadItsChance && task.Since(t.Task).Sub(r.Created) >= rolloutstate.Patience
	})
	if len(failed) > 0 {
		return task.Describe(slices.MaxFunc(failed, snapshot.NewestFirst).Task) // the oldest
	}
	for _, t := range s.Live {
		if deadline, limit := t.StartDeadline(); t.Role != snapshot.Ended && s.Reached(deadline) {
			return task.Overdue(t.Task, limit)
		}
	}
	return ""
}

// endured reports whether a task proves the service's spec. One that keeps crashing serves for a moment too.
func endured(s *snapshot.Snapshot, t *snapshot.Task) bool {
	window := s.Rollout.Config.Window
	if t.Role != snapshot.Ended {
		return Worked(s, t) && s.Now.Sub(task.StartedAt(t.Task)) >= window
	}
	ran := condition.Of(t.Task).Ran // unlike the age of the task, it leaves out a pull
	return Worked(s, t) && (t.Completed() || ran == 0 || ran >= window)
}

// works returns revision.Revision.Works.
func works(s *snapshot.Snapshot) bool {
	if s.Service.JobStatus != nil {
		return view.RunOf(s.Service, s.View.Tasks).Complete
	}
	sound := func(t *snapshot.Task) bool {
		if t.Role == snapshot.Ended {
			return s.Migration && t.Completed() && endured(s, t)
		}
		ports := condition.Of(t.Task).Ports
		return t.Live && endured(s, t) && (ports == nil || ports.Some)
	}
	var slots uint64
	for _, sl := range s.Slots {
		if sl.Tasks.Any(sound) {
			slots++
		} else if len(sl.Live) > 0 && !sl.Surplus {
			return false
		}
	}
	return slots >= max(s.Replicas, 1)
}

// PlanVerdict records that a revision has completed without a rollout, once a task fails. Further failures would push
// the tasks that prove it out of the history.
func PlanVerdict(s *snapshot.Snapshot) []intent.Intent {
	justFailed := func(t *snapshot.Task) bool {
		return task.EndedByItself(t.Task) && !t.Completed() && s.Now.Sub(task.Since(t.Task)) < task.StableAfter
	}
	if s.Tx == nil || s.Rollout.Unfinished() || !s.Tasks.Any(justFailed) || revision.Settled(s.Tx, s.Service) {
		return nil
	}
	if v := Revisions(s).Current().Verdict; v.Outcome != revision.Completed || v.Provisional {
		return nil
	}
	return []intent.Intent{intent.Write{Reason: "revision has completed", Revisions: s.Concluding(s.Service, revision.Completed, "")}}
}

// judgeRun is judge for a job, whose last run decides.
func judgeRun(run view.JobRun) revision.Verdict {
	switch {
	case run.Complete:
		return revision.Verdict{Outcome: revision.Completed}
	case run.Failed():
		return revision.Verdict{Outcome: revision.Failed, Reason: task.Describe(run.Failure)}
	}
	return revision.Verdict{Outcome: revision.RollingOut}
}

// wantsNoTask reports whether a service has 0 replicas, or is global and has no node that takes its spec.
func wantsNoTask(s *snapshot.Snapshot) bool {
	if !s.Global {
		return s.ScaledToZero()
	}
	return !slices.ContainsFunc(slices.Collect(maps.Values(s.Nodes)), s.Accepts)
}

// Worked reports whether a task of the service's spec serves, has completed, or has served for the monitoring window.
func Worked(s *snapshot.Snapshot, t *snapshot.Task) bool {
	if t.Reported == snapshot.Serving || t.Completed() {
		return !t.HasOlderSpec()
	}
	if t.Role != snapshot.Ended || !task.Served(t.Task) {
		return false
	}
	lasted := task.Since(t.Task).Sub(task.StartedAt(t.Task)) >= s.Rollout.Config.Window
	return lasted && !t.HasOlderSpec()
}
