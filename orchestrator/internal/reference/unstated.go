// SPDX-License-Identifier: BSD-2-Clause

package reference

import (
	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/condition"
	"satld/internal/model/facts"
	"satld/internal/model/restart"
	"satld/internal/model/revision"
	"satld/internal/model/taskstate"
)

// This file has the rules for a Compose service without the key restart. See facts.BriefRun.

// restartsAfterEnd reports whether a policy replaces a task that has ended. It does not look at the budget.
func restartsAfterEnd(p restart.Policy, t *api.Task) bool {
	return p.After(condition.Of(t).Ran).Allows(t.Status.State == api.TaskStateCompleted)
}

// lasted reports whether the node of a task has seen it run for longer than a one-time command. The time of its
// status is no evidence: that may be out of date. Nodes of release 0.6.0 only report the length of a run.
func lasted(t *api.Task) bool {
	c := condition.Of(t)
	return c.Lasted || t.Status.State == api.TaskStateCompleted && c.Ran >= facts.BriefRun
}

// noteLasting records that a service is a server when a task has lasted: on its tasks, and in its revision.
func (s *snapshot) noteLasting() []Change {
	if !facts.MayComplete(&s.Service.Spec) {
		return nil
	}
	unmarked := func(t *api.Task) bool { return !s.stateOf(t).Restart.Lasted && facts.TaskMayComplete(t) }
	witness := firstOf(s.Tasks, func(t *api.Task) bool { return unmarked(t) && lasted(t) })
	if witness == nil {
		return nil
	}
	change := Change{Reason: "service is a server", revisions: revision.Read(s.tx, s.Service).WithLasted()}
	for _, t := range s.Tasks {
		if t == witness || isLive(t) && unmarked(t) {
			change.Update = append(change.Update, taskstate.With(t, func(state *taskstate.State) { state.Restart.Lasted = true }))
		}
	}
	return []Change{change}
}

// inheritLasting tells a new task if its service has turned out to be a server.
func (s *snapshot) inheritLasting(t *api.Task) {
	if facts.TaskMayComplete(t) && revision.Read(s.tx, s.Service).Current().Lasted {
		taskstate.Update(t, func(state *taskstate.State) { state.Restart.Lasted = true })
	}
}

// endsServer reports whether a task that may have completed replaces one that kept running, in an update that is
// meant to prevent an outage. The new version may fail to stay in the foreground, so its end fails that update.
func (s *snapshot) endsServer(sl *slot, t *api.Task) bool {
	guarded := s.rollout.config.action == api.UpdateConfig_ROLLBACK || s.rollout.config.startFirst
	if !guarded || !facts.TaskMayComplete(t) {
		return false
	}
	old := firstOf(sl.live(), s.isOutdated)
	if old == nil {
		old = firstOf(sl.tasks, s.isOutdated)
	}
	if old == nil || !FailingSince(old).IsZero() && since(t).Sub(StartedAt(old)) < StableAfter {
		return false // this update may be the repair of a one-time command
	}
	return !EndedByItself(old)
}

// keepsPolicy reports whether a task need not be replaced for the restart policy of a spec.
func keepsPolicy(t *api.Task, spec *api.ServiceSpec) bool {
	if t.Status.State != api.TaskStateCompleted {
		return facts.TaskMayComplete(t) && spec.Task.Restart == nil // an earlier client has deployed the same file
	}
	// A file has begun or ceased to wait for its completion.
	unstated := facts.TaskMayComplete(t) || facts.MayComplete(spec)
	return unstated && !RestartsCompleted(t) && !restart.Always(&spec.Task)
}
