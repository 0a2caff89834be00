// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"slices"

	"github.com/moby/swarmkit/v2/api"

	"satld/api/internal/diagnosis/internal/problem"
	"satld/internal/model/condition"
	"satld/orchestrator/task"
)

func (in *Input) refuses(t *api.Task) bool { return task.Refuses(t, in.fronted) }

// closedPorts returns the trouble of a running task that does not listen where its ports lead, or noTrouble.
func closedPorts(in *Input, t *api.Task) *trouble {
	if !task.ClosedPortsMatter(t, in.fronted) {
		return noTrouble
	}
	since, due := task.ClosedSince(t, in.Now)
	early := in.Now.Before(due)
	if early && !in.refuses(t) {
		return noTrouble
	}
	return &trouble{since: since, tentative: early, explain: func() *problem.Problem { return in.about(t, closedPort(in, t)) }}
}

// closedPort explains the first of a task's closed ports.
func closedPort(in *Input, t *api.Task) *problem.Problem {
	r := condition.Of(t).Ports
	if i := slices.IndexFunc(r.Closed, condition.ClosedPort.OfRoute); i >= 0 {
		return closedRoute(in, r.Closed[i], r.Instead)
	}
	first := r.Closed[0]
	p, f := in.has(), given{Closed: first, Port: first.Target, Target: first.Published, Ports: r.Instead}
	switch {
	case first.Bound != condition.Nowhere:
		p.Add(problem.WrongAddress.With(f))
	case len(r.Instead) == 0:
		p.Add(problem.PortClosed.With(f))
	case first.Proto == "tcp" && leadingTo(specPorts(t), first.Target) != nil:
		p.Add(problem.WrongTarget.With(f)).Add(useOpenPort(t, first.Target, r.Instead)...)
	default:
		p.Add(problem.WrongTarget.With(f), problem.Retarget.With(f))
	}
	if p.Is(problem.WrongTarget) {
		p.OtherPorts = r.Instead
	}
	for _, other := range r.Closed[1:] {
		p.Add(problem.AlsoClosed.With(given{Closed: other}))
	}
	return p
}
