// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"slices"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/internal/diagnosis/internal/problem"
	"satld/internal/model/condition"
	"satld/internal/model/policy"
	"satld/internal/model/traits"
)

// overload returns the problem of a task that passes its probe only late.
func overload(in *Input, t *api.Task) *problem.Problem {
	p := in.has(problem.Overloaded).Add(latePasses(in.Tasks)...)
	switch r := in.Service.Spec.GetReplicated(); {
	case in.starved(t):
		return p.Add(problem.NodeStarved.With(given{Node: in.Host(t.NodeID)}))
	case condition.Of(t).Overload == condition.ProbeCannotRun:
		return p.Add(problem.ProbeLacksRoom)
	case slowAlone(in, t):
		return p.Add(problem.SlowAlone.With(given{TaskID: t.ID}))
	case r == nil || traits.OfTask(t).Pinned():
		return p.Add(problem.AddWorkers)
	default:
		return p.Add(problem.AddTasks.With(given{Count: int(r.Replicas + (r.Replicas+1)/2)}))
	}
}

// slowAlone reports whether its policy keeps a task running, but withdrawn, beside one that passes in time.
func slowAlone(in *Input, t *api.Task) bool {
	withdrawn := t.Status.State == api.TaskStateRunning && condition.Of(t).Unhealthy()
	calm := func(o *api.Task) bool { return in.serves(o) && condition.Of(o).Overload == condition.NoOverload }
	return withdrawn && policy.Of(t.ServiceAnnotations.Labels).Probe.WeighsLoad && slices.ContainsFunc(in.Tasks, calm)
}

// starved reports whether the node of a task has no CPU for it, or for another running task of its service.
func (in *Input) starved(t *api.Task) bool {
	return slices.ContainsFunc(in.Tasks, func(o *api.Task) bool {
		beside := o.NodeID == t.NodeID && o.Status.State == api.TaskStateRunning
		return (o.ID == t.ID || beside) && condition.Of(o).Starved
	})
}

// latePasses returns the evidence of an overload.
func latePasses(tasks []*api.Task) (evidence []problem.Statement) {
	var running, busy, killed int
	for _, t := range tasks {
		c := condition.Of(t)
		if t.Status.State == api.TaskStateRunning {
			running++
		}
		switch {
		case c.Overload == condition.NoOverload:
		case t.Status.State == api.TaskStateRunning:
			busy++
		case c.Cause == condition.Unhealthy:
			killed++
		}
	}
	if busy > 0 {
		evidence = append(evidence, problem.LateTasks.With(given{Count: busy, Total: running}))
	}
	if killed > 0 {
		evidence = append(evidence, problem.KilledTasks.With(given{Count: killed}))
	}
	return evidence
}
