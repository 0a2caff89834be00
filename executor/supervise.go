// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"fmt"
	"time"

	"satld/jail"
)

// supervise watches one run of a container until all its processes have ended.
func (s *supervisor) supervise(c *Container, id string) {
	type ended struct {
		exit jail.Exit
		err  error
	}
	end := make(chan ended, 1)
	go func() {
		exit, err := s.runtime.Wait(s.bg.ctx, id)
		end <- ended{exit, err}
	}()
	ctx, cancel := context.WithCancel(s.bg.ctx)
	defer cancel()
	gone := s.processGone(ctx, id)
	live, _ := c.record().settings()
	for {
		var recheck <-chan time.Time
		rec, changed := c.watch() // a label can add required services
		if len(rec.required()) > 0 || rec.Outage.Service != "" || c.requirements().Patience > 0 {
			s.checkRequired(c, live)
			recheck = time.After(requiredInterval)
		}
		select {
		case <-changed:
		case <-recheck:
		case <-gone:
			gone = nil
			s.endTraffic(c, time.Now())
		case <-c.verdicts:
			if all := c.takeVerdicts(); len(all) > 0 {
				s.handleVerdicts(c, all)
			}
		case e := <-end:
			if s.bg.ctx.Err() != nil {
				return
			}
			if e.err != nil {
				s.log.with(c.record()).Error("exit status lost", "err", e.err)
				c.setError(fmt.Sprintf("exit status lost: %v", e.err))
				e.exit = unknownExit
			}
			s.handleExit(c, id, e.exit)
			return
		case <-s.bg.ctx.Done():
			<-end
			return
		}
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
