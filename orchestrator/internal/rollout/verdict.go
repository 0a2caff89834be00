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
	broken := findSetback(s, current.Created.Add(rolloutstate.Patience))
	if current.Outcome != revision.Completed { // later failures are not the revision's
		current.Verdict = judge(s, *current, broken)
	}
	current.BrokenAt = broken.at
	current.Works = works(s)
	return h
}

// judge returns how far the current revision has come. Releases, incidents, the API and waiting commands only read this verdict.
func judge(s *snapshot.Snapshot, recorded revision.Revision, broken setback) revision.Verdict {
	if s.Service.JobStatus != nil {
		return judgeRun(s, broken)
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
		return broken.verdict()
	case !begun && MustBegin(s):
		return revision.Verdict{Outcome: revision.RollingOut}
	case s.Tasks.Any(func(t *snapshot.Task) bool { return endured(s, t) }): // its tasks have needed no rollout
		return revision.Verdict{Outcome: revision.Completed}
	case begun && recorded.Outcome != revision.NotRun && !wantsNoTask(s):
		return revision.Verdict{Outcome: revision.Completed}
	}
	return judgeUnproven(s, recorded, broken)
}

// judgeUnproven is judge for a spec that no rollout watches and no task has proven, as in a first deploy.
func judgeUnproven(s *snapshot.Snapshot, recorded revision.Revision, broken setback) revision.Verdict {
	if broken.why != "" && !wantsNoTask(s) {
		return broken.verdict()
	}
	if recorded.Number == 1 && s.Tasks.Any(func(t *snapshot.Task) bool { return serves(s, t) }) {
		// An update may follow at once, and needs a revision to return to.
		return revision.Verdict{Outcome: revision.Completed, Provisional: true}
	}
	if wantsNoTask(s) {
		return revision.Verdict{Outcome: revision.NotRun}
	}
	return revision.Verdict{Outcome: revision.RollingOut}
}

// serves is Worked for a task that has not refused its clients from its start. A port that closes later is no fault of its deploy.
func serves(s *snapshot.Snapshot, t *snapshot.Task) bool {
	neverListened := refuses(s, t) && condition.Of(t.Task).Ports.Since.Sub(task.StartedAt(t.Task)) < task.StableAfter
	return Worked(s, t) && !neverListened
}

func refuses(s *snapshot.Snapshot, t *snapshot.Task) bool {
	return t.Runs() && task.HasClosedPort(t.Task) && task.Refuses(t.Task, s.Fronted())
}

// endured reports whether a task proves the service's spec. One that keeps crashing serves for a moment too.
func endured(s *snapshot.Snapshot, t *snapshot.Task) bool {
	window := s.Rollout.Config.Window
	if t.Role != snapshot.Ended {
		return serves(s, t) && s.Now.Sub(task.StartedAt(t.Task)) >= window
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
		return t.Live && endured(s, t) && !refuses(s, t)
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
func judgeRun(s *snapshot.Snapshot, broken setback) revision.Verdict {
	switch run := view.RunOf(s.Service, s.View.Tasks); {
	case run.Complete:
		return revision.Verdict{Outcome: revision.Completed}
	case run.Failed():
		return revision.Verdict{Outcome: revision.Failed, Reason: task.Describe(run.Failure)}
	}
	return broken.verdict()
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
