// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"slices"
	"time"

	"satld/healthcheck/taskhealth"
	"satld/internal/util/loop"
)

const (
	// portSettles is how long a port must be the only one until routes lead to it. A server may open one for its
	// administration a moment before that for its clients.
	portSettles = time.Second
	// The pause between two looks is a tenth of the time so far, between these.
	quickestPortLook, slowestPortLook = 50 * time.Millisecond, 5 * time.Second
	// firstEphemeralPort is where the ports begin that runtimes and debuggers open for themselves.
	firstEphemeralPort = 32768
)

// seekPort finds the port for the routes of a task among those that it listens on, until ctx ends.
func (r *run) seekPort(ctx context.Context) {
	sampler, begun := r.probes.newSampler(r.c.record()), time.Now()
	var candidate uint16
	since := begun
	for ok := true; ok; ok = loop.Sleep(ctx, min(max(time.Since(begun)/10, quickestPortLook), slowestPortLook)) {
		sight := sampler.Look(ctx, taskhealth.Look{At: taskhealth.Ports})
		if sight.Reading != taskhealth.Read {
			continue
		}
		if only := onlyServerPort(sight.Ports); only != candidate {
			candidate, since = only, time.Now()
		}
		if rec := r.c.record(); rec.SeeksPort() && candidate != rec.Routing.FoundPort && time.Since(since) >= portSettles {
			r.records.updateAsync(r.c, func(rec *Record) { rec.Routing.FoundPort = candidate })
			r.backends.updateStanding(r.ctx, r.c) // this has ended ctx
		}
	}
}

// awaitRoutePort implements probe.Target.RoutePort. A probe must not report a port as closed that has only yet to settle.
func (c *Container) awaitRoutePort(ctx context.Context) uint16 {
	ctx, cancel := context.WithTimeout(ctx, portSettles+portSettles/2)
	defer cancel()
	for {
		rec, changed := c.watch()
		if port := rec.RoutePort(); port != 0 || !rec.SeeksPort() || !loop.Wait(ctx, changed, -1) {
			return port
		}
	}
}

// onlyServerPort returns the one port among some that may be meant for clients, or 0.
func onlyServerPort(listening []uint16) uint16 {
	ports := slices.Compact(slices.Sorted(slices.Values(listening)))
	if len(ports) == 1 || len(ports) > 1 && ports[0] < firstEphemeralPort && ports[1] >= firstEphemeralPort {
		return ports[0]
	}
	return 0
}
