// SPDX-License-Identifier: BSD-2-Clause

package reference

import (
	"cmp"
	"slices"
	"sync"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/api/defaults"
	"github.com/moby/swarmkit/v2/manager/constraint"
	swarm "github.com/moby/swarmkit/v2/manager/orchestrator"

	"satld/internal/model/facts"
	"satld/internal/model/replica"
	"satld/internal/model/taskstate"
)

// snapshot is a service at a point in time: its view, and what follows from it.
// It never changes. Planners embed it.
type snapshot struct {
	View
	taskStates
	now      time.Time
	slots    []*slot // those that have tasks, sorted by key
	rollout  rollout
	canaries canaryPhase
	gate     jobGate
	model    *api.Task        // the old task that empty slots get a copy of while an update holds or is paused; may be nil
	outdated map[string]bool  // by task ID; has only live tasks and the newest of each slot
	surplus  map[slotKey]bool // slots to remove, because there are more than replicas
	held     []string         // services that new tasks wait for
	// migration is View.migrates.
	migration bool
	// progress returns that of the slots that rollouts work on. It is computed once, when
	// first needed.
	progress func() []*progress
	// servingTasks is findServingTasks, computed in the same way.
	servingTasks func() ([]*api.Task, standing)
	// probeFit is findProbeFit, likewise.
	probeFit func() facts.Fit
	// quorum is findQuorum, likewise.
	quorum func() quorum
}

func newSnapshot(v View, now time.Time) *snapshot {
	states := decodeStates(v.Tasks)
	s := &snapshot{View: v, taskStates: states, now: now, slots: slotsOf(v, states), rollout: rolloutOf(v.Service), held: heldBy(v)}
	s.probeFit = sync.OnceValue(s.findProbeFit)
	s.outdated, s.migration = s.findOutdated(), v.migrates()
	if s.rollout.IsRollback() && slices.ContainsFunc(v.Tasks, s.predatesSpec) {
		// The rollback returns to an update that was superseded before it could prove itself.
		s.rollout.config.startFirst = s.rollout.config.startFirst || configOf(v.Service.Spec.Update, defaults.Service.Update).startFirst
	}
	if slices.ContainsFunc(v.Tasks, func(t *api.Task) bool { return s.outdated[t.ID] && s.mustStopFirst(t) }) {
		s.rollout.config.startFirst = false
	}
	s.canaries = s.canaryPhase()
	if s.canaries.holds {
		// The phase is a rollout of its own, so that what fails in it does not count after the promotion.
		s.rollout.id = s.rollout.id.CanaryPhase()
		s.rollout.config.startFirst = true
	}
	s.gate = s.jobGate()
	updatePaused := s.rollout.Paused() && !s.rollout.IsRollback()
	if s.updateIsHeld() || updatePaused {
		s.model = s.findModel()
	}
	s.surplus = s.surplusSlots()
	s.servingTasks = sync.OnceValues(s.findServingTasks)
	s.quorum = sync.OnceValue(s.findQuorum)
	s.progress = sync.OnceValue(s.rolloutProgress)
	return s
}

// updateIsHeld reports whether old tasks stay until a promotion, or until a job has completed.
func (s *snapshot) updateIsHeld() bool { return s.canaries.holds || s.gate.closed() }

// findOutdated returns snapshot.outdated.
func (s *snapshot) findOutdated() map[string]bool {
	outdated := map[string]bool{}
	for _, sl := range s.slots {
		for _, t := range sl.tasks {
			matters := t == sl.last() || !toldToStop(t)
			if matters && s.isOutdated(t) {
				outdated[t.ID] = true
			}
		}
	}
	return outdated
}

// isOutdated is IsOutdated for any task of the service.
func (s *snapshot) isOutdated(t *api.Task) bool {
	return differsFromService(t, s.stateOf(t), s.Service, s.Nodes[t.NodeID])
}

// predatesSpec reports whether a task is outdated, and from an earlier version than the service's spec.
func (s *snapshot) predatesSpec(t *api.Task) bool {
	if toldToStop(t) || !s.outdated[t.ID] {
		return false
	}
	own, wanted := s.specVersionOf(t), s.Service.SpecVersion
	if own == nil || wanted == nil {
		return false
	}
	return own.Index < wanted.Index
}

func (s *snapshot) rolloutProgress() (all []*progress) {
	for _, sl := range s.slots {
		if s.inScope(sl) {
			all = append(all, progressOf(sl, s))
		}
	}
	s.markRelapses(all)
	return all
}

// bySpec returns the live tasks of a slot that run the current spec, best first,
// and those that run older ones. It omits a task that is to take over from another one on a
// different node, unless a rollout is under way, which ends the move.
func (s *snapshot) bySpec(sl *slot) (current, old []*api.Task) {
	for _, t := range sl.live() {
		switch {
		case s.outdated[t.ID]:
			old = append(old, t)
		case !s.moves(t) || s.rollout.Active():
			current = append(current, t)
		}
	}
	slices.SortStableFunc(current, func(a, b *api.Task) int {
		return cmp.Or(cmp.Compare(fitness(b), fitness(a)), newestFirst(b, a))
	})
	return current, old
}

// replicas returns how many slots a replicated service should have.
func (s *snapshot) replicas() uint64 {
	if r := s.Service.Spec.GetReplicated(); r != nil {
		return r.Replicas
	}
	return 0
}

func (s *snapshot) scaledToZero() bool { return !isGlobal(s.Service) && s.replicas() == 0 }

// occupied reports whether a slot needs no new task: it has one, its last task
// must have no successor, or the rollout will create one.
func (s *snapshot) occupied(sl *slot) bool {
	last := sl.last()
	if last == nil {
		return false
	}
	own := &s.stateOf(last).Restart
	if len(sl.live()) > 0 {
		return true
	}
	if own.End != taskstate.NoEnd {
		return !s.runsAgain(last)
	}
	if s.outdated[last.ID] {
		rolloutFillsIt := !s.rollout.Paused() && !s.updateIsHeld()
		return own.Exhausted() || rolloutFillsIt
	}
	// A new spec starts with a full budget (case budget-2).
	return own.Exhausted() && sameVersion(s.specVersionOf(last), s.Service.SpecVersion)
}

// nodeLost reports whether a task must leave its node now: the node is gone or down, it is drained
// and the task may not linger, or the task's volume or constraints require it.
func (s *snapshot) nodeLost(t *api.Task) bool {
	if s.mustFinish(t) {
		return false // see planAttempt
	}
	if s.volumeLost(t) || s.misplaced(t) {
		return true
	}
	unavailable := t.NodeID != "" && swarm.InvalidNode(s.Nodes[t.NodeID])
	return unavailable && !s.lingers(t)
}

// misplaced reports whether an active node has ceased to meet the constraints of a task that it runs. New
// constraints do not count against an old task, because its update may yet fail.
func (v View) misplaced(t *api.Task) bool {
	n := v.Nodes[t.NodeID]
	if n == nil || n.Spec.Availability != api.NodeAvailabilityActive || !occupies(t) {
		return false
	}
	return !Allows(v.Service.Spec.Task.Placement, n) && !Allows(SpecOf(t).Placement, n)
}

// eligible reports whether a global service should run on a node.
func (s *snapshot) eligible(n *api.Node) bool {
	if swarm.InvalidNode(n) {
		return false
	}
	if Allows(s.Service.Spec.Task.Placement, n) {
		return true
	}
	// The old version keeps its nodes for now.
	return s.updateIsHeld() && s.modelFits(slotKey{node: n.ID})
}

// Allows reports whether the constraints of a placement, which may be nil, allow a node.
func Allows(p *api.Placement, n *api.Node) bool {
	if p == nil || len(p.Constraints) == 0 {
		return true
	}
	// The API refuses constraints that cannot be parsed.
	constraints, err := constraint.Parse(p.Constraints)
	return err != nil || constraint.NodeMatches(constraints, n)
}

// accepts reports whether a global service may get a new task on a node. A
// paused node keeps the task that it has.
func (s *snapshot) accepts(n *api.Node) bool {
	return s.eligible(n) && n.Spec.Availability != api.NodeAvailabilityPause
}

// inScope reports whether rollouts work on a slot.
func (s *snapshot) inScope(sl *slot) bool {
	if s.surplus[sl.key] || len(sl.tasks) == 0 {
		return false
	}
	n := s.Nodes[sl.key.node]
	return !isGlobal(s.Service) || s.accepts(n) && Allows(s.Service.Spec.Task.Placement, n)
}

// newTask creates a task of the service's spec in a slot. It starts when a plan says so.
func (s *snapshot) newTask(key slotKey) *api.Task {
	t := s.taskOf(s.Service, key)
	s.identify(t, replica.In(s.Service.Spec.Annotations.Labels))
	if s.canaries.holds {
		taskstate.Update(t, func(state *taskstate.State) { state.Rollout.Canary = s.canaries.kind() })
	}
	return t
}

func (s *snapshot) taskOf(service *api.Service, key slotKey) *api.Task {
	t := swarm.NewTask(s.Cluster, service, key.number, key.node)
	t.Status.Timestamp, t.ServiceAnnotations.Labels = timestamp(s.now), s.withDefaults(t.ServiceAnnotations.Labels)
	if labels := t.ServiceAnnotations.Labels; facts.FitIn(labels).Optional() {
		t.ServiceAnnotations.Labels = s.probeFit().Put(labels)
	}
	s.inheritLasting(t)
	t.DesiredState = api.TaskStateReady
	return t
}

// again creates a task with the spec of an old one. During a rollout that may
// differ from the service's spec, because a restart is not an update.
func (s *snapshot) again(old *api.Task, key slotKey) *api.Task {
	if !s.outdated[old.ID] {
		return s.newTask(key)
	}
	service := s.Service.Copy()
	service.Spec.Annotations = *old.ServiceAnnotations.Copy()
	service.Spec.Task = *SpecOf(old).Copy()
	service.SpecVersion = s.specVersionOf(old).Copy()
	t := s.taskOf(service, key)
	s.identify(t, cmp.Or(replica.Of(old), replica.In(old.ServiceAnnotations.Labels), replica.In(s.Service.Spec.Annotations.Labels)))
	if old.Endpoint != nil {
		t.Endpoint = old.Endpoint.Copy()
	}
	taskstate.Update(t, func(state *taskstate.State) { state.Rollout.Canary = s.stateOf(old).Rollout.Canary })
	return t
}
