// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/internal/diagnosis/internal/problem"
	"satld/api/satl"
	"satld/healthcheck"
	"satld/internal/model/condition"
	"satld/internal/model/rolloutstate"
	"satld/internal/model/taskstate"
	"satld/internal/model/traits"
	"satld/orchestrator/task"
)

// addCircumstances adds to the problems what the service's past and its deploys say about them. The advice of a later rule comes first.
func (x *exam) addCircumstances() {
	apply := func(p *problem.Problem, rules ...func(*exam, *problem.Problem)) {
		for _, rule := range rules {
			if p != nil {
				rule(x, p)
			}
		}
	}
	apply(x.problem, killsWorker, ranBesideOld, rollbackHasFailed, dataWasConverted, followsDeploy)
	apply(x.last, killsWorker, ranBesideOld, followsDeploy)
	apply(x.ofRollout, ranBesideOld)
}

// killsWorker applies to a task without clients that has passed its probe, and was then stopped for failing it.
func killsWorker(x *exam, p *problem.Problem) {
	i := slices.IndexFunc(x.Tasks, func(t *api.Task) bool { return t.ID == p.TaskID })
	if i < 0 || p.Kind() != satl.ProbeFails && p.Kind() != satl.Overloaded {
		return
	}
	t, e := x.Tasks[i], x.evidence(x.Tasks[i])
	probe := settingsFor(t, e)
	killed := condition.Of(t).Cause == condition.Unhealthy && task.Served(t) && e.Failing()
	isWorker := len(e.Listening) == 0 && len(specPorts(t)) == 0 && (probe.Kind == healthcheck.Exec || probe.Kind == healthcheck.File)
	if killed && isWorker && probe.Action == healthcheck.Replace && probe.Profile != healthcheck.Gate {
		p.Add(problem.MayBeLongJob.With(given{Limit: max(healthcheck.SustainedReplace(probe), 5*time.Minute)}))
	}
}

// ranBesideOld applies to a new task that has crashed while its predecessor had the same data, at the user's wish.
func ranBesideOld(x *exam, p *problem.Problem) {
	if x.Service.UpdateStatus == nil || !p.Is(problem.Crashed) || p.Kind() != satl.Exits || !traits.OfService(&x.Service.Spec).Stores() {
		return
	}
	before := p.At
	if i := slices.IndexFunc(x.Tasks, func(t *api.Task) bool { return t.ID == p.TaskID }); i >= 0 {
		before = created(x.Tasks[i])
	}
	older := func(t *api.Task) bool {
		return t.Status.State == api.TaskStateRunning && created(t).Before(before) && x.taskName(t.Slot, t.NodeID) == p.Task
	}
	if slices.ContainsFunc(x.Tasks, older) {
		p.Add(problem.RanBesideOld)
	}
}

// rollbackHasFailed names the way forward.
func rollbackHasFailed(x *exam, p *problem.Problem) {
	if x.Undone == 0 || !x.d.State.Broken() || !isOfRollback(x, p) {
		return
	}
	undone := given{Revision: x.Undone}
	switch {
	case p.Is(problem.HiddenFile): // the way forward would be refused too
	case p.Kind() == satl.RolloutPaused && x.undid.failed: // the restored tasks have recovered
		p.Instead(problem.ResumeRollback)
	case p.Kind() == satl.RolloutPaused:
		p.Instead(problem.ResumeOrUndoRollback.With(undone))
	case x.undid.changed == onlyRestarted:
		p.Lead(problem.NothingToUndo)
	default:
		why, way := problem.RestoredFails, problem.GoForward
		if x.mayHaveUpgraded(x.undid.changed) {
			why = problem.RestoredCannotRead
		}
		if x.undid.failed {
			way = problem.BothFail
		}
		p.Lead(why.With(undone), way.With(undone))
	}
}

// isOfRollback reports whether the problem of a broken service is that of its rollback.
func isOfRollback(x *exam, p *problem.Problem) bool {
	rollback := x.rollout()
	if rollback.Phase == rolloutstate.RollbackPaused {
		return true
	}
	// A task without a probe can outlast the monitor time before it fails.
	if rollback.Phase == rolloutstate.RolledBack && x.d.Since.Sub(rollback.CompletedAt) > task.StableAfter {
		return false
	}
	return slices.ContainsFunc(x.Tasks, func(t *api.Task) bool {
		restored := t.ID == p.TaskID && !created(t).Before(rollback.StartedAt) && !x.outdated(t)
		return restored && (failed(t) || p.Kind() == satl.ProbeFails)
	})
}

// dataWasConverted names the ways out of an update that was not rolled back, because it may have changed the data.
func dataWasConverted(x *exam, p *problem.Problem) {
	c := x.conversion
	if c == nil {
		return
	}
	ways := []problem.Statement{problem.DataConverted.With(given{Revision: c.Revision})}
	if mode := x.Service.Spec.GetReplicated(); len(c.Snapshots) > 0 && mode != nil && c.Revision != 0 {
		ways = append(ways, problem.RestoreData.With(given{Revision: c.Revision, Names: c.Snapshots, Count: int(mode.Replicas)}))
	}
	if p.Kind() == satl.RolloutPaused { // its own advice is a rollback without a warning
		p.Instead(ways...)
	} else {
		p.Lead(ways...)
	}
}

// releaseProblems are the problems that a new version can bring after it has served.
var releaseProblems = []satl.ProblemKind{
	satl.Exits, satl.OutOfMemory, satl.ProbeFails, satl.ProbePort, satl.NotReady, satl.PortClosed, satl.OpenFiles, satl.ImageHealth,
}

// followsDeploy names a recent deploy that has brought the failing task. It comes first, because a message cuts long advice.
func followsDeploy(x *exam, p *problem.Problem) {
	if x.recent.Number == 0 || !slices.Contains(releaseProblems, p.Kind()) {
		return
	}
	fromDeploy := func(t *api.Task) bool {
		excused := taskstate.Of(t).Restart.ExcusedBy != ""
		return t.ID == p.TaskID && !created(t).Before(x.rollout().StartedAt) && !x.outdated(t) && !excused
	}
	switch f := (given{Deploy: x.recent.Deploy}); {
	case !slices.ContainsFunc(x.Tasks, fromDeploy):
	case x.mayHaveUpgraded(x.recent.changed):
		p.Lead(problem.AfterUpgrade.With(f))
	default:
		p.Lead(problem.AfterDeploy.With(f))
	}
}
