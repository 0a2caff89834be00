// SPDX-License-Identifier: BSD-2-Clause

package snapshot

import (
	"slices"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/depends"
	"satld/internal/model/portaddr"
	"satld/internal/model/replica"
	"satld/internal/model/taskstate"
	"satld/internal/model/traits"
	"satld/orchestrator/internal/cause"
	"satld/orchestrator/internal/placement"
	"satld/orchestrator/internal/specs"
	"satld/orchestrator/internal/view"
	"satld/orchestrator/task"
	"satld/swarmspec"
)

// This file has all that decides whether two tasks may run at the same time, and whether they have room for that.

// Overlaps reports whether the successor of a task starts before the task stops. The cause names the rule, and the
// description of the service (package traits) can overrule it.
func (t *Task) Overlaps(c cause.Cause) bool {
	rule := c.Rules().Overlap
	switch rule {
	case cause.Always:
		return true
	case cause.AsInRollout:
		return t.s.Rollout.Overlaps
	}
	if mustStopFirst(t) {
		return false
	}
	d := traits.OfTask(t.Task)
	if rule == cause.UnlessSingleton {
		hasData := d.Pinned() || d.Roams() || d.Members
		return !hasData && !traits.OfService(&t.s.Service.Spec).Singleton
	}
	besideReplicas := rule == cause.IfStartFirstOrReplicated && t.s.Replicas > 1
	return d.AllowsStandIn() && (besideReplicas || t.s.Updates.StartFirst)
}

// rolloutOverlaps returns Rollout.Overlaps.
func rolloutOverlaps(s *Snapshot) bool {
	if s.Canaries.Holds {
		return true
	}
	if s.Tasks.Any(func(t *Task) bool { return t.Outdated && mustStopFirst(t) }) {
		return false
	}
	// A rollback may return to an update that was superseded before it could prove itself.
	resumesUpdate := s.Rollout.IsRollback() && s.Tasks.Any(predatesSpec)
	return s.Rollout.Config.StartFirst || resumesUpdate && s.Updates.StartFirst
}

// predatesSpec reports whether a task is outdated, and from an earlier version than the service's spec.
func predatesSpec(t *Task) bool {
	if task.ToldToStop(t.Task) || !t.Outdated {
		return false
	}
	own, wanted := t.Version(), t.s.Service.SpecVersion
	return own != nil && wanted != nil && own.Index < wanted.Index
}

// mustStopFirst reports whether the description of the service, with what a task's node has seen, rules out the derived order.
func mustStopFirst(t *Task) bool {
	s := t.s
	if s.Migration {
		return true
	}
	if !replica.Of(t.Task).IsFirst() && !replica.HasVolumes(t.Task) && s.Replicas != 1 {
		return false // nothing does, and large services are spared the work
	}
	overruled := s.Updates.StartFirst && swarmspec.Describe(s.Tx, &s.Service.Spec, t.Task).Order == traits.StopFirst
	return overruled || traits.OfTask(t.Task).MustStopFirst()
}

// SharesData reports whether a successor may get the node on which another task has their data.
func SharesData(successor, other *Task) bool {
	return (successor.NodeID == "" || successor.NodeID == other.NodeID) && traits.OfTask(successor.Task).Pinned()
}

// MayResume reports whether a task that was replaced is needed after all, and can do no harm beside its successors.
func MayResume(t *Task) bool {
	s := t.s
	if _, top := s.Relied(); top > Silent || t.Reported != Serving || t.HeldBack() {
		return false
	}
	mustLeave := t.Node == nil || t.Node.Spec.Availability == api.NodeAvailabilityDrain || t.Has(cause.Misplaced)
	if mustLeave || t.IsCanary() {
		return false
	}
	if !t.Overlaps(cause.Drain) || t.HasOlderSpec() && !versionsMayMix(s) {
		return false
	}
	mayBeInTheWay := s.Tasks.Any(func(o *Task) bool { return o.Live && task.LacksRoom(o.Task) })
	return !mayBeInTheWay
}

// versionsMayMix reports whether updates run old tasks beside new ones, and no job may have migrated their data since.
func versionsMayMix(s *Snapshot) bool {
	rolling := s.Updates.StartFirst || uint64(s.Updates.AtATime()) < s.Replicas //nolint:gosec // it is positive
	return rolling && !followsJob(s)
}

// followsJob reports whether the service starts after a job, which may be a migration of its Compose project.
func followsJob(s *Snapshot) bool {
	if len(s.Jobs) > 0 {
		return true
	}
	return slices.ContainsFunc(depends.Of(s.Service.Spec.Annotations.Labels), func(d depends.Dependency) bool {
		if d.Condition == depends.Completed {
			return true
		}
		other := view.Named(s.View, d.Name)
		return other != nil && traits.LifetimeOf(&other.Spec).IsJob()
	})
}

// Obstructs reports whether a task holds something on its node that another one waits for.
func Obstructs(t, waiting *Task) bool {
	if t.Node == nil || !task.Occupies(t.Task) {
		return false
	}
	boundElsewhere := waiting.NodeID != "" && waiting.NodeID != t.NodeID
	if boundElsewhere || !placement.Allows(waiting.Spec.Placement, t.Node) {
		return false
	}
	if task.PendingFor(waiting.Task, taskstate.NodeLimitReached) {
		return true
	}
	if task.PendingFor(waiting.Task, taskstate.PortInUse) && sharesHostPort(t.Task, waiting.Task) {
		return true
	}
	return task.PendingFor(waiting.Task, taskstate.NoResources) && t.s.Free.Fits(t.NodeID, specs.Growth(&t.Spec, &waiting.Spec))
}

func sharesHostPort(a, b *api.Task) bool {
	return a.Endpoint != nil && b.Endpoint != nil && slices.ContainsFunc(a.Endpoint.Ports, func(p *api.PortConfig) bool {
		return p.PublishMode == api.PublishModeHost && slices.ContainsFunc(b.Endpoint.Ports, func(q *api.PortConfig) bool {
			return q.PublishMode == p.PublishMode && portaddr.Overlap(p, q)
		})
	})
}

// KeepsSlotEmpty reports whether a task that has not started holds what a slot without a running task waits for.
func KeepsSlotEmpty(prepared *Task) bool {
	if prepared.DesiredState != api.TaskStateReady {
		return false
	}
	return slices.ContainsFunc(prepared.s.Slots, func(sl *Slot) bool {
		others := sl.Live
		if sl == prepared.Slot {
			others = others.Without(prepared)
		}
		waiting := others.Fittest()
		return waiting != nil && task.FindsNoNode(waiting.Task) && Obstructs(prepared, waiting)
	})
}
