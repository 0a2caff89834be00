// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"satld/executor/internal/stop"
	"satld/healthcheck/taskhealth"
	"satld/internal/util/loop"
	"satld/jail"
)

// run is the state of the goroutine that owns one run of a container. It alone carries out the judge's actions, asks the
// leader, and takes the steps of a stop. What may block for long runs beside it, and sends it the outcome.
type run struct {
	*supervisor
	c    *Container
	ctx  context.Context // ends with the process
	done <-chan struct{}

	facts       taskhealth.Facts // as the judge of its health has last been told
	unpublished bool             // an action has changed its standing
	publishing  <-chan struct{}  // closed when that is published; nil afterwards
	ejected     bool             // as was last announced

	stop         stop.State
	interrupt    context.CancelFunc // ends the stop's action
	outcome      <-chan stop.Event  // of that action
	commandEnded chan struct{}      // nil until the stop command begins
	unreported   atomic.Bool        // it is stopped for its health, and the report of that is still to be collected

	answer     <-chan answer    // to the request for a replacement
	askAgain   <-chan time.Time // after that
	leaderless time.Time        // since when these requests have failed
}

// supervise owns one run of a container until all its processes have ended.
func (s *supervisor) supervise(c *Container, id string, health *healthNode) {
	ctx, cancel := context.WithCancel(s.bg.ctx)
	defer cancel()
	context.AfterFunc(ctx, health.close)
	_, done := c.run()
	r := &run{supervisor: s, c: c, ctx: ctx, done: done, interrupt: func() {}}
	var exit jail.Exit
	var err error
	ended, gone := loop.Go(func() { exit, err = s.runtime.Wait(s.bg.ctx, id) }), s.processGone(ctx, id)
	live, _ := c.record().Settings()
	var mover, lasting, seeker context.CancelFunc
	for {
		var recheck <-chan time.Time
		rec, changed := c.watch() // a label can add required services
		if len(rec.Required()) > 0 || rec.Outage.Service != "" || c.requirements().Patience > 0 {
			s.checkRequired(c, live)
			recheck = time.After(requiredInterval)
		}
		r.runWhile(losesClients(rec), &mover, r.moveClients)
		r.runWhile(rec.MayYetLast(), &lasting, r.noteLasting)
		r.runWhile(rec.SeeksPort(), &seeker, r.seekPort)
		if facts := health.Facts(); facts != r.facts {
			r.facts = facts
			s.probes.monitor.Reconsider(c.id)
		}
		if r.announceEjection(rec); r.ejected && recheck == nil {
			recheck = time.After(returnInterval)
		}
		r.requestReplacement(rec)
		select {
		case <-changed:
		case <-recheck:
		case <-r.publishing:
			r.publishing = nil
		case <-r.askAgain:
			r.askAgain = nil
		case a := <-r.answer:
			r.answered(a)
		case e := <-r.outcome:
			if ctx.Err() == nil {
				r.step(e)
			}
		case <-gone:
			gone = nil
			s.endTraffic(c, time.Now())
		case <-c.wake:
			for _, a := range health.take() {
				r.act(a)
			}
			r.publishStanding()
			for _, o := range c.takeOrders() {
				r.step(o)
			}
		case <-ended:
			if cancel(); s.bg.ctx.Err() != nil {
				return
			}
			if err != nil {
				s.log.with(rec).Error("exit status lost", "err", err)
				c.setError(fmt.Sprintf("exit status lost: %v", err))
				exit = unknownExit
			}
			s.handleExit(c, id, exit)
			return
		}
	}
}

// runWhile starts or cancels f, so that it runs beside this goroutine while it is wanted. stop is nil while it does not.
func (r *run) runWhile(wanted bool, stop *context.CancelFunc, f func(context.Context)) {
	switch {
	case wanted && *stop == nil:
		ctx, cancel := context.WithCancel(r.ctx)
		*stop = cancel
		r.bg.Go(func() { f(ctx) })
	case !wanted && *stop != nil:
		(*stop)()
		*stop = nil
	}
}

// processGone returns a channel that is closed when the first process is gone. That is known
// earlier than its exit status.
func (s *supervisor) processGone(ctx context.Context, id string) <-chan struct{} {
	ch := make(chan struct{})
	go func() {
		if s.runtime.AwaitGone(ctx, id) == nil {
			close(ch)
		}
	}()
	return ch
}
