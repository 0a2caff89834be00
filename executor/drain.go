// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"time"

	"satld/healthcheck"
)

// leave takes a withdrawn task from its clients before a planned stop: it drains the task, and
// hands its addresses over to its service. The task keeps running while a packet filter may still
// send it connections, but the two waits for that take at most healthcheck.PoolWait together.
func (s *supervisor) leave(ctx context.Context, c *Container, o stopOptions, done <-chan struct{}) (ended bool, err error) {
	rec := c.record()
	if !o.planned || !rec.StopBy.IsZero() {
		return false, nil
	}
	patience := healthcheck.PoolWait
	if !rec.HandedOver {
		if rec.DrainBy.IsZero() {
			begun := time.Now()
			s.backends.confirm(ctx, c, done, patience)
			patience -= time.Since(begun)
		}
		if ended, err := s.drain(ctx, c, o, done); ended || err != nil {
			return ended, err
		}
		s.records.updateAsync(c, func(r *Record) { r.HandedOver = true })
		s.backends.handOver(c)
	}
	s.backends.confirm(ctx, c, done, patience)
	return pause(ctx, done, 0)
}

// drain waits between the withdrawal and the hand-over, for clients that still know the task.
func (s *supervisor) drain(ctx context.Context, c *Container, o stopOptions, done <-chan struct{}) (ended bool, err error) {
	if ended, err := pause(ctx, done, 0); ended || err != nil || o.drain <= 0 {
		return ended, err
	}
	rec := c.record()
	by := rec.DrainBy
	if by.IsZero() {
		by = time.Now().Add(o.drain)
		s.records.updateAsync(c, func(r *Record) { r.DrainBy = by })
	}
	rest := remaining(by, o.drain)
	s.log.with(rec).Info("draining", "for", rest.String())
	return pause(ctx, done, rest)
}

// pause waits for d, and reports whether the run is done or ctx has ended.
func pause(ctx context.Context, done <-chan struct{}, d time.Duration) (ended bool, err error) {
	wait(ctx, done, max(d, 0))
	select {
	case <-done:
		return true, nil
	default:
		return false, ctx.Err()
	}
}
