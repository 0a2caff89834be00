// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"strings"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/internal/diagnosis/internal/problem"
	"satld/executor"
	"satld/healthcheck"
	"satld/internal/model/condition"
	"satld/internal/model/reason"
	"satld/internal/util/fault"
	"satld/orchestrator"
	"satld/orchestrator/task"
)

// ending is what the rules for a failed task look at.
type ending struct {
	*Input
	task   *api.Task
	c      condition.Condition
	e      healthcheck.Evidence
	status string // its error
	code   int
}

// failure returns why a task has failed.
func failure(in *Input, t *api.Task) *problem.Problem {
	if !interrupted(t) && overdue(t) != "" {
		return missedDeadline(in, t)
	}
	end := ending{Input: in, task: t, c: condition.Of(t), e: in.evidence(t), status: fault.Line(orchestrator.ErrorOf(t))}
	if c := t.Status.GetContainer(); c != nil {
		end.code = int(c.ExitCode)
	}
	return in.about(t, firstOf(end,
		wasInterrupted,
		hadDefect,
		ranOutOfMemory,
		wasUnhealthy,
		hasExited,
		lackedImage,
		lostItsAddress,
		couldNotStart,
	))
}

func wasInterrupted(end ending) *problem.Problem {
	if !interrupted(end.task) {
		return nil
	}
	return interruption(end.Input, end.task)
}

func hadDefect(end ending) *problem.Problem {
	if end.e.Defect == nil {
		return nil
	}
	return defective(end.Input, *end.e.Defect).Add(problem.Seen.With(given{Text: end.status}))
}

func ranOutOfMemory(end ending) *problem.Problem {
	killed := end.e.Compute != nil && end.e.Compute.OOMKilled
	if end.c.Cause == condition.OutOfMemory {
		killed = !survivedOOM(end.code, end.e)
	}
	if !killed {
		return nil
	}
	return killedForMemory(end.Input, &end.task.Spec, end.c.NodeShort)
}

func wasUnhealthy(end ending) *problem.Problem {
	if end.c.Cause != condition.Unhealthy {
		return nil
	}
	return excuse(end.Input, end.c, probeProblem(end.Input, end.task))
}

func hasExited(end ending) *problem.Problem {
	if end.task.Status.State != api.TaskStateCompleted && end.c.Cause != condition.Exited && end.c.Cause != condition.OutOfMemory {
		return nil
	}
	return excuse(end.Input, end.c, exit(end.Input, end.code, end.e))
}

func lackedImage(end ending) *problem.Problem {
	if r := end.lastRecord(end.task); !rejected(end.task) || r == nil || r.Step != executor.StepImage {
		return nil
	}
	return failedPull(end.Input, &end.task.Spec, end.status).Add(problem.Seen.With(given{Text: end.status}))
}

func lostItsAddress(end ending) *problem.Problem {
	if !reason.AddressTaken.In(end.status) {
		return nil
	}
	return end.has(problem.AddressTaken.With(given{Text: end.why()}))
}

// why returns the error of a task that was not started. It is the same whichever step has met it.
func (end ending) why() string { return strings.TrimPrefix(end.status, "start container: ") }

// couldNotStart applies to any task.
func couldNotStart(end ending) *problem.Problem {
	p := end.has(problem.CannotStart.With(given{Text: end.why(), Node: end.Host(end.task.NodeID)}))
	p.Instead(mistakeOfImage(end.status)...)
	if notAFile.MatchString(end.status) {
		p.Instead(missingSource(logFacts{Input: end.Input, lines: []string{end.status}})...)
	}
	if reason.HiddenFile.In(end.status) {
		p.Instead(problem.HiddenFile)
	}
	return p
}

// missedDeadline returns why a task did not serve in time. Its record is from that moment: it may have passed since.
func missedDeadline(in *Input, t *api.Task) *problem.Problem {
	why, e := given{Text: fault.Line(overdue(t))}, in.Evidence[t.ID]
	if recorded := in.recordedEvidence(t); recorded != nil {
		e = *recorded
	}
	var p *problem.Problem
	switch {
	case e.Failing():
		p = probeFailure(in, t, e).Add(problem.Seen.With(why))
	case task.LabelObjects(t):
		p = in.has(healthLabel(in, condition.Of(t).Advisory), problem.Reworded.With(why))
	default:
		p = in.has(problem.MissedDeadline.With(why)).Borrow(lastStep(in, t))
	}
	return withConsole(in.about(t, p), e)
}

// lastStep returns the problem of the step that a task has not got past.
func lastStep(in *Input, t *api.Task) *problem.Problem {
	switch ports := condition.Of(t).Ports; {
	case t.NodeID == "":
		return placement(in, t)
	case t.Status.GetContainer() == nil || t.Status.GetContainer().ContainerID == "":
		return in.has(problem.NeverPrepared.With(given{Node: in.Host(t.NodeID)}))
	case ports.HasRoute(), ports != nil && len(ports.Closed) > 0 && len(ports.Instead) > 0:
		return closedPort(in, t)
	case ports != nil && len(ports.Closed) > 0:
		return in.has(problem.NeverListened.With(given{Port: ports.Closed[0].Target}))
	}
	return in.has(problem.NeverServed)
}

// recorded returns why a task failed of which only the record is left. spec is empty if it is not known.
func recorded(in *Input, r Record, spec *api.TaskSpec) *problem.Problem {
	var e healthcheck.Evidence
	if r.Gate != nil {
		e = *r.Gate
	}
	var p *problem.Problem
	switch c := e.Compute; {
	case r.Step == executor.StepImage:
		p = imageMissing(in, r.Image, r.Detail)
	case e.Defect != nil:
		p = defective(in, *e.Defect)
	case c != nil && c.ExitCode != nil:
		p = ended(in, spec, e)
	case c != nil && c.OOMKilled:
		p = killedForMemory(in, spec, c.NodeShort)
	case e.Failing():
		t := in.modelTask()
		t.Spec, t.Status.State = *spec, api.TaskStateFailed
		p = probeFailure(in, t, e)
	default:
		p = in.has(problem.StartUnknown)
	}
	p.TaskID, p.Task, p.Node, p.At = r.TaskID, in.taskName(r.Slot, r.NodeID), in.Host(r.NodeID), r.At
	return withConsole(p, e)
}
