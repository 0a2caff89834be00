// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"time"

	"satld/internal/loop"
)

const (
	// permissionInterval is the time between two requests to replace a task.
	permissionInterval = time.Second
	// permissionTimeout is the time limit of one request.
	permissionTimeout = 2 * time.Second
)

// needsPermission reports whether an unhealthy container must wait until the leader permits its
// stop. Every task must: only a leader can replace it, and only an answer shows that there is one.
func (s *supervisor) needsPermission(r Record) bool { return r.TaskID != "" && s.leader != nil }

// takesTurns reports whether the label satl.health.replace-parallelism limits the task's replacement. It does
// not apply to a task that has never passed its probe, which serves no clients.
func (r Record) takesTurns() bool { return r.ReplaceLimited && r.Phase.passed() }

// replaceable reports whether the task waits for permission to be replaced.
func (r Record) replaceable() bool {
	return r.Phase == phaseReplaceable || r.Phase == phaseStarting && r.Reason != ""
}

// markReplaceable makes the task wait for permission. One that has never passed keeps its phase.
func (r *Record) markReplaceable(reason string) {
	if r.enter(phaseReplaceable, reason) || r.Phase == phaseStarting {
		r.Reason, r.stopExpected = reason, !r.takesTurns()
	}
}

// requestReplacement asks the leader for permission in the background, until the leader agrees
// or the task recovers or ends. Meanwhile the task is withdrawn, and still probed.
func (s *supervisor) requestReplacement(c *Container) {
	c.mu.Lock()
	requesting := c.requesting
	c.requesting = true
	c.mu.Unlock()
	if !requesting {
		s.bg.Go(func() { s.awaitPermission(c) })
	}
}

func (s *supervisor) awaitPermission(c *Container) {
	rec := c.record()
	log := s.log.with(rec)
	_, done := c.run()
	for failed := ""; ; {
		if !c.stillReplaceable() {
			return
		}
		var allowed bool
		err := withTimeout(s.bg.ctx, permissionTimeout, func(ctx context.Context) (err error) {
			switch r := c.record(); {
			case r.Outage.Service != "": // its next probe lifts the verdict
			case r.takesTurns():
				allowed, err = s.leader.MayReplace(ctx, r.TaskID)
			default:
				_, err = s.leader.MayReplace(ctx, "")
				allowed = true
			}
			return err
		})
		if err != nil && s.bg.ctx.Err() == nil && err.Error() != failed {
			failed = err.Error()
			log.Warn("cannot ask the leader for permission to replace task; retrying", "err", err)
		}
		if err == nil && allowed {
			if c.beginReplacement() {
				s.records.saveAsync(c)
				log.Info("leader permits replacement")
				s.backends.update(s.bg.ctx, c)
				s.stopUnhealthy(c)
			}
			return
		}
		c.change(func(r *Record) { r.stopExpected = false })
		if loop.Wait(s.bg.ctx, done, permissionInterval) || s.bg.ctx.Err() != nil {
			return
		}
	}
}

// stillReplaceable reports whether the task still waits to be replaced. If not, it marks the
// requests as ended, so that a later verdict begins them again.
func (c *Container) stillReplaceable() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.requesting = c.rec.State.Live() && c.rec.replaceable()
	return c.requesting
}

// beginReplacement marks a task that may be replaced as stopping, and reports whether it did:
// the task may have recovered or ended.
func (c *Container) beginReplacement() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.requesting = false
	if !c.rec.replaceable() || !c.rec.State.Live() {
		return false
	}
	c.rec.beginStop(c.rec.plannedStop(), "")
	c.changed.Notify()
	return true
}
