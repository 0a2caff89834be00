// SPDX-License-Identifier: BSD-2-Clause

package reference

import (
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/taskstate"
	"satld/internal/util/loop"
	"satld/orchestrator/internal/placement"
)

const (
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
	case c.rollout.Active():
		tasks = c.blockingRollout()
	case !c.rollout.Paused():
		return nil, time.Time{}
	}
	if len(tasks) == 0 && c.rollout.Paused() {
		tasks = c.idleInPause()
	}
	for _, t := range tasks {
		evicted := stop(t, c.now)
		taskstate.Update(evicted, func(state *taskstate.State) { state.Stop.Evicted = true })
		changes = append(changes, Change{Reason: evictedReason, Update: []*api.Task{evicted}})
	}
	return changes, c.headStartEnd()
}

// headStartEnd returns until when a rollout creates no task, or zero if it may.
func (s *snapshot) headStartEnd() (end time.Time) {
	recent := func(at time.Time) bool { return s.now.Sub(at).Abs() < headStart }
	for _, t := range s.Tasks {
		own := &s.stateOf(t).Stop
		if !own.Evicted {
			continue
		}
		switch {
		case stopping(t, s.Nodes[t.NodeID]):
			return s.now.Add(headStart)
		case ended(t) && recent(since(t)):
			end = loop.Later(end, since(t).Add(headStart))
		case recent(own.OrderedAt): // it has no node that could report its end
			end = loop.Later(end, own.OrderedAt.Add(headStart))
		}
	}
	return end
}

// displacingOld returns the new tasks without traffic if one of them keeps an old task waiting. Canaries that
// have not failed give way only if the service has nothing else. Otherwise a service that lacks room could never be updated.
func (c crowdingPlanner) displacingOld() (tasks []*api.Task) {
	var waiting *api.Task
	failed, hasOthers := c.rollout.Paused(), false
	for _, t := range c.Tasks {
		over := !isLive(t) || ended(t)
		if over || c.standsIn(t) {
			continue
		}
		isNew := c.isCanary(t) || c.unproven(t)
		switch {
		case serving(t):
			hasOthers = true
		case isNew:
			tasks = append(tasks, t)
			failed = failed || c.stateOf(t).Rollout.Failed()
		case occupies(t):
			hasOthers = true
		case c.outdated[t.ID] && t.Status.State == api.TaskStatePending:
			waiting = t
		}
	}
	mustGiveWay := failed || !hasOthers
	if waiting == nil || !mustGiveWay {
		return nil
	}
	inTheWay := func(t *api.Task) bool { return c.obstructs(t, waiting) && !c.spared(t) }
	if !slices.ContainsFunc(tasks, inTheWay) {
		return nil
	}
	return tasks
}

// idleInPause returns the prepared tasks that wait behind another of their slot, and keep that slot or another one empty.
func (c crowdingPlanner) idleInPause() (tasks []*api.Task) {
	for _, sl := range c.slots {
		if !slices.ContainsFunc(sl.live(), func(t *api.Task) bool { return t.DesiredState == api.TaskStateRunning }) {
			continue
		}
		for _, t := range sl.live() {
			if c.unproven(t) && c.keepsSlotEmpty(t) {
				tasks = append(tasks, t)
			}
		}
	}
	return tasks
}

// blockingRollout returns the new tasks that wait for another slot to serve, and have the room which that slot needs.
func (c crowdingPlanner) blockingRollout() (tasks []*api.Task) {
	r := newRolloutPlanner(c.snapshot)
	for _, p := range r.progress {
		if !r.stalled(p) || p.new.DesiredState >= api.TaskStateRunning {
			continue
		}
		blocks := func(other *progress) bool {
			vacated := len(other.old) == 0 && len(other.stopping) == 0
			if other.new == nil || !vacated {
				return false
			}
			return c.obstructs(p.new, other.new)
		}
		if slices.ContainsFunc(r.progress, blocks) {
			tasks = append(tasks, p.new)
		}
	}
	return tasks
}

// obstructs reports whether a task holds something on its node that another one waits for.
func (s *snapshot) obstructs(t, waiting *api.Task) bool {
	n := s.Nodes[t.NodeID]
	if n == nil || !occupies(t) {
		return false
	}
	boundElsewhere := waiting.NodeID != "" && waiting.NodeID != n.ID
	if boundElsewhere || !Allows(waiting.Spec.Placement, n) {
		return false
	}
	lacksPort := pendingFor(waiting, taskstate.PortInUse) && sharesHostPort(t, waiting)
	return lacksPort || s.lacksRoomOf(waiting, t)
}

func sharesHostPort(a, b *api.Task) bool {
	return a.Endpoint != nil && b.Endpoint != nil && slices.ContainsFunc(a.Endpoint.Ports, func(p *api.PortConfig) bool {
		return p.PublishMode == api.PublishModeHost && slices.ContainsFunc(b.Endpoint.Ports, func(q *api.PortConfig) bool {
			return q.PublishMode == p.PublishMode && q.Protocol == p.Protocol && q.PublishedPort == p.PublishedPort
		})
	})
}

// lacksRoomOf reports whether a task finds no node for lack of a replica's place, or of resources that another one reserves.
func (v View) lacksRoomOf(waiting, holder *api.Task) bool {
	if pendingFor(waiting, taskstate.NodeLimitReached) {
		return true
	}
	return pendingFor(waiting, taskstate.NoResources) && v.fitsInstead(waiting, holder)
}

// fitsInstead reports whether a task has room on the node of another once that has stopped.
func (v View) fitsInstead(next, old *api.Task) bool {
	return v.Nodes[old.NodeID] != nil && v.Free.copy().take(old.NodeID, growth(old, next))
}

// keepsSlotEmpty reports whether a task that has not started holds what a slot without a running task waits for.
func (s *snapshot) keepsSlotEmpty(prepared *api.Task) bool {
	if prepared.DesiredState != api.TaskStateReady {
		return false
	}
	return slices.ContainsFunc(s.slots, func(sl *slot) bool {
		others := sl.live()
		if i := slices.Index(others, prepared); i >= 0 {
			others = slices.Concat(others[:i], others[i+1:])
		}
		waiting := fittest(others)
		return waiting != nil && findsNoNode(waiting) && s.obstructs(prepared, waiting)
	})
}
