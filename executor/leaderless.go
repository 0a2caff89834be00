// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"time"

	"satld/internal/loop"
)

// lastingFailure is how long an unhealthy task waits for a leader. It may recover meanwhile, and a restart cannot be undone.
const lastingFailure = 30 * time.Second

// restartable reports whether this node has what it needs to restart a task.
func (c *Container) restartable() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.rec.Alone.Policy != nil && !c.rec.Discarded && (!c.rec.Alone.HasFiles || c.files != nil)
}

// awaitTurn waits until a task's restart is due, and the network of its last run is free. It returns false if a
// leader answers first: the task has then failed, and gets a successor as usual.
func (s *supervisor) awaitTurn(c *Container) bool {
	for s.bg.ctx.Err() == nil {
		led := s.leader == nil || s.askLeader(s.bg.ctx, "", false).err == nil
		c.mu.Lock()
		rec, delivered := c.rec, c.delivered
		c.mu.Unlock()
		if led || rec.State != Restarting || !c.restartable() {
			if _, err := s.cancelRestart(s.bg.ctx, c, false); err != nil && s.bg.ctx.Err() == nil {
				s.log.with(rec).Error("cannot cancel the restart of task", "err", err)
			}
			return false
		}
		rest := time.Until(rec.RestartAt)
		if delivered != nil && !loop.Closed(delivered) {
			rest = permissionInterval
		}
		if rest <= 0 {
			s.log.with(rec).Warn("no leader: restarting task on this node", "restarts", rec.Alone.Next.Count)
			return true
		}
		loop.Sleep(s.bg.ctx, min(rest, permissionInterval))
	}
	return false
}
