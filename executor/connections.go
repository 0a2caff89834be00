// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"time"

	"satld/executor/internal/outlier"
	"satld/executor/internal/stop"
	"satld/internal/host/sockets"
	"satld/internal/model/condition"
	"satld/internal/util/loop"
	"satld/network"
	"satld/traffic"
	"satld/traffic/redirect"
)

const (
	// resampleAfter is the pause after a sample of sockets has failed.
	resampleAfter = 2 * time.Second
	// resetAttempts is small, because a lost machine may return, and new connections to it must stay.
	resetAttempts = 3
)

// losesClients reports whether a task's open connections may have to be closed. The sockets of one in the host's
// network cannot be told from others.
func losesClients(r Record) bool {
	if r.TaskID == "" || r.Host || r.KeepConnections {
		return false
	}
	return r.Failing != "" && r.Lasting || r.Condition(false).Unhealthy()
}

// moveClients closes the connections of a task whenever it is withdrawn or ejected while another one serves, until ctx
// ends. They are closed in the task's own network stack, which all of them reach, through whichever node or address.
func (r *run) moveClients(ctx context.Context) {
	var alone time.Time  // when it was last withdrawn, and no other task served, even out of reach
	needed := time.Now() // when no other task last had its share
	done := false        // clients that still connect want this very task
	queued := false      // it may still work off requests
	pruned := false      // its unused connections are closed
	for ok := true; ok; ok = loop.Sleep(ctx, 2*outlier.SampleEvery) {
		queued = r.mayHaveQueue(queued)
		switch withdrawn, replaced := r.standing(); {
		case !replaced:
			done, pruned, needed = false, false, time.Now()
			if withdrawn && !r.backends.othersServe(r.c.record()) {
				alone = time.Now()
			}
		case queued && time.Since(needed) < condition.Patience:
			// Its clients would overload the others, and never return.
			if !pruned && r.c.record().Load == condition.Stalled && time.Since(needed) >= traffic.RecoveryGrace {
				pruned = true
				r.closeUnused(ctx)
			}
		case !done && time.Since(alone) >= traffic.RecoveryGrace:
			if err := r.closeConnections(ctx); err != nil && ctx.Err() == nil {
				r.log.with(r.c.record()).Warn("cannot close connections of withdrawn task", "err", err)
			}
			_, done = r.standing()
		}
	}
}

// mayHaveQueue reports whether the task is busy, or may be because the other tasks are or because it is new. before is the last
// result: a task that becomes calm later, such as its successor, says nothing about that queue.
func (r *run) mayHaveQueue(before bool) bool {
	rec := r.c.record()
	if rec.NoQueue {
		return false
	}
	choice := r.backends.choice(rec)
	if choice.Load == condition.Stalled {
		return before || !choice.BesideCalm || rec.MayBeCold()
	}
	return choice.Load == condition.Busy
}

// standing reports whether the task is out of traffic for its health, and whether other tasks then have its share.
func (r *run) standing() (withdrawn, replaced bool) {
	rec := r.c.record()
	choice := r.backends.choice(rec)
	withdrawn = choice.Broken() || rec.Condition(false).Unhealthy() // also while it is stopping or unready
	return withdrawn, withdrawn && choice.Replaced && !keepsClients(choice, rec)
}

// keepsClients reports whether a task that is left out works, and is the last one behind a published port or in an overlay
// network. A bridge does not count, because tasks on other nodes are never in it.
func keepsClients(choice condition.Choice, rec Record) bool {
	return choice.Load != condition.Stalled && slices.ContainsFunc(choice.Keeps, func(p condition.Pool) bool {
		overlay := func(e Endpoint) bool { return e.NetworkID == p.NetworkID && e.Addr.IsValid() }
		return p.NetworkID == "" || slices.ContainsFunc(rec.Endpoints, overlay)
	})
}

// closeConnections closes each connection when outlier.Closer says so, until its limit or until the task is needed again.
func (r *run) closeConnections(ctx context.Context) error {
	rec := r.c.record()
	closer, closed := outlier.Closer{Since: time.Now(), Limit: stop.DrainLimit}, 0
	if !rec.DrainFollows {
		closer.Limit = rec.Drain
	}
	defer func() {
		if closed > 0 {
			r.log.with(rec).Info("closed connections of withdrawn task", "count", closed)
		}
	}()
	for {
		clients, err := r.clients(ctx, rec)
		_, replaced := r.standing()
		if replaced && sockets.Transient(err) && loop.Sleep(ctx, resampleAfter) {
			r.log.with(rec).Warn("cannot list connections of withdrawn task; retrying", "err", err)
			continue
		}
		if err != nil || !replaced {
			return err
		}
		closer.Busy = r.c.record().Load == condition.Busy
		due, last := closer.Due(clients, time.Now())
		if closed += len(due); len(due) > 0 {
			err = r.probes.networks.Drop(ctx, rec.RuntimeID(), due)
		}
		wait := outlier.SampleEvery
		if len(clients) == 0 {
			wait *= 8 // on FreeBSD a sample starts processes
		}
		if !closer.Busy {
			wait = min(wait, time.Until(closer.Since.Add(closer.Limit)))
		}
		if err != nil || last || !loop.Sleep(ctx, wait) {
			return err
		}
	}
}

// closeUnused closes the connections that are no part of the task's load. Their next request would hang with it.
func (r *run) closeUnused(ctx context.Context) {
	rec := r.c.record()
	clients, err := r.clients(ctx, rec)
	unused := slices.DeleteFunc(clients, func(c sockets.Conn) bool { return !outlier.Unused(c, condition.Patience) })
	if len(unused) > 0 {
		err = r.probes.networks.Drop(ctx, rec.RuntimeID(), unused)
	}
	if err != nil && ctx.Err() == nil {
		r.log.with(rec).Warn("cannot close unused connections of withdrawn task", "err", err)
	}
}

// clients samples the task's sockets, and returns the connections of its clients. The traffic table gets its listeners.
func (r *run) clients(ctx context.Context, rec Record) ([]sockets.Conn, error) {
	sample, err := r.probes.networks.Sockets(ctx, rec.RuntimeID())
	if err != nil {
		return nil, err
	}
	r.backends.traffic.SetListeners(rec.ID, sample.Listeners)
	return slices.DeleteFunc(sample.Conns, func(c sockets.Conn) bool { return !r.isClient(r.c, rec, c) }), nil
}

// isClient reports whether a connection could as well lead to another task. That of a probe or of a task of the same service
// could not.
func (s *supervisor) isClient(ctr *Container, rec Record, c sockets.Conn) bool {
	published := slices.ContainsFunc(rec.Ports, func(p redirect.Port) bool { return p.Proto == "tcp" && p.Target == c.Local.Port() })
	_, probe := ctr.probing.Load(c.Remote)
	return (c.Inbound || published) && !c.Closed && !probe && !s.backends.traffic.HasAddr(rec.ServiceID, c.Remote.Addr())
}

// noteProbe implements probe.Target.Opened.
func (c *Container) noteProbe(from net.Addr) (closed func()) {
	tcp, _ := from.(*net.TCPAddr)
	end := netip.AddrPortFrom(tcp.AddrPort().Addr().Unmap(), tcp.AddrPort().Port())
	c.probing.Store(end, true)
	c.probesOpened.Add(1)
	return func() { c.probing.Delete(end) }
}

// ResetConnections implements traffic.Config.Lost.
func (e *Executor) ResetConnections(to []netip.Addr) {
	s := e.taskExecutor.supervisor
	e.bg.Go(func() {
		left := s.registry.all()
		for range resetAttempts {
			left = s.resetConnections(left, to)
			if len(left) == 0 || !loop.Sleep(e.bg.ctx, resampleAfter) {
				return
			}
		}
	})
}

// resetConnections resets the connections of containers to some addresses. It returns the containers that are worth a retry.
func (s *supervisor) resetConnections(of []*Container, to []netip.Addr) (failed []*Container) {
	for _, c := range of {
		rec := c.record()
		neighbour := func(a network.Attachment) bool { return slices.ContainsFunc(to, a.Addr.Contains) }
		if !rec.State.Live() || !slices.ContainsFunc(s.networks.Attachments(rec.RuntimeID()), neighbour) {
			continue
		}
		err := withTimeout(s.bg.ctx, sampleTimeout, func(ctx context.Context) error {
			sample, err := s.probes.networks.Sockets(ctx, rec.RuntimeID())
			lost := slices.DeleteFunc(sample.Conns, func(c sockets.Conn) bool { return c.Closed || !slices.Contains(to, c.Remote.Addr()) })
			if len(lost) == 0 {
				return err
			}
			return s.probes.networks.Drop(ctx, rec.RuntimeID(), lost)
		})
		if err != nil && s.bg.ctx.Err() == nil {
			s.log.with(rec).Warn("cannot reset connections to a lost machine", "err", err)
		}
		if sockets.Transient(err) {
			failed = append(failed, c)
		}
	}
	return failed
}
