// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"cmp"
	"context"
	"net/netip"
	"slices"

	"satld/internal/model/condition"
	"satld/internal/model/route"
	"satld/internal/util/loop"
	"satld/traffic/redirect"
)

// Changed returns a channel that is closed at the next change of a backend of any node.
func (t *Table) Changed() <-chan struct{} { return t.anyChanged.Next() }

// AwaitComplete waits until the table has the backends of this node, and those of the others or has had the time to.
// It reports false if ctx is done first.
func (t *Table) AwaitComplete(ctx context.Context) bool {
	return loop.Wait(ctx, t.settled, -1) && loop.Wait(ctx, t.namesComplete, -1)
}

// RoutePool returns the tasks of a service as the gateway needs them.
func (t *Table) RoutePool(serviceID string) route.Pool {
	t.mu.Lock()
	records := slices.Clone(t.catalogue.byGroup[serviceID])
	t.mu.Unlock()
	// A task's node may report it as serving before the store has its port. That is nearly always the port of the others.
	var usualPort uint16
	for _, r := range sortRecords(records) {
		usualPort = cmp.Or(usualPort, r.RoutePort)
	}
	pool := route.Pool{Down: len(records) > 0}
	for _, r := range records {
		pool.Down = pool.Down && !mayServeSoon(r.choice)
		e, reachable := t.routeEndpoint(r)
		port := cmp.Or(r.RoutePort, usualPort)
		if reachable && port != 0 {
			state := routeState(r.choice, e.pool())
			pool.Endpoints = append(pool.Endpoints, route.Endpoint{ContainerID: r.ContainerID, Addr: netip.AddrPortFrom(e.Addr, port), State: state})
			pool.Down = pool.Down && state != route.Serving
		}
	}
	return pool
}

// routeEndpoint returns the address at which the gateway reaches a task. The service's own overlay networks come before
// the ingress network, because they may be encrypted. The host has no address in a LAN's network.
func (t *Table) routeEndpoint(r *record) (best Endpoint, found bool) {
	for _, e := range r.Endpoints {
		overlay := r.Remote || t.cfg.Network != nil && t.cfg.Network(e.NetworkID).Overlay
		if overlay && !e.Nameless {
			return e, true
		}
		if !found || overlay {
			best, found = e, true
		}
	}
	return best, found
}

// mayServeSoon reports whether a task serves, or its state shows that a task is being started or replaced.
func mayServeSoon(c condition.Choice) bool {
	return c.Named() || !c.Traffic.Passed() || c.Stop != condition.Live || c.Reason.GivesWay()
}

// routeState returns what the gateway does with the requests of a task.
func routeState(c condition.Choice, p condition.Pool) route.State {
	// The requests of an overloaded service would only overload its other tasks.
	mayHaveQueue := c.Load == condition.Busy || c.Load == condition.Stalled && !c.BesideCalm
	switch {
	case c.In(p):
		return route.Serving
	case c.Lost():
		return route.Lost
	case c.Broken() && !mayHaveQueue:
		return route.Failing
	}
	return route.Draining
}

// Publisher returns the name of a service or container that publishes a TCP port on an address, or "". One that has
// only a single address leaves the others free. stopping means that all containers with the port are about to end.
func (t *Table) Publisher(addr netip.AddrPort) (name string, stopping bool) {
	takes := func(p redirect.Port) bool {
		return p.Published == addr.Port() && p.Proto == "tcp" && (p.Key().AnyHost() || p.HostIP == addr.Addr())
	}
	stays := false
	for _, r := range t.records() {
		if !slices.ContainsFunc(r.Ports, takes) {
			continue
		}
		if own := cmp.Or(r.ServiceName, r.Name); name == "" || own < name {
			name = own
		}
		stays = stays || r.choice.Stop == condition.Live
	}
	return name, name != "" && !stays
}
