// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"cmp"
	"maps"
	"slices"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/api/internal/diagnosis/internal/problem"
	"satld/cluster/sitecerts"
	"satld/internal/model/condition"
	"satld/internal/model/nodefault"
	"satld/internal/model/route"
	"satld/internal/util/loop"
	"satld/swarmspec"
)

func routeURLs(in *Input) (urls []string) {
	for _, r := range route.Of(in.labels()) {
		urls = append(urls, r.String())
	}
	return urls
}

func readCertificates(in *Input, tx store.ReadTx) (all []sitecerts.Record, err error) {
	for _, r := range route.Of(in.labels()) {
		if r.Plain || slices.ContainsFunc(all, func(c sitecerts.Record) bool { return c.Host == r.Host }) {
			continue
		}
		c, err := sitecerts.Get(tx, r.Host)
		if err != nil {
			return all, err
		}
		all = append(all, c)
	}
	return all, nil
}

// failingRoute applies to a service whose tasks serve, although clients of a route do not reach them, or soon will not.
func failingRoute(in *Input) *trouble {
	if !route.In(in.labels()) || !slices.ContainsFunc(in.Tasks, in.serves) {
		return nil
	}
	p := firstOf(in, missingGateway, unreachableTask, missingCertificate, expiringCertificate)
	if p == nil {
		return nil
	}
	return troubleWith(p.Since(loop.Earlier(loop.Later(p.At, swarmspec.Time(in.Service.Meta.CreatedAt)), in.Now)))
}

// readyNodes returns the nodes that are up, by name.
func (in *Input) readyNodes() []*api.Node {
	nodes := slices.DeleteFunc(slices.Collect(maps.Values(in.Nodes)), func(n *api.Node) bool {
		return n.Status.State != api.NodeStatus_READY || swarmspec.ShutsDown(n) || swarmspec.EngineLabel(n, swarmspec.AddrLabel) == ""
	})
	slices.SortFunc(nodes, func(a, b *api.Node) int { return cmp.Compare(in.Host(a.ID), in.Host(b.ID)) })
	return nodes
}

func missingGateway(in *Input) *problem.Problem {
	routes := route.Of(in.labels())
	for _, n := range in.readyNodes() {
		f := given{Node: in.Host(n.ID), Text: nodefault.OfGateway(routes, func(l nodefault.Label) string { return swarmspec.EngineLabel(n, string(l)) })}
		switch {
		case f.Text != "":
			return in.has(problem.GatewayFails.With(f)).Since(swarmspec.Time(n.Meta.UpdatedAt))
		case swarmspec.EngineLabel(n, route.EngineLabel) == "":
			return in.has(problem.NoGateway.With(f)).Since(swarmspec.Time(n.Meta.UpdatedAt))
		}
	}
	return nil
}

// unreachableTask applies to tasks that got their first route on a single node, which others have joined since.
func unreachableTask(in *Input) *problem.Problem {
	reachable := func(t *api.Task) bool { return in.serves(t) && swarmspec.InOverlay(t) }
	if len(in.readyNodes()) < 2 || !in.rollout().Settled() || slices.ContainsFunc(in.Tasks, reachable) {
		return nil
	}
	return in.has(problem.NodeLocalTasks).Since(in.updatedAt())
}

func missingCertificate(in *Input) *problem.Problem {
	for _, c := range in.certificates {
		if c.Failure != "" && (c.PEM == nil || c.StandIn()) {
			return in.has(problem.NoCertificate.With(certificateFacts(c))).Lead(dnsAdvice(c)...).Since(c.FailingSince)
		}
	}
	return nil
}

func expiringCertificate(in *Input) *problem.Problem {
	for _, c := range in.certificates {
		switch f := certificateFacts(c); {
		case c.PEM == nil, in.Now.Before(c.WarnAt()):
		case c.Failure != "":
			return in.has(problem.Expiring.With(f), problem.RenewalFailure.With(f)).Lead(dnsAdvice(c)...).Since(c.WarnAt())
		case c.Source == sitecerts.FromSecret && c.Thumbprint == "":
			f.Source = c.Origin
			return in.has(problem.Expiring.With(f), problem.RenewSecret.With(f)).Since(c.WarnAt())
		default:
			return in.has(problem.Expiring.With(f)).Since(c.WarnAt())
		}
	}
	return nil
}

func failingRenewals(x *exam) (all remarks) {
	for _, c := range x.certificates {
		if c.Failure != "" && c.PEM != nil && !c.StandIn() && x.Now.Before(c.WarnAt()) {
			all = append(all, x.has(problem.RenewalFails.With(certificateFacts(c))).Lead(dnsAdvice(c)...))
		}
	}
	return all
}

func certificateFacts(c sitecerts.Record) given {
	return given{Names: []string{c.Host}, Text: c.Failure, Until: c.NotAfter}
}

func dnsAdvice(c sitecerts.Record) []problem.Statement {
	if !c.Unreached {
		return nil
	}
	return []problem.Statement{problem.ReachCluster.With(certificateFacts(c))}
}

// nameRoutePort returns the advice for a task that listens on other ports than the one which its routes lead to.
func nameRoutePort(open []uint16) problem.Statement {
	if len(open) > 1 { // one of them may be for its administration
		return problem.ChooseRoutePort
	}
	return problem.UseRoutePort.With(given{Target: open[0]})
}

// closedRoute explains why nothing accepts the clients of a task's routes.
func closedRoute(in *Input, closed condition.ClosedPort, open []uint16) *problem.Problem {
	f := given{Closed: closed, Port: closed.Target, Ports: open}
	switch {
	case closed.Bound != condition.Nowhere:
		return in.has(problem.RouteWrongAddress.With(f))
	case closed.Target == 0 && len(open) > 1:
		return in.has(problem.RoutePortUnclear.With(f), problem.ChooseRoutePort)
	case closed.Target == 0:
		return in.has(problem.RouteWithoutServer)
	case len(open) == 0:
		return in.has(problem.RouteClosed.With(f))
	}
	return in.has(problem.RouteWrongTarget.With(f), nameRoutePort(open))
}
