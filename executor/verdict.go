// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"cmp"
	"context"

	dockerevents "github.com/docker/docker/api/types/events"

	"satld/executor/internal/record"
	"satld/healthcheck"
	"satld/internal/util/loop"
)

// handleVerdicts sends a Docker event for each change of verdict, in order, and acts on the
// decisive one of each probe. A container serves while all its probes admit it.
func (s *supervisor) handleVerdicts(c *Container, all []healthcheck.Transition) {
	rec := c.record()
	if rec.Phase.Stops() {
		return
	}
	var first, second []healthcheck.Transition
	for _, t := range all {
		action := "health_status: "
		if t.ID == c.id {
			first = append(first, t)
		} else {
			second, action = append(second, t), "readiness_status: "
		}
		if t.From != t.To {
			s.events.publish(rec, dockerevents.Action(action+t.To.String()))
		}
	}
	replaceable := rec.Replaceable()
	if len(second) > 0 {
		rec.Ready.Apply(second[len(second)-1])
	}
	var t healthcheck.Transition
	if len(first) > 0 {
		t = s.decisive(rec, first)
		rec.Live.Apply(t)
		rec.FastestPass = t.Health.FastestPass
		replaceable = replaceable && !t.Reprieves()
	}
	c.change(func(r *Record) {
		r.Live, r.Ready, r.FastestPass = rec.Live, rec.Ready, rec.FastestPass
		if r.Phase == record.PhaseStarting && !replaceable {
			r.Reason = "" // even if it has yet to pass its readiness probe
		}
	})
	switch why := cmp.Or(rec.NameProbe(rec.Live.Reason), rec.Ready.Reason); {
	case t.Health.ReplaceReason != "":
		s.replaceUnhealthy(c, rec.NameProbe(t.Health.ReplaceReason))
	case replaceable:
		s.records.saveAsync(c)
	case why != "":
		s.withdrawUnhealthy(c, why)
	case rec.Live.Pending || rec.Ready.Pending:
		s.records.saveAsync(c)
	default:
		s.handlePass(c)
	}
}

// decisive returns the change to act on, of those that arrived since the last call. Usually
// that is the last one, because it includes all results so far. But a change that requires a
// replacement is final, even if a probe has passed since, unless the leader must permit the
// replacement.
func (s *supervisor) decisive(r Record, all []healthcheck.Transition) healthcheck.Transition {
	for _, t := range all {
		if t.Health.ReplaceReason != "" && !s.needsPermission(r) {
			return t
		}
	}
	return all[len(all)-1]
}

// handlePass puts a container into traffic after a passed probe.
func (s *supervisor) handlePass(c *Container) {
	before, entered := c.record(), false
	s.noteRedirect(c) // so that its first status has the note
	c.change(func(r *Record) { entered = r.Enter(record.PhaseServing, "") })
	s.records.saveAsync(c) // a task that serves already may have lost its waiver
	if !entered {
		return
	}
	if before.Reason != "" {
		s.log.with(before).Info("task healthy again", "was", before.Reason)
	}
	s.backends.update(context.WithoutCancel(s.bg.ctx), c)
	c.mu.Lock()
	loop.CloseOnce(c.ready)
	c.mu.Unlock()
}

// withdrawUnhealthy withdraws a task that is unhealthy but not to be replaced yet, until it
// passes its probe again. It ignores a task that has never passed, which is not in traffic.
func (s *supervisor) withdrawUnhealthy(c *Container, reason string) {
	var entered bool
	s.records.updateAsync(c, func(r *Record) {
		if entered = r.Enter(record.PhaseUnhealthy, reason); r.Phase == record.PhaseUnhealthy {
			r.Reason = reason // one probe may have taken over from the other
		}
	})
	if !entered {
		return
	}
	s.backends.update(s.bg.ctx, c)
	s.log.with(c.record()).Warn("task unhealthy: withdrawn", "reason", reason)
}

// replaceUnhealthy withdraws an unhealthy container from traffic until it is stopped: see run.requestReplacement.
// A task is then FAILED, and the restart policy of its service decides what follows.
func (s *supervisor) replaceUnhealthy(c *Container, reason string) {
	s.records.updateAsync(c, func(r *Record) { r.MarkReplaceable(reason) })
	if rec := c.record(); s.needsPermission(rec) {
		s.backends.update(s.bg.ctx, c)
		s.log.with(rec).Warn("task unhealthy: withdrawn, waiting to be replaced", "reason", reason)
	}
}
