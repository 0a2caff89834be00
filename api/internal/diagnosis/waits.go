// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/internal/diagnosis/internal/problem"
	"satld/api/satl"
	"satld/cluster/objects"
	"satld/healthcheck"
	"satld/internal/host/platform"
	"satld/internal/model/condition"
	"satld/internal/model/reason"
	"satld/internal/model/taskstate"
	"satld/internal/model/traits"
	"satld/internal/util/loop"
	"satld/orchestrator"
	"satld/orchestrator/task"
	"satld/swarmspec"
)

// Each wait has a deadline, after which it is a problem. Only held canaries wait without one.
const (
	// stepLimit bounds a step that satld takes at once.
	stepLimit = task.PendingLimit
	// pullNotice is how long a task is prepared before that is worth a mention.
	pullNotice = 5 * time.Second
	// pullPatience is how long attempts to pull may fail before that is no passing trouble.
	pullPatience = 30 * time.Second
)

// preparingTask applies to a task that gets its image, networks and volumes.
func preparingTask(s slotFacts) *trouble {
	t, c := s.task, s.c
	if !s.is(api.TaskStatePreparing) {
		return nil
	}
	if c.PullError != "" {
		return s.since(created(t), retriedPull).tentativeIf(s.Now.Sub(created(t)) < pullPatience)
	}
	begun := task.Entered(t)
	if c.Cause == condition.GettingImage { // its node renews the status
		if begun = begun.Add(-c.Waited); c.Waited == 0 || begun.Before(created(t)) {
			begun = created(t)
		}
	}
	waited := s.Now.Sub(begun)
	if waited < pullNotice {
		return noTrouble
	}
	return s.since(created(t), func(in *Input, t *api.Task) *problem.Problem {
		f := given{Image: imageName(objects.ImageOf(t.Spec)), Time: waited.Round(time.Second), Node: in.Host(t.NodeID)}
		p := in.has(problem.Preparing.With(f))
		if fromCluster(&t.Spec) {
			p.Instead(problem.CopyingImage.With(f))
		}
		if c.Cause == condition.GettingImage {
			p.Add(problem.GettingImage.With(f))
		}
		return p
	}).tentativeIf(waited < task.PrepareLimit)
}

// startingTask applies to a task that has not passed its probes yet.
func startingTask(s slotFacts) *trouble {
	t := s.task
	if !s.is(api.TaskStateStarting) {
		return nil
	}
	waited, limit := s.Now.Sub(task.Entered(t)), given{Limit: orchestrator.StartWait(t).Round(time.Second)}
	late := waited >= task.StartLimit && waited >= orchestrator.StartWait(t)
	switch filter := swarmspec.EngineLabel(s.Nodes[t.NodeID], platform.FilterLabel); {
	case s.Evidence[t.ID].Failing():
	case !late:
		return noTrouble
	case !reason.FilterWorks(filter):
		return s.sinceWith(created(t), problem.FilterBroken.With(given{Node: s.Host(t.NodeID), Text: filter}))
	default:
		return s.sinceWith(created(t), append(seen(t.Status.Err), problem.StillStarting.With(limit))...)
	}

	p := probeProblem(s.Input, t)
	certain := late || p.Kind() == satl.ProbeCommand || s.onlySpared(waited)
	switch allowed := task.DeclaredStart(t); {
	case late:
		p.Add(problem.PastStartLimit.With(limit))
	case p.Kind() == satl.ProbePort && waited < allowed:
		p.Lead(problem.MayOpenLater.With(given{Limit: allowed}))
	case p.Kind() == satl.ProbePort:
		certain = true
	}
	return s.since(created(t), func(*Input, *api.Task) *problem.Problem { return p.Clone() }).tentativeIf(!certain)
}

// onlySpared reports whether a starting task has used up its own time, although the services that it requires
// serve. Its node keeps it for minutes, in case one of them hangs.
func (s slotFacts) onlySpared(waited time.Duration) bool {
	if len(swarmspec.RequiredBy(s.task)) == 0 || s.c.Excused() {
		return false
	}
	e := s.Evidence[s.task.ID]
	switch probe := settingsFor(s.task, e); {
	case e.Readiness:
		return false
	case probe.StartLimit > 0, probe.Profile == healthcheck.Gate:
		return waited >= healthcheck.WorstStart(probe)
	}
	return e.Unhealthy
}

// heldBack applies to a task that waits for its turn, which is the rollout's matter.
func heldBack(s slotFacts) *trouble {
	if !prepared(s.task) || s.serving == 0 || traits.TaskLifetime(s.task).IsJob() {
		return nil
	}
	return noTrouble
}

// stuckSlot applies to any slot. Its trouble is a step that needs no time, or the stop of a task.
func stuckSlot(s slotFacts) *trouble {
	t, begun := s.task, loop.Later(s.changed, task.StartedAt(s.task))
	if s.Now.Sub(begun) < stepLimit {
		return noTrouble
	}
	p := s.has(seen(t.Status.Err)...)
	switch old := s.stopping(t); {
	case old != nil && s.Now.Sub(begun) < orchestrator.StopWait(old):
		return noTrouble
	case old != nil:
		p.Add(problem.StopHangs.With(given{TaskID: old.ID, Node: s.Host(old.NodeID)}))
		if c := old.Status.GetContainer(); c != nil && c.ContainerID != "" {
			p.Instead(problem.SeeProcesses.With(given{Text: c.ContainerID[:min(len(c.ContainerID), 12)]}))
		}
	case t.Status.State > api.TaskStateRunning:
		p.Add(problem.NoSuccessor)
	case t.Status.State < api.TaskStateAssigned:
		p.Add(problem.NotAssigned)
	case prepared(t):
		p.Add(problem.NotReleased)
	default:
		p.Add(problem.NotStarted.With(given{Node: s.Host(t.NodeID)}))
	}
	return &trouble{since: begun, explain: s.about(t, p).Clone}
}

// waiting returns the problem of a task that is held back for other services.
func waiting(in *Input, t *api.Task) *problem.Problem {
	awaited := taskstate.Of(t).Awaits
	for _, name := range awaited {
		if p := jobFailure(in, name); p != nil {
			return p.Add(problem.AwaitsFailedJob)
		}
	}
	if i := slices.IndexFunc(awaited, in.isStopped); i >= 0 {
		return in.has(problem.AwaitsStopped.With(given{Service: awaited[i]}))
	}
	if !slices.ContainsFunc(awaited, func(name string) bool { return in.Jobs[name] == nil }) {
		return in.has(problem.AwaitsJobs.With(given{Names: awaited}))
	}
	return in.has(problem.AwaitsHealthy.With(given{Names: awaited}))
}
