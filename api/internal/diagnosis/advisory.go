// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"fmt"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/satl"
	"satld/internal/model/advisory"
	"satld/internal/model/condition"
	"satld/orchestrator"
	"satld/orchestrator/task"
)

// This file has what the health label of an image adds to the status.

// running returns the trouble of a task that runs, and passes its probes if it has any. A closed port says more
// about a task that has never answered, but it comes and goes with a program that keeps crashing.
func (in Input) running(t *api.Task) trouble {
	state, closed := condition.Of(t).Advisory, in.closedPorts(t)
	if !in.failsAdvisory(t) || closed.explain != nil && !state.Passed {
		return closed
	}
	return trouble{since: task.LacksAnswerSince(t), explain: func() *satl.Problem { return in.about(t, in.advisoryProblem(state)) }}
}

// failsAdvisory reports whether a task is broken according to the health label of its image.
func (in Input) failsAdvisory(t *api.Task) bool {
	state := condition.Of(t).Advisory
	if !state.Lacks() || state.Finding == advisory.Untried || state.Doubt != advisory.NoDoubt {
		return false
	}
	if state.Passed {
		return state.Lasting
	}
	return in.Now.Sub(task.LacksAnswerSince(t)) >= orchestrator.StartWait(t)
}

func (in Input) advisoryProblem(state advisory.State) *satl.Problem {
	return &satl.Problem{
		Kind: satl.ImageHealth, Cause: state.Text(),
		Evidence: []string{"the check comes from the label " + advisory.Label + ", and neither withdraws nor replaces a task"},
		Advice:   in.advisoryAdvice(),
	}
}

func (in Input) advisoryAdvice() string {
	return fmt.Sprintf("The image's supervisor restarts a program that crashes, so see %s. "+
		"If the label does not fit this service, give it its own probe, or none%s", command("service", "logs", in.name()), in.withoutProbe())
}

// advisoryNotes returns a remark about a task that lacks an answer, unless that is the service's problem, which may be nil.
func (in Input) advisoryNotes(slots []slot, problem *satl.Problem) []satl.Note {
	if problem != nil && problem.Kind == satl.ImageHealth {
		return nil
	}
	for _, s := range slots {
		state := condition.Of(s.task).Advisory
		if s.task.Status.State != api.TaskStateRunning || !state.Lacks() || state.Finding == advisory.Untried {
			continue
		}
		note := satl.Note{Kind: satl.HealthLabel, Text: state.Text(), Advice: in.advisoryAdvice()}
		switch {
		case state.Doubt != advisory.NoDoubt:
			note.Advice = "The application may have moved to another port, or the label may not fit this service. " + note.Advice
		case !state.Passed && !in.failsAdvisory(s.task):
			note.Advice = fmt.Sprintf("It may be starting, for which it has %v. %s", orchestrator.StartWait(s.task), note.Advice)
		}
		return []satl.Note{note}
	}
	return nil
}
