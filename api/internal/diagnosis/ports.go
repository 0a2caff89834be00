// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"slices"
	"strings"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/api/internal/diagnosis/internal/problem"
	"satld/internal/model/condition"
	"satld/internal/model/depends"
	"satld/internal/model/policy"
	"satld/internal/model/traits"
	"satld/internal/store/storepeek"
	"satld/internal/util/loop"
	"satld/orchestrator/task"
)

// wrongAddressLimit is how long a task may listen on a published port at an address that clients do not reach.
// Databases do so while they create their files.
const wrongAddressLimit = 30 * time.Second

// closedMatters reports whether the closed ports of a task look like a mistake, and not like ports that it
// opens on demand or does not use. r may be nil.
func (in *Input) closedMatters(t *api.Task, r *condition.Ports) bool {
	if r == nil || len(r.Closed) == 0 || traits.TaskLifetime(t).IsJob() {
		return false
	}
	// With these rights it may pass packets on, which needs no socket.
	routes := func(c string) bool { return c == "ALL" || strings.HasSuffix(c, "NET_ADMIN") }
	if c := t.Spec.GetContainer(); c != nil && slices.ContainsFunc(c.CapabilityAdd, routes) {
		return false
	}
	if in.fronted && r.Closed[0].Bound == condition.Nowhere && len(r.Instead) > 0 {
		return false // its clients may come through the other service, and advice would publish it past that
	}
	return !r.Some || r.Closed[0].Bound != condition.Nowhere || len(r.Instead) > 0
}

// refuses reports whether a task accepts clients at none of its published ports, and has no others.
func (in *Input) refuses(t *api.Task) bool {
	r := condition.Of(t).Ports
	return in.closedMatters(t, r) && !r.Some
}

// readFronted reports whether another service seems to pass requests on to this one, as a proxy does. That is one in a
// common network which publishes a port or uses this service, and which this service does not use itself.
// Only a closed port makes that matter, so it usually reads nothing.
func readFronted(in *Input, tx store.ReadTx) bool {
	if !slices.ContainsFunc(in.Tasks, func(t *api.Task) bool { return condition.Of(t).Ports != nil }) {
		return false
	}
	for other := range storepeek.EachService(tx) {
		if other.ID == in.Service.ID || other.Spec.Task.GetContainer() == nil || traits.LifetimeOf(&other.Spec).IsJob() || !inOwnNetwork(in.Service, other) {
			continue
		}
		publishes := other.Endpoint != nil && len(other.Endpoint.Ports) > 0
		if (publishes || uses(tx, other, in.Service)) && !uses(tx, in.Service, other) {
			return true
		}
	}
	return false
}

// uses reports whether a service depends on another one, or has its address.
func uses(tx store.ReadTx, from, to *api.Service) bool {
	labels := from.Spec.Annotations.Labels
	isIt := func(name string) bool {
		full, _ := fullName(tx, labels, name)
		return full == to.Spec.Annotations.Name
	}
	return slices.ContainsFunc(append(depends.Names(labels), needs(tx, from)...), isIt) || connectsTo(&from.Spec, &to.Spec) || hasHostVariable(&from.Spec, &to.Spec)
}

// closedPorts returns the trouble of a running task that does not listen where its ports lead, or noTrouble.
func closedPorts(in *Input, t *api.Task) *trouble {
	r := condition.Of(t).Ports
	if !in.closedMatters(t, r) {
		return noTrouble
	}
	since := r.Since
	if since.Before(created(t)) || since.After(in.Now) { // the clock of its node is wrong
		since = entered(t)
	}
	limit := task.StartLimit
	if r.Closed[0].Bound != condition.Nowhere {
		limit = wrongAddressLimit
	}
	end := since.Add(limit)
	// A derived start limit is a guess, and a task that has passed its probe and listens elsewhere has refuted it.
	guessed := policy.Of(t.ServiceAnnotations.Labels).Derived.Has(policy.StartLimit | policy.Recovery | policy.ReadyStartLimit)
	if !guessed || len(r.Instead) == 0 {
		end = loop.Later(end, task.StartedAt(t).Add(declaredStart(t)))
	}
	early := in.Now.Before(end)
	if early && r.Some {
		return noTrouble
	}
	return &trouble{since: since, tentative: early, explain: func() *problem.Problem { return in.about(t, closedPort(in, t)) }}
}

// closedPort explains the first of a task's closed ports.
func closedPort(in *Input, t *api.Task) *problem.Problem {
	r := condition.Of(t).Ports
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
