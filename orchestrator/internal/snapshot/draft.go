// SPDX-License-Identifier: BSD-2-Clause

package snapshot

import (
	"cmp"
	"slices"

	"github.com/moby/swarmkit/v2/api"
	swarm "github.com/moby/swarmkit/v2/manager/orchestrator"
	"github.com/moby/swarmkit/v2/protobuf/ptypes"

	"satld/healthcheck"
	"satld/internal/model/condition"
	"satld/internal/model/depends"
	"satld/internal/model/facts"
	"satld/internal/model/policy"
	"satld/internal/model/replica"
	"satld/internal/model/taskstate"
	"satld/orchestrator/internal/cause"
	"satld/orchestrator/task"
)

// Draft is the next value of a task. Its fields may be assigned, but what they refer to is shared with the store.
type Draft struct {
	*api.Task
	State taskstate.State
	Base  *Task // nil for a new task
}

// Edit returns a draft of a task.
func (t *Task) Edit() *Draft { return &Draft{Task: new(*t.Task), State: *t.State, Base: t} }

// Encode returns the task to store.
func (d *Draft) Encode() *api.Task {
	t := d.Task
	if d.Base != nil {
		t = t.Copy()
	}
	taskstate.Update(t, func(state *taskstate.State) { *state = d.State })
	return t
}

// Role returns the role that an existing task has once its draft is stored.
func (d *Draft) Role() Role {
	t := *d.Base
	t.Task, t.State = d.Task, &d.State
	return roleOf(&t)
}

// ChargeCurrentSpec gives a task without a successor the service's spec version if it matches that spec. Its node
// has then spent the budget of that version, which must not start with a full one.
func (d *Draft) ChargeCurrentSpec() {
	current := d.Base.s.Service.SpecVersion
	if current != nil && !d.Base.Outdated && !d.Base.HasCurrentVersion() {
		d.State.Origin.SpecVersion = current
	}
}

// NewTask returns a task of the service's spec for a slot. It starts when a plan says so.
func (s *Snapshot) NewTask(key Key) *Draft {
	t := s.taskOf(s.Service, key)
	identify(s, t, s.replicaID())
	s.describeData(t, key)
	if s.Canaries.Holds {
		t.State.Rollout.Canary = s.Canaries.Kind()
	}
	return t
}

// Again returns a new task with the spec of an old one. During a rollout that may
// differ from the service's spec, because a restart is not an update.
func (s *Snapshot) Again(old *Task, key Key) *Draft {
	if !old.Outdated {
		return s.NewTask(key)
	}
	service := s.Service.Copy()
	service.Spec.Annotations = *old.ServiceAnnotations.Copy()
	service.Spec.Task = *old.OwnSpec().Copy()
	service.SpecVersion = old.Version().Copy()
	t := s.taskOf(service, key)
	identify(s, t, cmp.Or(replica.Of(old.Task).First(), replica.In(old.ServiceAnnotations.Labels), s.replicaID()))
	if old.Endpoint != nil {
		t.Endpoint = old.Endpoint.Copy()
	}
	t.State.Rollout.Canary = old.State.Rollout.Canary
	return t
}

func (s *Snapshot) taskOf(service *api.Service, key Key) *Draft {
	t := &Draft{Task: swarm.NewTask(s.Cluster, service, key.Number, key.NodeID)}
	t.Status.Timestamp, t.DesiredState = ptypes.MustTimestampProto(s.Now), api.TaskStateReady
	labels := s.WithDefaults(t.ServiceAnnotations.Labels)
	if policy.FitIn(labels).Optional() {
		labels = s.ProbeFit().Put(labels)
	}
	t.ServiceAnnotations.Labels = labels
	t.State.Restart.Lasted = facts.TaskMayComplete(t.Task) && s.lasted()
	return t
}

// Hold makes a new task wait for other services. Only the first tasks of a service do: while one runs, others start at once.
func (s *Snapshot) Hold(t *Draft) {
	if len(s.Held) > 0 {
		t.DesiredState, t.State.Awaits = api.TaskStateReady, s.Held
	}
}

// HoldSuccessor is Hold for the task that follows old. No dependency delays the restart after a crash.
func (s *Snapshot) HoldSuccessor(t *Draft, old *Task) {
	crashed := task.EndedByItself(old.Task) && len(old.State.Awaits) == 0
	if crashed && !s.Migration && !old.Has(cause.Shutdown) {
		return
	}
	if len(s.LooseDependencies()) > 0 {
		t.DesiredState, t.State.Restart.DueAt = api.TaskStateReady, s.Now
	}
	s.Hold(t)
}

// LooseDependencies returns those that only deploys wait for, like plain or optional ones of a Compose file. It leaves
// out migrations, which must not keep the version that has served from restarting.
func (s *Snapshot) LooseDependencies() []depends.Dependency {
	labels := s.Service.Spec.Annotations.Labels
	return slices.DeleteFunc(depends.Of(labels), func(d depends.Dependency) bool {
		return d.Condition == depends.Completed || slices.Contains(depends.After(labels), d.Name)
	})
}

// satld may take a service's probe from its image. Each task carries whether that has ever passed in
// the service, so the answer outlasts the task that has passed.

func (s *Snapshot) findProbeFit() (fit policy.Fit) {
	for _, t := range s.View.Tasks {
		if fit = max(fit, policy.FitIn(t.ServiceAnnotations.Labels), reportedFit(t)); fit == policy.ProbeProved {
			break
		}
	}
	return fit
}

// reportedFit returns what the status of a task says about the probe of its image.
func reportedFit(t *api.Task) policy.Fit {
	container := t.Spec.GetContainer()
	if container == nil || !(healthcheck.Spec{Labels: container.Labels}).Inherits() {
		return policy.ProbeChosen
	}
	c := condition.Of(t)
	if t.Status.State == api.TaskStateCompleted && c.Health == condition.Pending {
		return policy.ProbeWaived // a worker may never run for as long as the wait takes
	}
	if t.Status.State != api.TaskStateRunning || !condition.In(&t.Status) {
		return policy.ProbeUntried
	}
	switch {
	case c.Waived:
		return policy.ProbeWaived
	case c.Unprobed, c.Stop != condition.Live, c.Health == condition.Pending: // only a live task reports Unprobed
		return policy.ProbeUntried
	}
	return policy.ProbeProved
}
