// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"cmp"
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/satl"
	"satld/internal/model/condition"
	"satld/internal/model/jobrun"
	"satld/internal/model/liveness"
	"satld/internal/model/taskstate"
	"satld/internal/model/traits"
	"satld/internal/util/loop"
	"satld/orchestrator"
	"satld/orchestrator/task"
)

// stepOrder lists the kinds of steps, first those that hold up the others. For example, a new task waits for room
// or for its turn only because an old one is stopping.
var stepOrder = []satl.StepKind{
	satl.StepRestart, satl.StepDependency, satl.StepImage, satl.StepProbe, satl.StepPort, satl.StepWatch, satl.StepConfirm, satl.StepRun,
	satl.StepStart, satl.StepStop, satl.StepRoom, satl.StepNode, satl.StepTurn,
}

// stepOf returns satl.Diagnosis.Step.
func stepOf(in *Input, canaries *satl.Canaries) *satl.Step {
	if !in.Selected {
		return nil
	}
	var steps []satl.Step
	for _, t := range in.Tasks {
		if s := stepOfTask(in, t, canaries); s.Kind != "" {
			s.Task = in.taskName(t.Slot, in.Host(t.NodeID))
			steps = append(steps, s)
		}
	}
	if len(steps) == 0 {
		return nil
	}
	first := slices.MinFunc(steps, func(a, b satl.Step) int {
		byKind := cmp.Compare(slices.Index(stepOrder, a.Kind), slices.Index(stepOrder, b.Kind))
		return cmp.Or(byKind, a.Since.Compare(b.Since), cmp.Compare(a.Task, b.Task))
	})
	for _, s := range steps {
		if s.Kind == first.Kind {
			first.Tasks++
		}
	}
	return &first
}

// stepOfTask returns the step of a task, which is zero if nothing waits for the task.
func stepOfTask(in *Input, t *api.Task, canaries *satl.Canaries) satl.Step {
	state, own := t.Status.State, taskstate.Of(t)
	heldBack := prepared(t) && in.Now.Sub(task.Entered(t)) >= time.Second // most tasks pass through this state
	switch {
	case state > api.TaskStateRunning, liveness.Absent(t), in.Silent[t.ID]:
		return satl.Step{}
	case t.DesiredState > api.TaskStateCompleted && state >= api.TaskStateStarting:
		return satl.Step{Kind: satl.StepStop, Since: cmp.Or(own.Stop.OrderedAt, changed(t))}
	case t.DesiredState > api.TaskStateCompleted, !jobrun.Current(in.Service, t):
		return satl.Step{}
	case state == api.TaskStateRunning:
		return stepOfRunning(in, t, canaries)
	case state == api.TaskStateStarting && in.probed():
		return satl.Step{Kind: satl.StepProbe, Since: task.Entered(t)}
	case t.DesiredState < api.TaskStateRunning && own.Restart.DueAt.After(in.Now):
		return satl.Step{Kind: satl.StepRestart, Since: created(t), Until: own.Restart.DueAt}
	case t.DesiredState < api.TaskStateRunning && len(own.Awaits) > 0:
		return satl.Step{Kind: satl.StepDependency, Since: created(t), Services: own.Awaits}
	case state <= api.TaskStatePending && own.Placement.Refusals.Has(taskstate.NoResources):
		return satl.Step{Kind: satl.StepRoom, Since: created(t)}
	case state <= api.TaskStatePending && orchestrator.ErrorOf(t) != "":
		return satl.Step{Kind: satl.StepNode, Since: created(t)}
	case state == api.TaskStatePreparing && condition.Of(t).Cause == condition.GettingImage:
		return satl.Step{Kind: satl.StepImage, Since: created(t)}
	case heldBack && condition.Of(t).Capacity > 0:
		return satl.Step{Kind: satl.StepRoom, Since: task.Entered(t)}
	case heldBack:
		return satl.Step{Kind: satl.StepTurn, Since: task.Entered(t)}
	}
	return satl.Step{Kind: satl.StepStart, Since: loop.Later(created(t), task.StartedAt(t))}
}

func stepOfRunning(in *Input, t *api.Task, canaries *satl.Canaries) satl.Step {
	watch, watched := in.watches[t.ID]
	switch c := condition.Of(t); {
	case traits.TaskLifetime(t).IsJob():
		return satl.Step{Kind: satl.StepRun, Since: task.Entered(t)}
	case in.outdated(t):
		return satl.Step{}
	case canaries != nil && !canaries.PromoteAt.IsZero():
		return satl.Step{Kind: satl.StepWatch, Since: canaries.HealthySince, Until: canaries.PromoteAt}
	case c.Unhealthy():
		return satl.Step{Kind: satl.StepProbe, Since: task.Entered(t)}
	case in.refuses(t), watch.AwaitsListener:
		return satl.Step{Kind: satl.StepPort, Since: loop.Later(created(t), task.StartedAt(t))}
	case watched:
		return satl.Step{Kind: satl.StepWatch, Since: watch.Since, Until: watch.Until}
	case c.Unconfirmed:
		return satl.Step{Kind: satl.StepConfirm, Since: task.Entered(t)}
	}
	return satl.Step{}
}
