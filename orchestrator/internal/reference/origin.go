// SPDX-License-Identifier: BSD-2-Clause

package reference

import (
	"cmp"
	"slices"

	"github.com/moby/swarmkit/v2/api"
	swarm "github.com/moby/swarmkit/v2/manager/orchestrator"

	"satld/internal/model/taskstate"
)

// The leader changes the placement in a task's copy of its service's spec. This file recovers the spec that the
// task was made from, and compares it with the service's.

// bindToNode makes the scheduler give a task a certain node. The scheduler looks at the constraints
// of only one task among all with the same SpecVersion, so the task must not have one.
func bindToNode(t *api.Task, nodeID string) {
	p := cmp.Or(t.Spec.Placement.Copy(), &api.Placement{}) // the spec is shared with the service
	p.Constraints = append(p.Constraints, nodeConstraint(nodeID))
	t.Spec.Placement = p
	if t.SpecVersion != nil {
		taskstate.Update(t, func(state *taskstate.State) { state.Origin.SpecVersion = t.SpecVersion })
		t.SpecVersion = nil
	}
}

func nodeConstraint(nodeID string) string { return "node.id==" + nodeID }

// SpecVersion returns the version of the service's spec that a task was made from, or nil.
func SpecVersion(t *api.Task) *api.Version {
	state := taskstate.Of(t)
	return specVersion(t, &state)
}

// specVersionOf is SpecVersion with the decoded state.
func (states taskStates) specVersionOf(t *api.Task) *api.Version {
	return specVersion(t, states.stateOf(t))
}

func specVersion(t *api.Task, state *taskstate.State) *api.Version {
	return cmp.Or(state.Origin.SpecVersion, t.SpecVersion)
}

// SpecOf returns the spec that a task was made from, without what BindToVolume, PlaceImage and a move add.
func SpecOf(t *api.Task) *api.TaskSpec {
	state := taskstate.Of(t)
	return specOf(t, &state)
}

func specOf(t *api.Task, state *taskstate.State) *api.TaskSpec {
	boundNode := cmp.Or(state.Volume.NodeID, state.Rebalance.NodeID)
	changed := boundNode != "" || state.Origin.PlatformsChanged
	if !changed || t.Spec.Placement == nil {
		return &t.Spec
	}
	spec := t.Spec.Copy()
	p := spec.Placement
	if boundNode != "" {
		p.Constraints = slices.DeleteFunc(p.Constraints, func(c string) bool { return c == nodeConstraint(boundNode) })
	}
	if state.Origin.PlatformsChanged {
		p.Platforms = state.Origin.Platforms
		p.Constraints = slices.DeleteFunc(p.Constraints, isOwn)
	}
	if len(p.Constraints) == 0 {
		p.Constraints = nil // as in the service's spec, which this is compared with
	}
	return spec
}

// IsOutdated reports whether a task must be replaced to match its service's
// spec. A new number of replicas or new update settings do not require that, nor
// does a new placement that the task's node satisfies. Of the service's labels, only
// LabelProxyProtocol does.
func IsOutdated(t *api.Task, service *api.Service, node *api.Node) bool {
	state := taskstate.Of(t)
	return differsFromService(t, &state, service, node)
}

func differsFromService(t *api.Task, state *taskstate.State, service *api.Service, node *api.Node) bool {
	if service.Spec.Task.Placement == nil && t.Spec.Placement != nil {
		// SwarmKit's comparison fails if the placement was removed.
		with := *service
		with.Spec.Task.Placement = &api.Placement{}
		service = &with
	}
	unbound := *t
	unbound.Spec, unbound.SpecVersion = *specOf(t, state), specVersion(t, state)
	if keepsPolicy(t, &service.Spec) {
		unbound.Spec.Restart = service.Spec.Task.Restart
	}
	if t.Status.State == api.TaskStateCompleted { // SwarmKit spares only running tasks a new registry token
		unbound.Spec = withTokenOf(&service.Spec.Task, unbound.Spec)
	}
	if service.Spec.Annotations.Labels[LabelProxyProtocol] != t.ServiceAnnotations.Labels[LabelProxyProtocol] {
		return true // a program that expects the header cannot do without, and the reverse
	}
	if resourcesDiffer(t, &service.Spec.Task) {
		return true // a change in place keeps the task's version, which a rollback returns to
	}
	if !sameVersion(unbound.SpecVersion, service.SpecVersion) && differAtAGlance(&unbound.Spec, &service.Spec.Task) {
		return true // SwarmKit would copy and compare the whole spec to find that out
	}
	return swarm.IsTaskDirty(service, &unbound, node)
}

// withTokenOf returns a spec with the registry credentials of another.
func withTokenOf(other *api.TaskSpec, spec api.TaskSpec) api.TaskSpec {
	if spec.GetContainer() == nil || other.GetContainer() == nil {
		return spec
	}
	c := *spec.GetContainer()
	c.PullOptions = other.GetContainer().PullOptions
	spec.Runtime = &api.TaskSpec_Container{Container: &c}
	return spec
}

// differAtAGlance reports whether two specs differ in one of a few fields that are cheap to compare.
func differAtAGlance(a, b *api.TaskSpec) bool {
	if a.ForceUpdate != b.ForceUpdate {
		return true
	}
	x, y := a.GetContainer(), b.GetContainer()
	if x == nil || y == nil {
		return false
	}
	return x.Image != y.Image || len(x.Labels) != len(y.Labels)
}
