// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"context"
	"errors"
	"slices"
	"time"

	"satld/internal/util/loop"
	"satld/traffic/redirect"
)

// cutter cuts the connections that removed backends still have. It works in the
// background, one Cut at a time, so that no change of the pools waits for it,
// however many connections there are.
//
// Connections are cut twice, the second time after the next audit: a packet that
// was processed during the change may have created new state after the first cut.
type cutter struct {
	table   *Table
	pending []redirect.Flow // to be cut for the first time
	once    []redirect.Flow // cut once; the next audit moves them to again
	again   []redirect.Flow // to be cut for the second time

	running *runningCut   // nil if there is none
	backoff time.Duration // 0 after a success
	retryAt time.Time
}

// runningCut is a call of Redirector.Cut.
type runningCut struct {
	cancel         context.CancelFunc
	done           chan error
	rules          redirect.Rules // at its start
	pending, again []redirect.Flow
}

// harms reports whether the cut would hit the connections of an endpoint that rules add.
func (r *runningCut) harms(rules redirect.Rules) bool {
	gained, revived := gainingPorts(r.rules, rules), revives(r.rules, rules)
	harms := func(f redirect.Flow) bool {
		switch {
		case f.Virtual != nil:
			return revived
		case f.Lost.IsValid():
			return len(gained) > 0
		}
		return gained[spanOf(f.Key)]
	}
	return (revived || len(gained) > 0) && (slices.ContainsFunc(r.pending, harms) || slices.ContainsFunc(r.again, harms))
}

// done returns a channel with the result of the running Cut.
func (c *cutter) done() <-chan error {
	if c.running == nil {
		return nil
	}
	return c.running.done
}

// start begins a Cut if there is anything to cut and none is running.
func (c *cutter) start(ctx context.Context, rules redirect.Rules, now time.Time) {
	if c.running != nil || len(c.pending)+len(c.again) == 0 || now.Before(c.retryAt) {
		return
	}
	ctx, cancel := context.WithCancel(ctx)
	run := &runningCut{cancel: cancel, done: make(chan error, 1), rules: rules, pending: c.pending, again: c.again}
	c.running, c.pending, c.again = run, nil, nil
	go func() {
		flows := refresh(slices.Concat(run.pending, run.again), rules)
		for i := range flows {
			flows[i].Again = len(run.pending) == 0
		}
		err := c.table.cfg.Redirector.Cut(ctx, flows)
		if virtual := len(flows) > 0 && flows[0].Virtual != nil; virtual && c.table.cfg.Addresses != nil {
			c.table.cfg.Addresses.Used(flows[0].Virtual.Used())
		}
		run.done <- err
	}()
}

// yield must be called before rules are written. If they have a new endpoint on one of its ports, it
// stops the running Cut, which does not know that endpoint and would cut its
// connections too. The flows of that Cut become pending again.
func (c *cutter) yield(rules redirect.Rules) {
	if c.running == nil || !c.running.harms(rules) {
		return
	}
	c.running.cancel()
	if err := <-c.running.done; err == nil {
		c.succeeded()
	} else {
		c.putBack()
	}
}

// finish handles the result of the running Cut.
func (c *cutter) finish(ctx context.Context, err error) {
	c.running.cancel()
	if err == nil {
		c.succeeded()
		return
	}
	c.putBack()
	c.backoff = loop.Double(c.backoff, firstBackoff, maxBackoff)
	c.retryAt = time.Now().Add(c.backoff)
	switch log := c.table.log.With("err", err, "retry", c.backoff); {
	case ctx.Err() != nil: // the daemon stops
	case timedOut(err):
		log.Warn("cutting connections of removed backends takes long; retrying")
	default:
		log.Error("cannot cut connections of removed backends; retrying")
		c.table.progress.failed(cutting, err)
	}
}

func (c *cutter) succeeded() {
	c.once = append(c.once, c.running.pending...)
	c.running, c.backoff = nil, 0
	c.table.progress.succeeded(cutting)
}

// putBack makes the flows of the running Cut pending again.
func (c *cutter) putBack() {
	c.pending, c.again = append(c.running.pending, c.pending...), append(c.running.again, c.again...)
	c.running = nil
}

// repeat schedules the second cut of all that was cut once.
func (c *cutter) repeat() { c.again, c.once = append(c.again, c.once...), nil }

// timedOut reports whether err says that time ran out. Such a Cut has done part of
// its work, and the packet filter is not at fault.
func timedOut(err error) bool {
	var timeout interface{ Timeout() bool }
	return errors.As(err, &timeout) && timeout.Timeout()
}
