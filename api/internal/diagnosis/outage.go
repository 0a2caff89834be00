// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"cmp"
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/satl"
	"satld/internal/model/condition"
	"satld/internal/model/restart"
	"satld/internal/model/taskstate"
	"satld/internal/util/fault"
	"satld/internal/util/loop"
	"satld/orchestrator/task"
)

// outageLimit is how long a service that has served may have no serving task. Then it is down, whatever it waits for.
const outageLimit = time.Minute

// recordedWithin is how soon the leader records a new outage, even in a large cluster.
const recordedWithin = 30 * time.Second

// outageSince returns satl.Diagnosis.OutageSince. lacking means that the service has fewer slots than it should.
func (in Input) outageSince(d satl.Diagnosis, lacking bool) time.Time {
	wanted := !d.Job && (d.Desired > 0 || lacking)
	if d.Serving > 0 || !wanted || !in.hasServed() {
		return time.Time{}
	}
	lost := cmp.Or(in.Served.Lost, in.lastServed(), in.Now)
	since := lost
	for _, t := range in.Tasks {
		servedMeanwhile := created(t).After(lost) && passed(t) && task.EndedByItself(t) // between two passes
		if servedMeanwhile {
			since = loop.Later(since, task.Since(t))
		}
		if t.Status.State == api.TaskStateCompleted { // a worker rests for the delay that its user has chosen
			since = loop.Later(since, task.Since(t).Add(restart.PolicyOf(t).Delay))
		}
	}
	return loop.Earlier(since, in.Now)
}

// hasServed reports whether the service has served since the user started it.
func (in Input) hasServed() bool {
	// A first task seems to serve until its node has looked at its ports.
	onlySeemed := func(t *api.Task) bool {
		return t.Status.State == api.TaskStateRunning && created(t).Before(in.Served.First) && in.closedPorts(t).tentative
	}
	recorded := !in.Served.First.IsZero() && !slices.ContainsFunc(in.Tasks, onlySeemed)
	return recorded || in.replacesServingTask()
}

// replacesServingTask reports whether a task that had served was stopped for a successor which is still wanted.
// The leader has no record of a task that served only between two of its passes.
func (in Input) replacesServingTask() bool {
	var lastStop time.Time
	for _, t := range in.Tasks {
		ran := t.Status.State == api.TaskStateRunning || condition.Of(t).Stop == condition.Ended
		replaced := t.DesiredState == api.TaskStateShutdown && !task.EndedByItself(t)
		if ran && replaced && passed(t) && !refuses(t) {
			lastStop = loop.Later(lastStop, taskstate.Of(t).Stop.OrderedAt)
		}
	}
	// The tasks of a service that the user has stopped and started are all younger.
	return slices.ContainsFunc(in.Tasks, func(t *api.Task) bool {
		return t.DesiredState <= api.TaskStateRunning && !created(t).After(lastStop)
	})
}

// lastServed returns about when the last task ceased to serve, or zero if the tasks do not tell.
func (in Input) lastServed() time.Time {
	var last, replaced time.Time
	for _, t := range in.Tasks {
		switch ordered := taskstate.Of(t).Stop.OrderedAt; {
		case !passed(t):
			replaced = loop.Later(replaced, created(t))
		case !ordered.IsZero():
			last = loop.Later(last, ordered)
		default:
			last = loop.Later(last, entered(t))
		}
	}
	last = cmp.Or(last, replaced) // without a history
	if in.Now.Sub(last) > recordedWithin {
		return time.Time{} // the task that served last is deleted, or its node is silent
	}
	return last
}

// passed reports whether a task has run and passed its probes.
func passed(t *api.Task) bool {
	return t.Status.State >= api.TaskStateRunning && !rejected(t) && condition.Of(t).Passed()
}

// outageProblem returns why a service is down although all that it waits for is within its deadline.
func (in Input) outageProblem(slots []slot, tentative []trouble) *satl.Problem {
	if len(tentative) > 0 {
		return tentative[0].explain()
	}
	p := &satl.Problem{
		Kind: satl.Overdue, Cause: "no task serves yet", Evidence: []string{}, At: in.Served.Lost,
		Advice: "See what its tasks wait for with " + command("health", in.name()) + ".",
	}
	i := slices.IndexFunc(slots, func(s slot) bool { return !s.completed })
	if i < 0 {
		return p
	}
	t := slots[i].task
	if in.stopping(t) != nil {
		p.Cause += ": the old one is still stopping"
	} else if t.Status.State == api.TaskStateStarting {
		p.Cause += ": the new one is still starting"
	}
	p.Evidence = []string{fault.Line("its task: " + NotServing(t, in.Nodes[t.NodeID], in.Now))}
	return in.about(t, p)
}
