// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"cmp"
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/internal/diagnosis/internal/problem"
	"satld/internal/model/condition"
	"satld/internal/model/restart"
	"satld/internal/model/taskstate"
	"satld/internal/util/loop"
	"satld/orchestrator/task"
)

// outageLimit is how long a service that has served may have no serving task. Then it is down, whatever it waits for.
const outageLimit = time.Minute

// briefReturn is how long a task must serve before it crashes, to have ended an outage.
const briefReturn = 30 * time.Second

// recordedWithin is how soon the leader records a new outage, even in a large cluster.
const recordedWithin = 30 * time.Second

// outageSince returns satl.Diagnosis.OutageSince.
func (x *exam) outageSince() time.Time {
	in := x.Input
	wanted := !x.d.Job && (x.d.Desired > 0 || x.lacking)
	serves := slices.ContainsFunc(x.allSlots(), func(s slot) bool { return s.serving > 0 && s.relapse.last == nil })
	if serves || !wanted || !hasServed(in) {
		return time.Time{}
	}
	lost := loop.Earliest(cmp.Or(in.Served.Lost, resumedOutage(in), lastServed(in), in.Now), x.relapsedSince())
	since := lost
	for _, t := range in.Tasks {
		servedMeanwhile := created(t).After(lost) && passed(t) && task.EndedByItself(t) && !soonLost(in, t) // between two passes
		if servedMeanwhile && (!failed(t) || task.Since(t).Sub(task.StartedAt(t)) >= briefReturn) {
			since = loop.Later(since, task.Since(t))
		}
		if t.Status.State == api.TaskStateCompleted { // a worker rests for the delay that its user has chosen
			since = loop.Later(since, task.Since(t).Add(restart.PolicyOf(t).Delay))
		}
	}
	return loop.Earlier(since, in.Now)
}

// resumedOutage returns the start of the last outage if a task has failed just after its end, or else the zero time.
// A stop on request resumes nothing.
func resumedOutage(in *Input) time.Time {
	last := in.Served.Last
	relapsed := func(t *api.Task) bool {
		fails := failed(t) || t.Status.State == api.TaskStateRunning && condition.Of(t).Unhealthy()
		after := task.Entered(t).Sub(last.End)
		return fails && passed(t) && after >= 0 && after < briefReturn
	}
	soon := in.Now.Sub(last.End) < briefReturn+recordedWithin // or else another replica has served on
	if soon && slices.ContainsFunc(in.Tasks, relapsed) {
		return last.Start
	}
	return time.Time{}
}

// hasServed reports whether the service has served since the user started it.
func hasServed(in *Input) bool {
	// A first task seems to serve until its node has looked at its ports.
	onlySeemed := func(t *api.Task) bool {
		return t.Status.State == api.TaskStateRunning && created(t).Before(in.Served.First) && closedPorts(in, t).tentative
	}
	recorded := !in.Served.First.IsZero() && !slices.ContainsFunc(in.Tasks, onlySeemed)
	return recorded || replacesServingTask(in)
}

// replacesServingTask reports whether a task that had served was stopped for a successor which is still wanted.
// The leader has no record of a task that served only between two of its passes.
func replacesServingTask(in *Input) bool {
	var lastStop time.Time
	for _, t := range in.Tasks {
		ran := t.Status.State == api.TaskStateRunning || condition.Of(t).Stop == condition.Ended
		replaced := t.DesiredState == api.TaskStateShutdown && !task.EndedByItself(t)
		if ran && replaced && passed(t) && !in.refuses(t) {
			lastStop = loop.Later(lastStop, taskstate.Of(t).Stop.OrderedAt)
		}
	}
	// The tasks of a service that the user has stopped and started are all younger.
	return slices.ContainsFunc(in.Tasks, func(t *api.Task) bool {
		return t.DesiredState <= api.TaskStateRunning && !created(t).After(lastStop)
	})
}

// lastServed returns about when the last task ceased to serve, or zero if the tasks do not tell.
func lastServed(in *Input) time.Time {
	var last, replaced time.Time
	for _, t := range in.Tasks {
		switch ordered := taskstate.Of(t).Stop.OrderedAt; {
		case !passed(t):
			replaced = loop.Later(replaced, created(t))
		case !ordered.IsZero():
			last = loop.Later(last, ordered)
		default:
			last = loop.Later(last, task.Entered(t))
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
func (x *exam) outageProblem(tentative []*trouble) *problem.Problem {
	var p *problem.Problem
	switch i := slices.IndexFunc(x.replicas, func(s slot) bool { return !s.completed }); {
	case len(tentative) > 0:
		p = tentative[0].explain()
	case i < 0:
		p = x.has(problem.NoTaskServes).Since(x.Served.Lost)
	default:
		p = notServingYet(x.Input, x.replicas[i].task)
	}
	if r := x.rollout(); !r.Active() || r.IsRollback() {
		return p
	}
	if before := x.Service.PreviousSpec; before == nil || x.mayHaveUpgraded(differenceOf(before, &x.Service.Spec)) {
		return p.Add(problem.EndTheWaitWithCare)
	}
	return p.Add(problem.EndTheWait)
}

func notServingYet(in *Input, t *api.Task) *problem.Problem {
	p := in.has(problem.NoTaskServes, problem.StateOfTask.With(given{Text: NotServing(t, in.Nodes[t.NodeID], in.Now)}))
	if in.stopping(t) != nil {
		p.Add(problem.OldOneStops)
	} else if t.Status.State == api.TaskStateStarting {
		p.Add(problem.NewOneStarts)
	}
	return in.about(t, p)
}
