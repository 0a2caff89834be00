// SPDX-License-Identifier: BSD-2-Clause

package specs

import (
	"cmp"
	"slices"

	"github.com/moby/swarmkit/v2/api"
	swarm "github.com/moby/swarmkit/v2/manager/orchestrator"

	"satld/internal/model/facts"
	"satld/internal/model/restart"
	"satld/internal/model/taskstate"
	"satld/orchestrator/internal/placement"
	"satld/orchestrator/task"
	"satld/swarmspec"
)

// The leader changes the placement in a task's copy of its service's spec. This file recovers the spec that the
// task was made from, and compares it with the service's.

// BindToNode makes the scheduler give a task a certain node. The scheduler looks at the constraints
// of only one task among all with the same SpecVersion, so the task must not have one.
func BindToNode(t *api.Task, state *taskstate.State, nodeID string) {
	p := cmp.Or(t.Spec.Placement.Copy(), &api.Placement{}) // the spec is shared with the service
	p.Constraints = append(p.Constraints, NodeConstraint(nodeID))
	t.Spec.Placement = p
	if t.SpecVersion != nil {
		state.Origin.SpecVersion, t.SpecVersion = t.SpecVersion, nil
	}
}

// NodeConstraint returns the constraint that BindToNode adds.
func NodeConstraint(nodeID string) string { return "node.id==" + nodeID }

// VersionOf returns the version of the service's spec that a task was made from, or nil.
func VersionOf(t *api.Task, state *taskstate.State) *api.Version {
	return cmp.Or(state.Origin.SpecVersion, t.SpecVersion)
}

// Of returns the spec that a task was made from, without what BindToNode and PlaceImage add.
func Of(t *api.Task, state *taskstate.State) *api.TaskSpec {
	boundNode := cmp.Or(state.Volume.NodeID, state.Rebalance.NodeID)
	changed := boundNode != "" || state.Origin.PlatformsChanged
	if !changed || t.Spec.Placement == nil {
		return &t.Spec
	}
	spec := t.Spec.Copy()
	p := spec.Placement
	if boundNode != "" {
		p.Constraints = slices.DeleteFunc(p.Constraints, func(c string) bool { return c == NodeConstraint(boundNode) })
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

// IsOutdated is Differs for a task whose state is not decoded yet.
func IsOutdated(t *api.Task, service *api.Service, node *api.Node) bool {
	return Differs(t, new(taskstate.Of(t)), service, node)
}

// Differs reports whether a task must be replaced to match its service's spec.
func Differs(t *api.Task, state *taskstate.State, service *api.Service, node *api.Node) bool {
	if service.Spec.Task.Placement == nil && t.Spec.Placement != nil {
		// SwarmKit's comparison fails if the placement was removed.
		with := *service
		with.Spec.Task.Placement = &api.Placement{}
		service = &with
	}
	unbound := *t
	unbound.Spec, unbound.SpecVersion = *Of(t, state), VersionOf(t, state)
	if keepsPolicy(t, &service.Spec) {
		unbound.Spec.Restart = service.Spec.Task.Restart
	}
	if t.Status.State == api.TaskStateCompleted { // SwarmKit spares only running tasks a new registry token
		unbound.Spec = withTokenOf(&service.Spec.Task, unbound.Spec)
	}
	if service.Spec.Annotations.Labels[swarmspec.LabelProxyProtocol] != t.ServiceAnnotations.Labels[swarmspec.LabelProxyProtocol] {
		return true // a program that expects the header cannot do without, and the reverse
	}
	if resourcesDiffer(t, &service.Spec.Task) {
		return true // a change in place keeps the task's version, which a rollback returns to
	}
	if !SameVersion(unbound.SpecVersion, service.SpecVersion) && differAtAGlance(&unbound.Spec, &service.Spec.Task) {
		return true // SwarmKit would copy and compare the whole spec to find that out
	}
	return swarm.IsTaskDirty(service, &unbound, node)
}

// keepsPolicy reports whether a task need not be replaced for the restart policy of a spec.
func keepsPolicy(t *api.Task, spec *api.ServiceSpec) bool {
	if t.Status.State != api.TaskStateCompleted {
		return facts.TaskMayComplete(t) && spec.Task.Restart == nil // an earlier client has deployed the same file
	}
	// A file has begun or ceased to wait for its completion.
	unstated := facts.TaskMayComplete(t) || facts.MayComplete(spec)
	return unstated && !task.RestartsCompleted(t) && !restart.Always(&spec.Task)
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

// Limits returns the limits of a spec that can change while a task runs.
func Limits(spec *api.TaskSpec) (l taskstate.Limits) {
	if r := spec.Resources; r != nil && r.Limits != nil {
		l.MemoryBytes, l.NanoCPUs = r.Limits.MemoryBytes, r.Limits.NanoCPUs
	}
	if c := spec.GetContainer(); c != nil {
		l.Pids = c.PidsLimit
	}
	return l
}

// SetLimits changes those limits.
func SetLimits(spec *api.TaskSpec, l taskstate.Limits) {
	spec.Resources = cmp.Or(spec.Resources, &api.ResourceRequirements{})
	spec.Resources.Limits = &api.Resources{MemoryBytes: l.MemoryBytes, NanoCPUs: l.NanoCPUs}
	if c := spec.GetContainer(); c != nil {
		c.PidsLimit = l.Pids
	}
}

// Resized returns a copy of a task with the limits and reservations of a spec.
func Resized(t *api.Task, spec *api.TaskSpec) *api.Task {
	t = t.Copy()
	SetLimits(&t.Spec, Limits(spec))
	t.Spec.Resources = spec.Resources.Copy()
	return t
}

// resourcesDiffer reports whether a task has other limits or reservations than a spec.
func resourcesDiffer(t *api.Task, spec *api.TaskSpec) bool {
	return Limits(&t.Spec) != Limits(spec) || placement.Reserved(&t.Spec) != placement.Reserved(spec)
}

// Growth returns by how much a spec reserves more than an earlier one.
func Growth(before, after *api.TaskSpec) placement.Amount {
	return placement.Reserved(after).Minus(placement.Reserved(before))
}
