// SPDX-License-Identifier: BSD-2-Clause

package reference

import (
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/condition"
	"satld/internal/model/preset"
	"satld/internal/model/restart"
)

// reliefPlanner starts the successors of unhealthy tasks before these are stopped, if the service has the preset. Each is a
// stand-in, as in a drain. MayReplace permits the stop once it serves, and drainPlanner removes it if the old task recovers.
type reliefPlanner struct{ *snapshot }

func (r reliefPlanner) plan() (changes []Change, next time.Time) {
	if !r.hasPreset() {
		return nil, time.Time{}
	}
	for _, sl := range r.slots {
		old := firstOf(sl.live(), func(t *api.Task) bool { return r.awaitsRelief(sl, t) })
		if old == nil || len(sl.standIns) > 0 || condition.Of(old).Stop != condition.Live {
			continue
		}
		due := since(old).Add(restart.PolicyOf(old).DelayAfter(old.ID, r.used(old).InRow))
		if due.After(r.now) {
			next = earliest(next, due)
			continue
		}
		if !r.hasTurn() {
			return nil, earliest(next, r.now.Add(DefaultDelay)) // turns also end by deadlines
		}
		relief := replacement{r.snapshot, sl, forRelief, old, nil}
		return []Change{relief.begin(r.again(old, sl.key))}, time.Time{}
	}
	return nil, next
}

func (r reliefPlanner) used(t *api.Task) restart.Tally { return restartPlanner(r).used(t) }

// hasPreset reports whether the service has the preset, by its own label or the cluster's.
func (s *snapshot) hasPreset() bool {
	return preset.In(s.withDefaults(s.Service.Spec.Annotations.Labels))
}

// awaitsRelief reports whether a task, which may be nil, is to be replaced for its health once its stand-in serves.
func (r reliefPlanner) awaitsRelief(sl *slot, t *api.Task) bool {
	return t != nil && condition.Of(t).Health == condition.Replaceable && r.startsSuccessorFirst(sl, t)
}

// startsSuccessorFirst reports whether a task gets a stand-in if it is unhealthy.
func (r reliefPlanner) startsSuccessorFirst(sl *slot, t *api.Task) bool {
	if !r.mayOverlap(t, forRelief) || !r.hasPreset() {
		return false
	}
	if t.Status.State != api.TaskStateRunning || !isLive(t) {
		return false
	}
	leavesAnyway := len(sl.live()) > 1 || r.surplus[sl.key] || draining(r.Nodes[t.NodeID])
	if leavesAnyway {
		return false
	}
	if r.unproven(t) || r.isCanary(t) {
		return false // its end tells the rollout that it has failed
	}
	policy := restart.PolicyOf(t)
	if !policy.Allows(false) || r.used(t).Exhausted(policy, r.now) {
		return false
	}
	return restartPlanner(r).mayHaveSuccessor(sl, t)
}

// relieved reports whether an unhealthy task has no reason to wait for its stand-in any longer.
func (r reliefPlanner) relieved(sl *slot, old, standIn *api.Task) bool {
	current, _ := replacement{r.snapshot, sl, forRelief, old, standIn}.step()
	// One that fails or gets no node may need what the old task holds: a lock, or its room.
	gaveUp := current == stepFailed || findsNoNode(standIn) || withdrawn(standIn)
	return current == stepStop || gaveUp
}

// delaySpentInDoubt returns how much of its restart delay an ended task has already waited for its late probe. That
// time counts for a stand-in too. A delay other than the default stays, because it may be meant for a lock to expire.
func delaySpentInDoubt(t *api.Task) time.Duration {
	c := condition.Of(t)
	stoppedInDoubt := c.Cause == condition.Unhealthy && c.Stalled
	if stoppedInDoubt && restart.PolicyOf(t).Delay == DefaultDelay {
		return DefaultDelay
	}
	return 0
}
