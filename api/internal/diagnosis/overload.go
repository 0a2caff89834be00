// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"fmt"
	"slices"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/satl"
	"satld/internal/model/condition"
	"satld/internal/model/policy"
	"satld/internal/model/remedy"
	"satld/internal/model/traits"
	"satld/internal/util/fault"
)

// overloaded returns the problem of a task that passes its probe only late.
func (in Input) overloaded(t *api.Task) *satl.Problem {
	p := &satl.Problem{Kind: satl.Overloaded, Cause: "overloaded: its probe times out, but passes late", Advice: in.addCapacity(t), Evidence: in.latePasses()}
	switch {
	case in.starved(t):
		in.blameNode(t, p)
	case condition.Of(t).Overload == condition.ProbeCannotRun:
		p.Cause = "overloaded: its probe cannot run at times, but passes in between"
		p.Advice = fmt.Sprintf("The probe's command needs a process and memory in the task. Raise %s or %s, or probe with %s.",
			in.words().Name(remedy.ProcessLimit), in.words().Name(remedy.MemoryLimit), in.words().Name(remedy.ProbeHTTP))
	case in.slowAlone(t):
		p.Cause = "slow without traffic: its probe times out, but passes late"
		p.Advice = fmt.Sprintf("Other tasks pass in time, so this one is withdrawn. It is not replaced while it passes. If it stays slow, see %s, or restart the tasks with %s.",
			command("service", "logs", t.ID), in.words().Restart())
	}
	return p
}

// slowAlone reports whether its policy keeps a task running, but withdrawn, beside one that passes in time.
func (in Input) slowAlone(t *api.Task) bool {
	withdrawn := t.Status.State == api.TaskStateRunning && condition.Of(t).Unhealthy()
	calm := func(o *api.Task) bool { return in.serves(o) && condition.Of(o).Overload == condition.NoOverload }
	return withdrawn && policy.Of(t.ServiceAnnotations.Labels).Probe.WeighsLoad && slices.ContainsFunc(in.Tasks, calm)
}

// starved reports whether the node of a task has no CPU for it, or for another running task of its service.
func (in Input) starved(t *api.Task) bool {
	return slices.ContainsFunc(in.Tasks, func(o *api.Task) bool {
		beside := o.NodeID == t.NodeID && o.Status.State == api.TaskStateRunning
		return (o.ID == t.ID || beside) && condition.Of(o).Starved
	})
}

// blameNode makes a problem that of a starved task.
func (in Input) blameNode(t *api.Task, p *satl.Problem) {
	p.Cause = fault.Line("its probe times out while node " + in.Host(t.NodeID) + " is short of CPU")
	p.Evidence = append(p.Evidence, "its tasks or satld wait for a CPU much longer than they run")
	p.Advice = "More tasks on that node will not help. Find what uses its CPUs with `satl stats` and top(1) there. Limit or move that, or give the node more CPUs."
}

// latePasses returns the evidence of an overload.
func (in Input) latePasses() (evidence []string) {
	var running, busy, killed int
	for _, o := range in.Tasks {
		c := condition.Of(o)
		if o.Status.State == api.TaskStateRunning {
			running++
		}
		switch {
		case c.Overload == condition.NoOverload:
		case o.Status.State == api.TaskStateRunning:
			busy++
		case c.Cause == condition.Unhealthy:
			killed++
		}
	}
	if busy > 0 {
		evidence = append(evidence, fmt.Sprintf("%d of %d running tasks have passed their probe only late", busy, running))
	}
	if killed > 0 {
		evidence = append(evidence, fmt.Sprintf("tasks that were stopped for their health although they passed late: %d", killed))
	}
	return evidence
}

// addCapacity returns the advice for a service that has too little.
func (in Input) addCapacity(t *api.Task) string {
	r := in.Service.Spec.GetReplicated()
	if r == nil || traits.OfTask(t).Pinned() {
		return "Give it more workers or CPU, or less work."
	}
	more := r.Replicas + (r.Replicas+1)/2
	return "Give each task more workers or CPU, or add tasks" + in.how(remedy.Replicas.To(fmt.Sprint(more)))
}
