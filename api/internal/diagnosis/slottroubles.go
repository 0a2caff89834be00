// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"cmp"
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/internal/diagnosis/internal/problem"
	"satld/api/satl"
	"satld/cluster/objects"
	"satld/healthcheck"
	"satld/internal/model/condition"
	"satld/internal/model/facts"
	"satld/internal/model/taskstate"
	"satld/internal/model/traits"
	"satld/orchestrator"
	"satld/orchestrator/task"
	"satld/swarmspec"
)

// slotFacts is what the rules for a slot look at.
type slotFacts struct {
	*Input
	slot
	c        condition.Condition // of its task
	rollsOut bool
}

// troubleOf returns the trouble of a slot, or noTrouble.
func troubleOf(in *Input, s slot, rollsOut bool) *trouble {
	return firstOf(slotFacts{in, s, condition.Of(s.task), rollsOut},
		completedTask,
		interruptedRun,
		silentNode,
		stoppedContainer,
		relapsingSlot,
		unhealthyTask,
		withdrawnTask,
		behindFailedJob,
		unplacedTask,
		failingSlot,
		awaitingTask,
		excusedTask,
		ignoredVerdict,

		preparingTask,
		startingTask,
		longRun,
		outOfFiles,
		unhealthyApp,
		overloadedTask,
		runningTask,
		heldBack,
		behindEarlierRun,
		stuckSlot,
	)
}

func (s slotFacts) is(state api.TaskState) bool { return s.task.Status.State == state }

// awaits reports whether the task is held back for other services.
func (s slotFacts) awaits() bool {
	return s.task.DesiredState < api.TaskStateRunning && len(taskstate.Of(s.task).Awaits) > 0
}

// since returns the trouble of the slot's task, which has the problem that explain gives.
func (s slotFacts) since(at time.Time, explain func(*Input, *api.Task) *problem.Problem) *trouble {
	return &trouble{since: at, explain: func() *problem.Problem { return s.about(s.task, explain(s.Input, s.task)) }}
}

// sinceWith is like since for a problem that costs nothing to state.
func (s slotFacts) sinceWith(at time.Time, statements ...problem.Statement) *trouble {
	return s.since(at, func(in *Input, _ *api.Task) *problem.Problem { return in.has(statements...) })
}

func completedTask(s slotFacts) *trouble {
	switch {
	case !s.completed:
		return nil
	case s.mayBeLostWorker(s.task):
		return s.sinceWith(task.Entered(s.task), problem.WorkerExited, problem.MayRunOnce)
	}
	return noTrouble
}

// mayBeLostWorker reports whether a completed task has lasted like a worker, and its file does not say whether it is one.
func (in *Input) mayBeLostWorker(t *api.Task) bool {
	return facts.MayComplete(&in.Service.Spec) && facts.Lasted(t)
}

func interruptedRun(s slotFacts) *trouble {
	if !interrupted(s.task) {
		return nil
	}
	return s.since(s.failingSince, interruption)
}

func silentNode(s slotFacts) *trouble {
	switch t := s.task; {
	case !s.Silent[t.ID]:
		return nil
	case traits.TaskLifetime(t).IsJob():
		return runningJob(s.Input, t)
	default: // it is not known when it last answered
		return s.sinceWith(cmp.Or(downSince(s.Nodes[t.NodeID]), s.Now), problem.NodeSilent.With(given{Node: s.Host(t.NodeID)}))
	}
}

func stoppedContainer(s slotFacts) *trouble {
	if s.c.Holds&condition.Stopped == 0 {
		return nil
	}
	f := given{TaskID: s.name() + "." + objects.SlotKey(s.task), Node: s.Host(s.task.NodeID)}
	return s.sinceWith(task.Entered(s.task), problem.ContainerStopped.With(f))
}

func unhealthyTask(s slotFacts) *trouble {
	// A task that starts just after the service that it requires, as in a first deploy, has missed nothing.
	unaffected := s.c.Outage.Over && s.Now.Sub(task.StartedAt(s.task)) < healthcheck.RequiredGrace
	fails := s.is(api.TaskStateRunning) && s.c.Unhealthy()
	cannotStart := s.is(api.TaskStateStarting) && s.c.Excused() && !unaffected
	if !fails && !cannotStart {
		return nil
	}
	return s.since(task.Entered(s.task), func(in *Input, t *api.Task) *problem.Problem {
		p := probeProblem(in, t)
		if names := swarmspec.RequiredBy(t); len(names) > 0 {
			p.Lead(problem.RequiredMayHang.With(given{Names: names}))
		}
		return excuse(in, s.c, p)
	}).tentativeIf(s.followsOthers())
}

func withdrawnTask(s slotFacts) *trouble {
	hasTraffic := s.c.Traffic() == condition.Serves || s.c.Traffic() == condition.Standby
	if !s.is(api.TaskStateRunning) || hasTraffic && Ready(s.task, s.Nodes[s.task.NodeID]) {
		return nil
	}
	return s.since(task.Entered(s.task), withdrawal)
}

// withdrawal returns the problem of a task that an operator has withdrawn or paused, or that stops with its machine.
func withdrawal(in *Input, t *api.Task) *problem.Problem {
	node := in.Nodes[t.NodeID]
	if node != nil && swarmspec.ShutsDown(node) && condition.Of(t).Stop != condition.Live {
		return in.has(problem.NodeShutsDown.With(given{Node: in.Host(t.NodeID)}))
	}
	if Ready(t, node) {
		return in.has(problem.Withdrawn.With(given{Text: t.Status.Err}))
	}
	p := in.has(problem.Unready.With(given{TaskID: t.ID}))
	if swarmspec.Ready(t.Annotations) {
		p.Instead(problem.NodeUnready.With(given{NodeArg: in.nodeArg(t.NodeID)}))
	}
	if swarmspec.OnLAN(t) {
		p.Add(problem.UnreadyOnLAN)
	}
	return p
}

// behindFailedJob comes before unplacedTask, because a node would not help.
func behindFailedJob(s slotFacts) *trouble {
	fails := func(name string) bool { return jobFailure(s.Input, name) != nil }
	if !s.awaits() || s.task.Status.State > api.TaskStatePending || !slices.ContainsFunc(taskstate.Of(s.task).Awaits, fails) {
		return nil
	}
	return s.since(created(s.task), waiting)
}

func unplacedTask(s slotFacts) *trouble {
	t := s.task
	if s.rollsOut && s.awaitsOldRoom() {
		return noTrouble
	}
	if t.Status.State > api.TaskStatePending || orchestrator.ErrorOf(t) == "" {
		return nil
	}
	unplaced := s.since(created(t), placement) // the scheduler renews the status with each new reason
	oldMayLeave := s.rollsOut && s.serving > 0 && s.Now.Sub(created(t)) < task.PendingLimit
	return unplaced.tentativeIf(oldMayLeave && unplaced.explain().Kind() == satl.Placement)
}

// awaitsOldRoom reports whether the new task of a rollout only waits for room that an old one is going to leave. The
// rollout stops that one in time, unless the user has chosen start-first.
func (s slotFacts) awaitsOldRoom() bool {
	t := s.task
	lacksRoom := t.Status.State <= api.TaskStatePending && taskstate.Of(t).Placement.Refusals.Has(taskstate.NoResources)
	if !lacksRoom || s.Now.Sub(created(t)) >= task.PendingLimit {
		return false
	}
	hasOld := s.serving > 0 || s.stopping(t) != nil
	return hasOld && traits.Describe(traits.FromStore(&s.Service.Spec), traits.Seen{}).Order != traits.ChosenStartFirst
}

func failingSlot(s slotFacts) *trouble {
	keptDownByWait := s.awaits() && !s.Now.Before(task.StartedAt(s.task))
	if s.failingSince.IsZero() || keptDownByWait {
		return nil
	}
	return &trouble{explain: s.slotFailure, since: s.failingSince, tentative: mayBeExcused(s.Input, s.task)}
}

// slotFailure returns why the tasks of a slot fail, and what follows.
func (s slotFacts) slotFailure() *problem.Problem {
	t := s.task
	var p *problem.Problem
	switch r := s.lastRecord(t); {
	case s.failed != nil && rejected(s.failed) && s.is(api.TaskStateStarting) && s.Evidence[t.ID].Failing():
		p = s.about(t, probeProblem(s.Input, t))
	case s.failed != nil:
		p = failure(s.Input, s.failed)
	case r != nil && !r.At.Before(s.failingSince):
		p = recorded(s.Input, *r, &t.Spec)
	default:
		p = s.about(t, s.has(problem.FailureDeleted))
	}
	spent, exhausted := orchestrator.Exhausted(t)
	switch delay := orchestrator.DelayText(t, s.Now); {
	case exhausted:
		p.Add(problem.BudgetSpent.With(given{Text: spent}))
	case t.DesiredState > api.TaskStateCompleted:
		p.Add(problem.NotRestarted)
	case delay != "":
		p.Add(seen(delay)...)
	case s.is(api.TaskStateRunning):
		p.Add(problem.SuccessorRuns.With(given{Limit: task.StableAfter}))
	}
	if t.DesiredState > api.TaskStateCompleted {
		p.Add(problem.ThenRestart)
	}
	return p
}

func awaitingTask(s slotFacts) *trouble {
	if !s.awaits() {
		return nil
	}
	migrates := traits.TaskLifetime(s.task).IsJob() && s.Now.Sub(created(s.task)) < stepLimit // as in any deploy with a migration
	return s.since(created(s.task), waiting).tentativeIf(s.followsOthers() || migrates)
}

func excusedTask(s slotFacts) *trouble {
	if s.excused == nil || !prepared(s.task) || awaitsTurn(s.task, s.Now) {
		return nil
	}
	return &trouble{explain: func() *problem.Problem { return startedEarly(s.Input, s.excused) }, since: created(s.excused), tentative: true}
}

func ignoredVerdict(s slotFacts) *trouble {
	if e := s.Evidence[s.task.ID]; !s.is(api.TaskStateRunning) || !ignoresVerdict(s.task) || !e.Failing() || !e.Unhealthy {
		return nil
	}
	return s.since(task.Entered(s.task), probeProblem)
}

// ignoresVerdict reports whether a task keeps its traffic when it is unhealthy. The store then does not know.
func ignoresVerdict(t *api.Task) bool {
	c := t.Spec.GetContainer()
	return c != nil && c.Labels[healthcheck.LabelPrefix+"action"] == healthcheck.None.String()
}
