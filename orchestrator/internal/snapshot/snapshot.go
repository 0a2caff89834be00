// SPDX-License-Identifier: BSD-2-Clause

// Package snapshot classifies a service and its tasks, once for each plan. It decides nothing.
//
// Each [Task] gets a [Role], which says how far the service can rely on it, and the causes for which it has to go.
// Both come from the tables in role.go.
package snapshot

import (
	"sync"
	"time"

	"github.com/moby/swarmkit/v2/api"
	swarm "github.com/moby/swarmkit/v2/manager/orchestrator"

	"satld/internal/model/facts"
	"satld/internal/model/policy"
	"satld/internal/model/revision"
	"satld/orchestrator/internal/placement"
	"satld/orchestrator/internal/specs"
	"satld/orchestrator/internal/view"
	"satld/orchestrator/links"
)

// Snapshot is a service at a point in time: its view, and what follows from it. It never changes.
type Snapshot struct {
	view.View
	Now time.Time
	// Policy is the service's, with what it inherits from the cluster.
	Policy policy.Policy

	Tasks List    // in the order of the view
	Slots []*Slot // those that have tasks, sorted by key
	Live  List    // the live tasks of all slots, without stand-ins

	Global     bool
	Replicas   uint64       // of a replicated service
	Updates    specs.Config // it also applies to drains and moves, even after a rollback
	Migration  bool         // see view.Migrates
	Held       []string     // the services that new tasks wait for
	ScalesDown bool         // a slot is surplus

	Rollout  Rollout
	Canaries CanaryPhase
	Gate     Gate
	Model    *Task // the old task that empty slots get a copy of while an update is held or paused; may be nil

	// The rest is computed once, when it is first needed.

	// Progress returns that of the slots that rollouts work on.
	Progress func() []*Progress
	// Relied returns the tasks of the highest role, if that is at least Silent. They are what the service relies on.
	Relied func() (List, Role)
	// Quorum returns the state of the service's members.
	Quorum func() Quorum
	// ProbeFit returns the most that any task knows about the probe of the image.
	ProbeFit func() policy.Fit
	// InWaves reports whether the rollout has proven its release, so that further tasks need no window. See pace.go.
	InWaves func() bool
	// Fronted is links.Fronted, which reads all services.
	Fronted func() bool
	// lasted reports whether a task of the service has run for longer than facts.BriefRun.
	lasted func() bool
	// replicaNumbers returns the numbers of the replica.IDs, by slot.
	replicaNumbers func() map[uint64]uint64
	// lastArrival returns when the dependencies of the service were up, or will be at the latest.
	lastArrival func() arrival
}

// Bare returns a snapshot that only has the tasks, in their slots and with their reported roles. The service may be nil.
func Bare(v view.View, now time.Time) *Snapshot {
	s := &Snapshot{View: v, Now: now, Tasks: make(List, len(v.Tasks))}
	if v.Service != nil {
		s.Policy = policy.Of(s.WithDefaults(v.Service.Spec.Annotations.Labels))
	}
	tasks := make([]Task, len(v.Tasks)) // one allocation for all
	for i, t := range v.Tasks {
		tasks[i] = s.wrap(t)
		s.Tasks[i] = &tasks[i]
	}
	s.sortIntoSlots()
	return s
}

// New returns the snapshot of a service or job. That of a removed one is bare.
func New(v view.View, now time.Time) *Snapshot {
	s := Bare(v, now)
	if s.Service == nil {
		return s
	}
	s.Global, s.Updates, s.Held = swarm.IsGlobalService(s.Service), specs.UpdateConfig(s.Service), view.HeldBy(v)
	if mode := s.Service.Spec.GetReplicated(); mode != nil {
		s.Replicas = mode.Replicas
	}
	s.Progress, s.Relied, s.Quorum = sync.OnceValue(s.findProgress), sync.OnceValues(s.findRelied), sync.OnceValue(s.findQuorum)
	s.ProbeFit, s.lastArrival = sync.OnceValue(s.findProbeFit), sync.OnceValue(s.findLastArrival)
	s.InWaves, s.replicaNumbers = sync.OnceValue(s.findInWaves), sync.OnceValue(s.findReplicaNumbers)
	s.Fronted = sync.OnceValue(func() bool { return s.Tx != nil && links.Fronted(s.Tx, s.Service) })
	s.lasted = sync.OnceValue(func() bool { return revision.Read(s.Tx, s.Service).Current().Lasted })

	// Roles depend on the rollout, and the choice of surplus slots depends on roles.
	if specs.Managed(s.Service) {
		s.Migration = view.Migrates(v)
		describeRollout(s)
	}
	for _, t := range s.Tasks {
		classify(t)
	}
	if specs.Managed(s.Service) {
		markSurplus(s)
	}
	return s
}

// Reached reports whether a time has come. Zero stands for no time at all.
func (s *Snapshot) Reached(at time.Time) bool { return !at.IsZero() && !at.After(s.Now) }

// ScaledToZero reports whether a replicated service should have no task.
func (s *Snapshot) ScaledToZero() bool { return !s.Global && s.Replicas == 0 }

// Stopped reports whether the user wants no task to run. Constraints that merely fit no node may be a mistake.
func (s *Snapshot) Stopped() bool { return facts.Stopped(&s.Service.Spec) }

// WithDefaults returns the labels of a service, with the cluster's defaults for those that it lacks.
func (s *Snapshot) WithDefaults(labels map[string]string) map[string]string {
	if s.Cluster == nil {
		return labels
	}
	return policy.Inherited(labels, s.Cluster.Spec.Annotations.Labels)
}

// Concluding returns the history in which the service's current revision has an outcome, for a write of the service's next value.
func (s *Snapshot) Concluding(next *api.Service, outcome revision.Outcome, why string) revision.History {
	h := revision.Read(s.Tx, s.Service)
	if current := h.Current(); current.Outcome != revision.Completed {
		current.Outcome, current.Reason = outcome, why
	}
	return h.Follow(next, s.Now)
}

// Eligible reports whether a global service should run on a node.
func (s *Snapshot) Eligible(n *api.Node) bool {
	if swarm.InvalidNode(n) {
		return false
	}
	if placement.Allows(s.Service.Spec.Task.Placement, n) {
		return true
	}
	// The old version keeps its nodes for now.
	return s.UpdateIsHeld() && s.ModelFits(Key{NodeID: n.ID})
}

// Accepts reports whether a global service may get a new task on a node. A paused node keeps the task that it has.
func (s *Snapshot) Accepts(n *api.Node) bool {
	return s.Eligible(n) && n.Spec.Availability != api.NodeAvailabilityPause
}
