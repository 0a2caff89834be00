// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"net/netip"
	"slices"
	"time"

	"satld/healthcheck"
	"satld/internal/loop"
	"satld/internal/sockets"
	"satld/network"
	"satld/traffic"
)

const (
	// quietTime is how long a draining task must be unused until its clients count as gone. It
	// allows for a client that sends a request every two seconds.
	quietTime = 3 * time.Second
	drainPoll = time.Second
	// datagramTime is how long a server of UDP is watched at least: its sockets do not show when
	// it was last used.
	datagramTime = 500 * time.Millisecond

	// After the hand-over, the stop signal waits until the task has been unused for settleQuiet,
	// but at most for settleBound. A server that shuts down drops the connections that it has not
	// accepted, or whose requests it has not read.
	settleQuiet = 250 * time.Millisecond
	settleBound = 2 * time.Second

	sampleTimeout = 5 * time.Second
)

// sampler is implemented by Networks that can look at a container's sockets.
type sampler interface {
	Sockets(ctx context.Context, containerID string) (sockets.Sample, error)
}

var _ sampler = (*network.Manager)(nil)

// listenerTable is a traffic system that hands over the ports that a task listens on.
type listenerTable interface {
	SetListeners(containerID string, listeners []netip.AddrPort)
}

var _ listenerTable = (*traffic.Table)(nil)

// departure takes a withdrawn task from its clients before a planned stop. All its waits end
// with the run.
type departure struct {
	*supervisor
	c        *Container
	done     <-chan struct{}
	sampler  sampler // nil if the task's sockets cannot be sampled
	audience audience
}

// leave drains a task, and hands its addresses over to its service. The task keeps running while
// a packet filter may still send it connections, but the two waits for that take at most
// healthcheck.PoolWait together.
func (s *supervisor) leave(ctx context.Context, c *Container, o stopOptions, done <-chan struct{}) (ended bool, err error) {
	rec := c.record()
	if !rec.StopBy.IsZero() || !rec.CommandAt.IsZero() {
		return false, nil
	}
	if !o.planned {
		if s.jailFirst && rec.TaskID != "" {
			s.newDeparture(c, done).sample(ctx) // for its ports
		}
		s.backends.awaitTakeover(ctx, rec)
		return false, nil
	}
	d := s.newDeparture(c, done)
	patience := healthcheck.PoolWait
	if rec.DrainBy.IsZero() {
		begun := time.Now()
		s.backends.confirm(ctx, c, done, patience)
		patience -= time.Since(begun)
	}
	if !rec.HandedOver && d.drain(ctx, o) {
		s.records.updateAsync(c, func(r *Record) { r.HandedOver = true })
		s.backends.handOver(c)
	}
	if c.record().HandedOver {
		s.backends.confirm(ctx, c, done, patience)
		d.sample(ctx)
		d.follow(ctx, settleQuiet, settleQuiet, time.Now().Add(settleBound))
	}
	if loop.Closed(done) {
		return true, nil
	}
	return false, ctx.Err()
}

func (s *supervisor) newDeparture(c *Container, done <-chan struct{}) *departure {
	rec := c.record()
	d := &departure{supervisor: s, c: c, done: done, audience: audience{ignored: rec.ignoredConns()}}
	if !rec.Host { // its sockets are among those of the host, and no name leads to it
		d.sampler, _ = s.networks.(sampler)
	}
	d.audience.networks = slices.DeleteFunc(s.networks.Attachments(rec.runtimeID()), func(a network.Attachment) bool {
		e, _ := rec.endpoint(a.NetworkID)
		return e.Ingress
	})
	return d
}

// drain waits for clients that still know the task: for the fixed time, and then while they use
// it. It reports whether the task is to be handed over now.
func (d *departure) drain(ctx context.Context, o stopOptions) (handOver bool) {
	if !d.pause(ctx, 0) {
		return false
	}
	rec := d.c.record()
	by := rec.DrainBy
	if by.IsZero() {
		by = time.Now().Add(o.drain)
		d.records.updateAsync(d.c, func(r *Record) { r.DrainBy = by })
	}
	rest := min(time.Until(by), o.drain) // the clock may have been set back
	if by = time.Now().Add(rest); rest > 0 {
		d.log.with(rec).Info("draining", "for", rest.String())
	}
	begun := by.Add(-o.drain)
	d.pause(ctx, rest-quietTime)
	d.sample(ctx)
	if o.follow && d.audience.last.Datagrams > 0 {
		by = loop.Later(by, begun.Add(datagramTime))
	}
	if rest := time.Until(by); rest > 0 {
		d.pause(ctx, rest)
		d.sample(ctx)
	}
	if o.follow {
		d.awaitClients(ctx, begun.Add(healthcheck.DrainBound))
	}
	if !d.pause(ctx, 0) {
		return false
	}
	// pf keeps a direct connection on the task only if it has seen one of its packets during the
	// drain. The hand-over would reset the others, which is worth it only for new clients.
	if d.jailFirst && d.audience.silentSince(begun) && time.Since(d.audience.arrived) >= quietTime {
		d.log.with(rec).Info("task has idle connections: hand-over postponed until it has ended")
		return false
	}
	return true
}

// awaitClients waits until the clients have left the task, at most until bound.
func (d *departure) awaitClients(ctx context.Context, bound time.Time) {
	rec := d.c.record()
	if rec.InUse { // an earlier call saw clients, and the counters that it read are lost
		d.audience.used = time.Now()
	}
	if !d.inUse(quietTime) {
		return
	}
	d.records.updateAsync(d.c, func(r *Record) { r.InUse = true })
	log, begun := d.log.with(rec), time.Now()
	log.Info("draining until clients have left", "at_most", remaining(bound, healthcheck.DrainBound).String())
	d.follow(ctx, quietTime, drainPoll, bound)
	log.Info("drained", "took", time.Since(begun).String(), "in_use", d.inUse(quietTime))
}

// follow samples the task every poll while it is in use, at most until bound.
func (d *departure) follow(ctx context.Context, quiet, poll time.Duration, bound time.Time) {
	for time.Now().Before(bound) && d.inUse(quiet) && d.pause(ctx, min(poll, time.Until(bound), time.Until(d.audience.leavesAt(quiet)))) {
		d.sample(ctx)
	}
}

// inUse reports whether the task has clients that can leave it. If no other task of its service
// serves, they have nowhere to go, and waiting would only delay a removal or a successor.
func (d *departure) inUse(quiet time.Duration) bool {
	return d.sampler != nil && d.audience.leavesAt(quiet).After(d.audience.sampled) && d.backends.served(d.c.record().ServiceID)
}

// sample looks at the task's sockets. After a failure the stop continues as if it had no clients.
func (d *departure) sample(ctx context.Context) {
	if d.sampler == nil || !d.pause(ctx, 0) {
		return
	}
	rec := d.c.record()
	limited, cancel := context.WithTimeout(ctx, sampleTimeout)
	defer cancel()
	s, err := d.sampler.Sockets(limited, rec.runtimeID())
	if err == nil {
		d.audience.observe(s, time.Now())
		if table, ok := d.backends.traffic.(listenerTable); ok {
			table.SetListeners(rec.ID, s.Listeners)
		}
	} else if d.sampler = nil; d.pause(ctx, 0) {
		d.log.with(rec).Warn("cannot look for clients of task; not waiting for them", "err", err)
	}
}

// pause waits for the given time. It returns false if the run is done or ctx has ended.
func (d *departure) pause(ctx context.Context, length time.Duration) bool {
	if length > 0 {
		loop.Wait(ctx, d.done, length)
	}
	return !loop.Closed(d.done) && ctx.Err() == nil
}
