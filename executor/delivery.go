// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"time"

	"satld/internal/host/sockets"
	"satld/internal/util/loop"
)

const (
	// endlessDelivery limits the delivery of a task whose grace period has no end, because some
	// kernels keep a dying jail forever.
	endlessDelivery = 10 * time.Minute

	deliveryPollMin = 250 * time.Millisecond
	deliveryPollMax = 2 * time.Second
)

// networkedTask reports whether the container is a task with a network of its own.
func networkedTask(r Record) bool { return r.TaskID != "" && !r.Host }

// deliveryTime returns how long the network of a task that ended at the given time may still
// deliver what the task has sent: the rest of its grace period.
func deliveryTime(r Record, ended time.Time) time.Duration {
	if !networkedTask(r) {
		return 0
	}
	grace := r.Grace()
	if r.Phase.Stops() {
		grace = r.StopGrace
	}
	if grace < 0 {
		grace = endlessDelivery
	}
	if r.StopBy.IsZero() {
		return remaining(ended.Add(grace), grace)
	}
	return remaining(r.StopBy, grace)
}

// endTraffic removes a container whose process has ended from pools and names. If it is a task
// whose sockets still have data to send, its connections and its network stay in the background
// until that is delivered. Further calls for a run do nothing.
func (s *supervisor) endTraffic(c *Container, ended time.Time) {
	rec := c.record()
	limit := deliveryTime(rec, ended)
	handOver := networkedTask(rec) && rec.Boot == s.boot
	// A jail is about to be removed, and cannot be looked into then.
	sending := func(ctx context.Context) bool { return limit > 0 && (s.jailFirst || s.sending(ctx, rec)) }
	if !s.backends.end(context.WithoutCancel(s.bg.ctx), c, handOver, sending) {
		return
	}
	if !s.jailFirst { // a dying jail keeps its interfaces anyway
		s.remover.delivering.Store(rec.RuntimeID(), true)
	}
	delivered := make(chan struct{})
	c.mu.Lock()
	c.delivered = delivered
	c.mu.Unlock()
	s.bg.Go(func() { s.deliver(c, limit); close(delivered) })
}

// resumeDelivery continues the delivery of a task that ended under an earlier daemon.
func (s *supervisor) resumeDelivery(c *Container) {
	rec := c.record()
	if rec.State == Exited && deliveryTime(rec, rec.Finished) > 0 && len(s.networks.Attachments(rec.RuntimeID())) > 0 {
		s.endTraffic(c, rec.Finished)
	}
}

// deliver waits until an ended task has nothing left to send, at most for limit. Then it cuts the
// task's connections, and removes the interfaces that were kept for them.
func (s *supervisor) deliver(c *Container, limit time.Duration) {
	rec, by := c.record(), time.Now().Add(limit)
	id, log := rec.RuntimeID(), s.log.with(rec)
	for poll, sending := deliveryPollMin, true; sending; poll = loop.Double(poll, deliveryPollMin, deliveryPollMax) {
		if !loop.Sleep(s.bg.ctx, min(poll, time.Until(by))) {
			return
		}
		if sending = s.sending(s.bg.ctx, rec); sending && !time.Now().Before(by) {
			log.Info("grace period over: cutting the remaining connections of ended task")
			break
		}
	}
	if s.bg.ctx.Err() != nil { // the next daemon continues
		return
	}
	s.backends.remove(s.bg.ctx, c)
	if _, kept := s.remover.delivering.LoadAndDelete(id); !kept {
		return
	}
	s.bg.retry(log, "remove interfaces of ended task", func(ctx context.Context) error { return s.networks.Detach(ctx, id) })
}

// sending reports whether an ended task may have data that is not delivered yet. A jail is dying
// for as long as it has connections.
func (s *supervisor) sending(ctx context.Context, rec Record) (sending bool) {
	err := withTimeout(ctx, sampleTimeout, func(ctx context.Context) (err error) {
		if s.jailFirst {
			sending, err = s.remover.runtime.JailRemains(ctx, rec.RuntimeID())
			return err
		}
		sample, err := s.probes.networks.Sockets(ctx, rec.RuntimeID())
		sending = sample.Sending()
		return err
	})
	if err == nil {
		return sending
	}
	if ctx.Err() == nil {
		s.log.with(rec).Warn("cannot check whether ended task has data to deliver", "err", err)
	}
	return sockets.Transient(err)
}
