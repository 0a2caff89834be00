// SPDX-License-Identifier: BSD-2-Clause

package reference

import (
	"math"
	"slices"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/condition"
	"satld/internal/model/facts"
	"satld/internal/model/liveness"
	"satld/internal/model/traits"
	"satld/internal/util/loop"
	"satld/swarmspec"
)

// standing is how far a service can rely on a task.
type standing int

const (
	idle       standing = iota // it gets no traffic
	silent                     // it served, or was about to, when its node was last heard
	onTrial                    // it serves, as a canary or before it is proven
	dependable                 // it serves
)

func (s *snapshot) standing(t *api.Task) standing {
	if s.Nodes[t.NodeID] == nil || t.DesiredState != api.TaskStateRunning {
		return idle
	}
	if s.heldBack(t) {
		return idle
	}
	if s.mayServeUnseen(t) || s.mayServeAgain(t) {
		return silent
	}
	if !serving(t) {
		return idle
	}
	if !s.reaches(t) || liveness.Absent(t) {
		return silent
	}
	awaitsProof := s.unproven(t) && !s.needsNoProof(t)
	if awaitsProof || s.isCanary(t) {
		return onTrial
	}
	return dependable
}

// mayServeUnseen reports whether a starting task may have begun to serve since its node last reported.
func (s *snapshot) mayServeUnseen(t *api.Task) bool {
	starting := t.Status.State < api.TaskStateRunning && occupies(t)
	if !starting || s.replacesAnother(t) {
		return false
	}
	return s.unreported(t) || liveness.Absent(t) || !s.reaches(t)
}

// mayServeAgain reports whether an unhealthy task may have recovered since its node last reported.
func (s *snapshot) mayServeAgain(t *api.Task) bool {
	return withdrawn(t) && s.awaitsReport(t) && condition.Of(t).Traffic() == condition.Fallback
}

// awaitsReport reports whether the status of a task may be out of date, and its node is about to report.
func (s *snapshot) awaitsReport(t *api.Task) bool {
	node := s.Nodes[t.NodeID]
	return occupies(t) && node != nil && !isDown(node) && s.unreported(t)
}

// heldBack reports whether an operator has withdrawn a task or its node.
func (s *snapshot) heldBack(t *api.Task) bool {
	n := s.Nodes[t.NodeID]
	return !swarmspec.Ready(t.Annotations) || n != nil && !swarmspec.Ready(n.Spec.Annotations)
}

// unreported reports whether the status of a task may be out of date: its node is out of touch, as all are for
// a new leader, or has only just registered.
func (s *snapshot) unreported(t *api.Task) bool {
	n := s.Nodes[t.NodeID]
	if n.Status.State != api.NodeStatus_READY {
		return true
	}
	changed := swarmspec.Time(n.Meta.UpdatedAt)
	known := loop.Later(createdAt(t), swarmspec.Time(t.Status.AppliedAt)) // the leader's own writes are no report
	return known.Before(changed) && s.now.Sub(changed).Abs() < reportTime
}

// needsNoProof reports whether a new task is as good as an old one, because the rollout is about to stop
// all old ones at once. A service that is scaled down to that point keeps the new task, and so keeps serving.
func (s *snapshot) needsNoProof(t *api.Task) bool {
	config := s.rollout.config
	stopsFirst := s.rollout.Active() && !config.startFirst
	if !stopsFirst || isGlobal(s.Service) {
		return false
	}
	if s.outdated[t.ID] || s.stateOf(t).Rollout.Failed() {
		return false
	}
	return config.parallelism == 0 || int(min(s.replicas(), math.MaxInt32)) <= config.parallelism
}

// reaches reports whether the leader has no doubt that a task is there.
func (s *snapshot) reaches(t *api.Task) bool {
	return !isDown(s.Nodes[t.NodeID]) && (s.unreachable == nil || !s.unreachable(t))
}

// findServingTasks returns the serving tasks of the highest standing.
func (s *snapshot) findServingTasks() (tasks []*api.Task, top standing) {
	for _, t := range s.Tasks {
		st := s.standing(t)
		switch {
		case st > top:
			tasks, top = append(tasks[:0], t), st
		case st == top && st > idle:
			tasks = append(tasks, t)
		}
	}
	return tasks, top
}

// spareLast drops each change that would stop the last task that the
// service relies on, unless the user has asked for that. The other stops of such tasks depend on one that stays.
func (s *snapshot) spareLast(changes []Change) (allowed []Change) {
	if !slices.ContainsFunc(changes, func(c Change) bool { return slices.ContainsFunc(c.Update, toldToStop) }) {
		return changes
	}
	servingTasks, top := s.servingTasks()
	left := make(map[string]*api.Task, len(servingTasks))
	for _, t := range servingTasks {
		left[t.ID] = t
	}
	var relying []int // indexes in allowed
	for _, c := range changes {
		var taken []*api.Task
		for _, t := range c.Update {
			if toldToStop(t) && left[t.ID] != nil {
				taken = append(taken, left[t.ID])
			}
		}
		successor := firstOf(c.Update, func(t *api.Task) bool { return s.standing(t) >= top })
		switch {
		case len(taken) == 0:
		case top == silent: // any of them may be the one that still serves
			relieved := successor != nil && s.standing(successor) > silent
			if !s.mayGoLast(taken[0]) && !relieved {
				continue
			}
		case successor != nil:
			c.reliesOn = successor
		case len(taken) < len(left):
			relying = append(relying, len(allowed))
		case !s.mayGoLast(taken[0]):
			continue
		}
		for _, t := range taken {
			delete(left, t.ID)
		}
		allowed = append(allowed, c)
	}
	if stays := firstOf(servingTasks, func(t *api.Task) bool { return left[t.ID] != nil }); stays != nil {
		for _, i := range relying {
			allowed[i].reliesOn, allowed[i].Unchanged = stays, append(slices.Clip(allowed[i].Unchanged), stays)
		}
	}
	return allowed
}

func toldToStop(t *api.Task) bool { return t.DesiredState > api.TaskStateRunning }

// spared reports whether spareLast would drop a change that only stops t.
func (s *snapshot) spared(t *api.Task) bool {
	servingTasks, top := s.servingTasks()
	noneToSpare := len(servingTasks) == 1 || top == silent
	if !noneToSpare || s.standing(t) != top {
		return false
	}
	return !s.mayGoLast(t)
}

// mayGoLast reports whether a task's stop was asked for, or allowed before, even if no other task serves then.
func (s *snapshot) mayGoLast(t *api.Task) bool {
	if s.stopped() || s.volumeLost(t) {
		return true
	}
	if recalled(t) {
		return !s.isLastResort(t)
	}
	if liveness.Absent(t) {
		return traits.OfTask(t).Roams()
	}
	drained := draining(s.Nodes[t.NodeID])
	if drained && !s.drainEnd(t, s.now).After(s.now) {
		return true // the drain has reached its deadline
	}
	if s.outdated[t.ID] && s.replacesAllAtOnce(t) {
		return true
	}
	if s.outdated[t.ID] && s.hasCompleted(s.slotOf(t)) {
		return true // the service is no longer meant to serve
	}
	if drained {
		if s.replicas() == 1 && !s.mayOverlap(t, forDrain) {
			return true // its stand-in can only start after it
		}
		mayHaveStarted := s.mayServeUnseen(t) && !s.reaches(t)
		if (s.lingers(t) || mayHaveStarted) && traits.OfTask(t).AllowsStandIn() {
			return false // its stand-in starts first
		}
	}
	servingTasks, _ := s.servingTasks()
	mustLeave := drained || s.breaksConstraints(t)
	if !mustLeave || len(servingTasks) != 1 {
		return false
	}
	return !s.expectsRelief(t)
}

// stopped reports whether the user wants no task to run. Constraints that merely fit no node may be a mistake.
func (s *snapshot) stopped() bool { return facts.Stopped(&s.Service.Spec) }

// breaksConstraints reports whether the constraints require a task to leave its node.
func (s *snapshot) breaksConstraints(t *api.Task) bool {
	if s.misplaced(t) {
		return true
	}
	return isGlobal(s.Service) && !Allows(s.Service.Spec.Task.Placement, s.Nodes[t.NodeID])
}

// replacesAllAtOnce reports whether a rollout is meant to stop all old tasks before it starts new ones.
func (s *snapshot) replacesAllAtOnce(old *api.Task) bool {
	config := s.rollout.config
	goesOn := s.rollout.Active() || s.continuesIn(s.slotOf(old))
	if !goesOn || s.canaries.holds {
		return false
	}
	if len(s.surplus) > 0 {
		return false
	}
	replicas := 0
	for _, p := range s.progress() {
		if p.unfinished() || p.last().Status.State != api.TaskStateCompleted { // or else it was meant to run once
			replicas++
		}
	}
	for _, sl := range s.slots {
		mayReturn := len(sl.absent) > 0 || s.reboots(sl)
		if mayReturn && !s.inScope(sl) { // a global service keeps the replica of such a node
			replicas++
		}
	}
	if config.startFirst && !traits.OfTask(old).Has(traits.HostPort) {
		return replicas == 1 && slices.ContainsFunc(s.Tasks, s.waitsInPlace) // the preset's order has given way
	}
	return config.parallelism == 0 || config.parallelism >= replicas
}

// continuesIn reports whether a rollout has ended despite a failure in a slot, and a new task is prepared there after all.
func (s *snapshot) continuesIn(sl *slot) bool {
	current, _ := s.bySpec(sl)
	prepared := len(current) > 0 && current[0].Status.State == api.TaskStateReady
	return prepared && !s.rollout.CompletedAt.IsZero()
}

// expectsRelief reports whether another replica may come to serve while a task stays on a node that it must leave.
func (s *snapshot) expectsRelief(t *api.Task) bool {
	if isGlobal(s.Service) {
		for _, n := range s.Nodes {
			if s.accepts(n) {
				return true
			}
		}
	}
	return slices.ContainsFunc(s.Tasks, func(o *api.Task) bool {
		if !isLive(o) || s.isCanary(o) {
			return false
		}
		waitsForStop := o.Slot == t.Slot && o.DesiredState != api.TaskStateRunning
		// The task's own successor gives its room up to another slot.
		inTheWay := func(next *api.Task) bool { return next != t && next.Slot == t.Slot && s.obstructs(next, o) }
		hopeless := findsNoNode(o) && (o.Slot == t.Slot || !slices.ContainsFunc(s.Tasks, inTheWay))
		if hopeless || waitsForStop {
			return false
		}
		return !draining(s.Nodes[o.NodeID]) && !s.misplaced(o)
	})
}
