// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"fmt"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/satl"
	"satld/internal/condition"
	"satld/internal/preset"
	"satld/internal/traits"
)

// overloaded returns the problem of a task that has failed its probe while it was answering clients.
func (in Input) overloaded(t *api.Task) *satl.Problem {
	p := &satl.Problem{Kind: satl.Overloaded, Cause: "overloaded: its probe times out, but it answers clients", Advice: in.addCapacity(t)}
	if condition.Of(t).Overload == condition.ProbeCannotRun {
		p.Cause = "overloaded: its probe cannot run, but it answers clients"
		p.Advice = "The probe's command needs a process and memory in the task. Raise --limit-pids or --limit-memory, or probe with --health-http."
	}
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
		p.Evidence = append(p.Evidence, fmt.Sprintf("%d of %d running tasks have failed a probe while their sockets showed answers to clients", busy, running))
	}
	if killed > 0 {
		p.Evidence = append(p.Evidence, fmt.Sprintf("tasks that were stopped for their health while they answered clients: %d", killed))
	}
	if !preset.In(t.ServiceAnnotations.Labels) {
		p.Advice += " To keep satld from replacing busy tasks, run " + in.update("--preset", preset.Production) + "." + in.inFile("the label "+preset.Label)
	}
	return p
}

// addCapacity returns the advice for a service that has too little.
func (in Input) addCapacity(t *api.Task) string {
	r := in.Service.Spec.GetReplicated()
	if r == nil || traits.OfTask(t).Pinned() {
		return "Give it more workers or CPU, or less work."
	}
	more := r.Replicas + (r.Replicas+1)/2
	return fmt.Sprintf("Add tasks with `satl service scale %s=%d`, or give each more workers or CPU.", in.name(), more)
}
