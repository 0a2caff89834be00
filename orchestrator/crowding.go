// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/loop"
	"satld/internal/reason"
	"satld/orchestrator/internal/placement"
)

const (
	// labelEvicted is set on a task that was stopped because another one needs its room.
	labelEvicted  = "satl.evicted"
	evictedReason = "another task of the service needs its room on the node"
	// headStart is how long a rollout creates no task after an eviction. A new task could take the room before it is enough for the waiting one.
	headStart = 2 * placement.Period
)

// crowdingPlanner takes room on a node from new tasks that cannot use it. The scheduler gives what becomes
// free to the oldest task that fits.
type crowdingPlanner struct{ *snapshot }

func (c crowdingPlanner) plan() (changes []Change, next time.Time) {
	var tasks []*api.Task
	switch {
	case c.model != nil:
		tasks = c.displacingOld()
	case c.rollout.active:
		tasks = c.blockingRollout()
	default:
		return nil, time.Time{}
	}
	for _, t := range tasks {
		t = stop(t, c.now)
		setLabel(t, labelEvicted, "true")
		changes = append(changes, Change{Reason: evictedReason, Update: []*api.Task{t}})
	}
	return changes, c.headStartEnd()
}

// headStartEnd returns until when a rollout creates no task, or zero if it may.
func (s *snapshot) headStartEnd() (end time.Time) {
	for _, t := range s.Tasks {
		switch {
		case label(t, labelEvicted) == "":
		case stopping(t, s.Nodes[t.NodeID]):
			return s.now.Add(headStart)
		case ended(t) && s.now.Sub(since(t)).Abs() < headStart:
			end = loop.Later(end, since(t).Add(headStart))
		case s.now.Sub(labelTime(t, LabelStopped)).Abs() < headStart: // it has no node that could report its end
			end = loop.Later(end, labelTime(t, LabelStopped).Add(headStart))
		}
	}
	return end
}

// displacingOld returns the new tasks without traffic if one of them keeps an old task waiting. Canaries that
// have not failed give way only if the service has nothing else. Otherwise a service that lacks room could never be updated.
func (c crowdingPlanner) displacingOld() (tasks []*api.Task) {
	var waiting *api.Task
	failed, hasOthers := c.rollout.paused, false
	for _, t := range c.Tasks {
		switch isNew := isCanary(t) || unproven(t); {
		case !isLive(t) || ended(t) || standsIn(t):
		case serving(t) || !isNew && occupies(t):
			hasOthers = true
		case isNew:
			tasks, failed = append(tasks, t), failed || label(t, LabelFailed) != ""
		case c.outdated[t.ID] && t.Status.State == api.TaskStatePending:
			waiting = t
		}
	}
	if waiting == nil || hasOthers && !failed || !slices.ContainsFunc(tasks, func(t *api.Task) bool { return c.obstructs(t, waiting) && !c.spared(t) }) {
		return nil
	}
	return tasks
}

// blockingRollout returns the new tasks that wait for another slot to serve, and have the room which that slot needs.
func (c crowdingPlanner) blockingRollout() (tasks []*api.Task) {
	r := newRolloutPlanner(c.snapshot)
	for _, p := range r.progress {
		if r.stalled(p) && p.new.DesiredState < api.TaskStateRunning && slices.ContainsFunc(r.progress, func(o *progress) bool {
			return o.new != nil && len(o.old) == 0 && len(o.stopping) == 0 && c.obstructs(p.new, o.new)
		}) {
			tasks = append(tasks, p.new)
		}
	}
	return tasks
}

// obstructs reports whether a task holds something on its node that another one waits for.
func (s *snapshot) obstructs(t, waiting *api.Task) bool {
	n := s.Nodes[t.NodeID]
	if n == nil || !occupies(t) || !Allows(waiting.Spec.Placement, n) || waiting.NodeID != "" && waiting.NodeID != n.ID {
		return false
	}
	return pendingFor(waiting, reason.MaxReplicasPerNode) || pendingFor(waiting, reason.HostPortInUse) && sharesHostPort(t, waiting) ||
		pendingFor(waiting, reason.InsufficientResources) && s.fitsInstead(waiting, t)
}

func sharesHostPort(a, b *api.Task) bool {
	return a.Endpoint != nil && b.Endpoint != nil && slices.ContainsFunc(a.Endpoint.Ports, func(p *api.PortConfig) bool {
		return p.PublishMode == api.PublishModeHost && slices.ContainsFunc(b.Endpoint.Ports, func(q *api.PortConfig) bool {
			return q.PublishMode == p.PublishMode && q.Protocol == p.Protocol && q.PublishedPort == p.PublishedPort
		})
	})
}
