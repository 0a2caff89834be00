// SPDX-License-Identifier: BSD-2-Clause

package gateway

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"satld/internal/model/nodefault"
	"satld/internal/model/route"
	"satld/internal/util/loop"
)

// This file has what other parts of the daemon ask a Keeper.

// report publishes the outcome of a pass.
func (k *Keeper) report(o outcome) {
	k.mu.Lock()
	defer k.mu.Unlock()
	for label, text := range o.faults {
		if k.outcome.faults[label] != text {
			k.cfg.Log.Error("gateway cannot serve routes; retrying", "err", text)
		}
	}
	if !maps.Equal(k.outcome.faults, o.faults) {
		loop.Nudge(k.cfg.Redescribe)
	}
	k.outcome = o
	k.passed.Notify()
}

// awaitOutcome waits until a test holds for the last outcome, or ctx is done.
func (k *Keeper) awaitOutcome(ctx context.Context, holds func(outcome) bool) error {
	for {
		k.mu.Lock()
		o, passed := k.outcome, k.passed.Next()
		k.mu.Unlock()
		if holds(o) {
			return nil
		}
		if !loop.Wait(ctx, passed, -1) {
			return fmt.Errorf("gateway not updated yet: %w", ctx.Err())
		}
	}
}

// Flush waits until the gateway has all changes of the traffic table so far, or ctx is done.
func (k *Keeper) Flush(ctx context.Context) error {
	k.mu.Lock()
	k.asked++
	asked, running := k.asked, k.outcome.running
	k.mu.Unlock()
	if !running {
		return nil
	}
	loop.Nudge(k.nudge)
	return k.awaitOutcome(ctx, func(o outcome) bool { return o.asked >= asked || !o.running })
}

// Await waits until the gateway has some routes, and knows how their hosts get their certificates. The error is that
// of ctx, or else says why the gateway cannot serve them. A node without a gateway has nothing to wait for.
func (k *Keeper) Await(ctx context.Context, routes []route.Route) error {
	if k.off() || len(routes) == 0 {
		return nil
	}
	var fault string
	err := k.awaitOutcome(ctx, func(o outcome) bool {
		fault = nodefault.OfGateway(routes, func(l nodefault.Label) string { return o.faults[l] })
		return fault != "" || o.has(routes)
	})
	if fault != "" {
		return errors.New(fault)
	}
	return err
}

// AwaitChallenges is like Await for the ACME challenges of a host.
func (k *Keeper) AwaitChallenges(ctx context.Context, r route.Route) error {
	if !k.cfg.HTTP.IsValid() {
		return errors.New("the gateway of this node does not serve HTTP")
	}
	if err := k.Await(ctx, []route.Route{r}); err != nil {
		return err
	}
	return k.awaitOutcome(ctx, func(o outcome) bool {
		c := o.table.Certificates[r.Host]
		return c != nil && c.Thumbprint != ""
	})
}

// has reports whether a gateway serves some routes.
func (o outcome) has(routes []route.Route) bool {
	held := make(map[route.Route]bool)
	for _, s := range o.table.Services {
		for _, r := range s.Routes {
			held[r] = r.Plain && o.servesHTTP || o.serves && o.table.Certificates[r.Host] != nil
		}
	}
	return !slices.ContainsFunc(routes, func(r route.Route) bool { return !held[r] })
}

// Endpoints returns the tasks to which the gateway sends the requests that arrive on a port. ok is false unless it serves that port.
func (k *Keeper) Endpoints(port uint16) (endpoints []netip.AddrPort, ok bool) {
	k.mu.Lock()
	o := k.outcome
	k.mu.Unlock()
	serves := port == k.cfg.HTTP.Port() && o.servesHTTP || port == k.cfg.HTTPS.Port() && o.serves
	if !serves {
		return nil, false
	}
	for _, s := range o.table.Services {
		for _, e := range s.Endpoints {
			if e.State == route.Serving {
				endpoints = append(endpoints, e.Addr)
			}
		}
	}
	return endpoints, true
}

// ShutDown ends the gateway for as long as this daemon runs, and waits for that until ctx is done.
func (k *Keeper) ShutDown(ctx context.Context) error {
	k.mu.Lock()
	k.shutDown = true
	k.mu.Unlock()
	loop.Nudge(k.nudge)
	return k.awaitOutcome(ctx, func(o outcome) bool { return !o.running })
}

// AddLabels adds the gateway's ports and faults to the engine labels of this node.
func (k *Keeper) AddLabels(labels map[string]string) {
	var ports []string
	for _, addr := range []netip.AddrPort{k.cfg.HTTP, k.cfg.HTTPS} {
		if addr.IsValid() {
			ports = append(ports, strconv.Itoa(int(addr.Port())))
		}
	}
	labels[route.EngineLabel] = cmp.Or(strings.Join(ports, " "), route.Off)
	k.mu.Lock()
	defer k.mu.Unlock()
	for label, text := range k.outcome.faults {
		label.Set(labels, text)
	}
}
