// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/internal/diagnosis/internal/problem"
	"satld/internal/host/platform"
	"satld/internal/model/advisory"
	"satld/internal/model/condition"
	"satld/internal/model/traits"
	"satld/orchestrator"
	"satld/orchestrator/task"
	"satld/swarmspec"
)

// This file has the rules for a task that runs, and passes its probes if it has any.

func longRun(s slotFacts) *trouble {
	if !s.is(api.TaskStateRunning) || !traits.TaskLifetime(s.task).IsJob() {
		return nil
	}
	return runningJob(s.Input, s.task)
}

func outOfFiles(s slotFacts) *trouble {
	if !s.is(api.TaskStateRunning) || s.c.FileLimit == 0 {
		return nil
	}
	p := s.has(problem.OutOfFiles.With(given{Count: int(s.c.FileLimit)}))
	if swarmspec.EngineLabel(s.Nodes[s.task.NodeID], platform.NodeLabel) != "" { // FreeBSD, whose jails refuse ulimits
		p.Instead(problem.FilesOfJail)
	}
	return troubleWith(s.about(s.task, p))
}

func unhealthyApp(s slotFacts) *trouble {
	if !s.is(api.TaskStateRunning) || s.c.App.FileProblem == "" {
		return nil
	}
	p := s.has(problem.AppUnhealthy.With(given{Text: s.c.App.FileProblem}))
	if !s.c.App.Avoided() {
		p.Add(problem.AppKeepsTraffic)
	}
	return troubleWith(s.about(s.task, p))
}

func overloadedTask(s slotFacts) *trouble {
	if !s.is(api.TaskStateRunning) || s.c.Overload == condition.NoOverload {
		return nil
	}
	return s.since(task.Entered(s.task), overload)
}

// runningTask looks at its ports and at the health label of its image. A closed port says more
// about a task that has never answered, but it comes and goes with a program that keeps crashing.
func runningTask(s slotFacts) *trouble {
	if !s.is(api.TaskStateRunning) {
		return nil
	}
	closed := closedPorts(s.Input, s.task)
	if !failsHealthLabel(s.task, s.Now) || closed != noTrouble && !s.c.Advisory.Passed {
		return closed
	}
	return s.sinceWith(task.LacksAnswerSince(s.task), healthLabel(s.Input, s.c.Advisory))
}

// failsHealthLabel reports whether a task is broken according to the health label of its image.
func failsHealthLabel(t *api.Task, now time.Time) bool {
	state := condition.Of(t).Advisory
	if !state.Lacks() || state.Finding == advisory.Untried || state.Doubt != advisory.NoDoubt {
		return false
	}
	if state.Passed {
		return state.Lasting
	}
	return now.Sub(task.LacksAnswerSince(t)) >= orchestrator.StartWait(t)
}

func healthLabel(in *Input, state advisory.State) problem.Statement {
	return problem.FailsHealthLabel.With(given{Text: state.Text(), Replaces: probeCommandKeys(in)})
}
