// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/loop"
	"satld/internal/restart"
	"satld/swarmspec"
)

// See docs/cluster.md, "Without a leader".
const (
	// electionTime is the shortest wait for a leader before a node restarts a task itself.
	electionTime = 3 * time.Second
	// lastingFailure is how long an unhealthy task waits for one. It may recover meanwhile, and a restart cannot be undone.
	lastingFailure = 30 * time.Second
)

// alone is what a node needs to restart a task while no leader can replace it. The task keeps its ID and its
// addresses in overlay networks, so other nodes find it again.
type alone struct {
	Policy    *restart.Policy // nil if the node must not restart it
	HasFiles  bool            // secrets or configs, which a new daemon lacks until a manager sends them
	Inherited restart.Tally   // from its predecessors
	Own       restart.Tally   // its restarts by this node, which the leader adds to that
	Next      restart.Tally   // Own, once the restart has happened that it waits for
}

// assign takes the policy and the budget from a task. Jobs are SwarmKit's. A volume that the successor can mount
// on another node may have that writer already.
func (a *alone) assign(t *api.Task) {
	spec := t.Spec.GetContainer()
	a.Policy, a.HasFiles, a.Inherited = nil, len(spec.Secrets)+len(spec.Configs) > 0, restart.TallyOf(t.Annotations.Labels)
	if t.JobIteration == nil && t.DesiredState <= api.TaskStateRunning && !swarmspec.SharesVolume(t) {
		a.Policy = new(restart.PolicyOf(t))
	}
}

// restartable reports whether this node has what it needs to restart a task.
func (c *Container) restartable() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.rec.Alone.Policy != nil && !c.rec.Discarded && (!c.rec.Alone.HasFiles || c.files != nil)
}

// planAlone decides whether the policy and the budget of a task that fails now allow a restart, and records when.
func (r *Record) planAlone(now time.Time) bool {
	p, own := r.Alone.Policy, r.Alone.Own
	if p == nil || r.Discarded || !p.Allows(!r.failed()) {
		return false
	}
	delay := p.Delay
	if r.excusedExit().Service == "" {
		used := r.Alone.Inherited.And(own)
		if used.Exhausted(*p, now) {
			return false
		}
		if own.InRow = used.InRow; r.Phase.passed() && now.Sub(r.Started) >= p.Backoff.ResetAfter {
			own.InRow = 0
		}
		delay, own = p.DelayAfter(r.TaskID, own.InRow), own.Plus(*p, now)
	}
	r.Alone.Next, r.RestartAt, r.RestartDelay = own, now.Add(max(delay, electionTime)), 0
	return true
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
