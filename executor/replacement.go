// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"time"

	"satld/healthcheck/taskhealth"
	"satld/internal/model/condition"
	"satld/internal/model/traits"
)

const (
	// permissionInterval is the time between two requests to replace a task.
	permissionInterval = time.Second
	// permissionTimeout is the time limit of one request.
	permissionTimeout = 2 * time.Second
)

// needsPermission reports whether an unhealthy container must wait until the leader permits its
// stop. Every task must: only a leader can replace it, and only an answer shows that there is one.
func needsPermission(r Record) bool { return r.TaskID != "" }

// takesTurns reports whether the leader decides when the task is replaced. That does
// not apply to a task that has never passed its probe, which serves no clients.
func takesTurns(r Record) bool {
	limited := r.ReplaceLimited || r.Rules().Restart.StandsIn || r.FailOpen
	return limited && r.Phase.Passed()
}

// mayRestartAlone reports whether the node may restart an unhealthy task without a leader.
func (r *run) mayRestartAlone(rec Record) bool {
	if rec.ReplaceLimited && rec.Phase.Passed() {
		return false // only the leader knows whose turn it is
	}
	if r.backends.failsOpen(rec) && rec.Load != condition.Stalled {
		return false // it has clients, and every node would do the same
	}
	if r.mayLackQuorum(rec) && time.Since(r.leaderless) < traits.MemberPatience {
		return false
	}
	return r.c.restartable() && rec.PlanAlone(time.Now())
}

// mayLackQuorum reports whether a member may only fail because the others are away, like the managers.
func (r *run) mayLackQuorum(rec Record) bool {
	t := r.c.assignment()
	if t == nil || !rec.Rules().Rollout.KeepsMajority || !rec.Phase.Passed() {
		return false
	}
	return traits.OfTask(t).Members && !r.backends.othersServe(rec)
}

// answer is the leader's answer to a request for a replacement.
type answer struct {
	allowed bool
	err     error
}

// requestReplacement asks the leader whether an unhealthy task may be stopped, unless the judge spares it, or a request
// is under way or was just refused. Meanwhile the task is withdrawn, and still probed.
func (r *run) requestReplacement(rec Record) {
	switch {
	case !rec.Replaceable(), rec.Spared == taskhealth.Excused:
		r.leaderless = time.Time{}
	case rec.Spared != taskhealth.NotSpared:
	case !needsPermission(rec):
		r.stopUnhealthy("task unhealthy: withdrawn, stopping")
	case r.answer != nil, r.askAgain != nil:
	default:
		answers := make(chan answer, 1)
		r.answer = answers
		r.bg.Go(func() { answers <- r.askLeader(r.ctx, rec.TaskID, takesTurns(rec)) })
	}
}

// askLeader asks for a task's turn to be replaced, or else only whether there is a leader.
func (s *supervisor) askLeader(ctx context.Context, taskID string, turn bool) (a answer) {
	ctx, cancel := context.WithTimeout(ctx, permissionTimeout)
	defer cancel()
	if !turn {
		taskID = ""
	}
	a.allowed, a.err = s.leader.MayReplace(ctx, taskID)
	a.allowed = a.err == nil && (a.allowed || !turn)
	return a
}

// answered stops a task that is still unhealthy if the leader allows that, or has been missing for long and
// this node can restart the task.
func (r *run) answered(a answer) {
	r.answer, r.askAgain = nil, time.After(permissionInterval)
	rec := r.c.record()
	switch {
	case !rec.Replaceable(), r.ctx.Err() != nil:
	case a.allowed:
		r.stopUnhealthy("leader permits replacement")
	case a.err == nil:
		r.leaderless = time.Time{}
	case r.leaderless.IsZero():
		r.leaderless = time.Now()
		r.log.with(rec).Warn("cannot ask the leader for permission to replace task; retrying", "err", a.err)
	case time.Since(r.leaderless) >= lastingFailure && r.mayRestartAlone(rec):
		r.stopUnhealthy("task still unhealthy without a leader: restarting it")
	}
}

// stopUnhealthy begins the stop of an unhealthy container.
func (r *run) stopUnhealthy(message string) {
	rec := r.c.record()
	r.log.with(rec).Warn(message, "reason", rec.Reason)
	r.unreported.Store(true)
	r.step(plannedStop(rec))
}
