// SPDX-License-Identifier: BSD-2-Clause

package reference

import (
	"cmp"
	"maps"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/model/condition"
	"satld/internal/model/taskstate"
	"satld/internal/store/storepeek"
	"satld/orchestrator/internal/placement"
)

// resizePlanner gives running tasks new limits and reservations, so that a spec that changes nothing
// else replaces none of them. If a node lacks room for a larger reservation, or refuses the limits
// because a task uses too much, the rollout replaces the task.
type resizePlanner struct{ *snapshot }

func (r resizePlanner) plan() (changes []Change, next time.Time) {
	free, wanted := r.Free.copy(), limitsOf(&r.Service.Spec.Task)
	for _, sl := range r.slots {
		for _, t := range sl.live() {
			if t.Status.State != api.TaskStateRunning {
				continue
			}
			if restored := r.restoreLimits(t); restored != nil {
				changes = append(changes, Change{Reason: t.Status.Err, Update: []*api.Task{restored}})
				continue
			}
			refused := r.stateOf(t).Resize.Refused
			triedBefore := refused != nil && *refused == wanted
			if !r.outdated[t.ID] || triedBefore {
				continue
			}
			resized := resized(t, &r.Service.Spec.Task)
			stillOutdated := differsFromService(resized, r.stateOf(t), r.Service, r.Nodes[t.NodeID])
			if stillOutdated || !free.take(t.NodeID, growth(t, resized)) {
				continue
			}
			previous := limitsOf(&t.Spec)
			if previous != wanted {
				taskstate.Update(resized, func(state *taskstate.State) { state.Resize.Previous = &previous })
			}
			changes = append(changes, Change{Reason: "limits changed", Update: []*api.Task{resized}})
		}
	}
	return changes, time.Time{}
}

// resized returns a copy of a task with the limits and reservations of a spec.
func resized(t *api.Task, spec *api.TaskSpec) *api.Task {
	t = t.Copy()
	setLimits(&t.Spec, limitsOf(spec))
	t.Spec.Resources = spec.Resources.Copy()
	return t
}

// restoreLimits returns the task with its previous limits if its node has refused the new ones, or else nil.
// The task is then outdated, and if it ends before the rollout reaches it, its successor gets limits that work.
func (r resizePlanner) restoreLimits(t *api.Task) *api.Task {
	previous := r.stateOf(t).Resize.Previous
	if previous == nil {
		return nil // they were never changed, or are restored already
	}
	if condition.Of(t).Cause != condition.LimitsRefused {
		return nil
	}
	refused := limitsOf(&t.Spec)
	restored := taskstate.With(t, func(state *taskstate.State) { state.Resize = taskstate.Resize{Refused: &refused} })
	setLimits(&restored.Spec, *previous)
	return restored
}

func limitsOf(spec *api.TaskSpec) (l taskstate.Limits) {
	if r := spec.Resources; r != nil && r.Limits != nil {
		l.MemoryBytes, l.NanoCPUs = r.Limits.MemoryBytes, r.Limits.NanoCPUs
	}
	if c := spec.GetContainer(); c != nil {
		l.Pids = c.PidsLimit
	}
	return l
}

func setLimits(spec *api.TaskSpec, l taskstate.Limits) {
	spec.Resources = cmp.Or(spec.Resources, &api.ResourceRequirements{})
	spec.Resources.Limits = &api.Resources{MemoryBytes: l.MemoryBytes, NanoCPUs: l.NanoCPUs}
	if c := spec.GetContainer(); c != nil {
		c.PidsLimit = l.Pids
	}
}

// resourcesDiffer reports whether a task has other limits or reservations than a spec.
func resourcesDiffer(t *api.Task, spec *api.TaskSpec) bool {
	return limitsOf(&t.Spec) != limitsOf(spec) || reserved(&t.Spec) != reserved(spec)
}

// amount is a reservation of memory and CPU.
type amount struct{ bytes, nanoCPUs int64 }

func (a amount) minus(b amount) amount { return amount{a.bytes - b.bytes, a.nanoCPUs - b.nanoCPUs} }

func reserved(spec *api.TaskSpec) amount {
	cpus, memory := placement.Reservation(spec)
	return amount{bytes: memory, nanoCPUs: cpus}
}

// growth returns by how much a task reserves more than before.
func growth(before, after *api.Task) amount {
	return reserved(&after.Spec).minus(reserved(&before.Spec))
}

// room is what no task has reserved, by node ID.
type room map[string]amount

func (r room) copy() room {
	if r == nil {
		return room{}
	}
	return maps.Clone(r)
}

// take reserves an amount, and reports whether the node has it.
func (r room) take(nodeID string, a amount) bool {
	left := r[nodeID].minus(a)
	if a.bytes > 0 && left.bytes < 0 || a.nanoCPUs > 0 && left.nanoCPUs < 0 {
		return false
	}
	r[nodeID] = left
	return true
}

// roomFor returns the room on the nodes of a service's tasks, or nil if none of them needs more than it has.
func roomFor(tx store.ReadTx, v View) room {
	if v.Service == nil {
		return nil
	}
	wanted := reserved(&v.Service.Spec.Task)
	free := room{}
	for _, t := range v.Tasks {
		more := wanted.minus(reserved(&t.Spec))
		n := v.Nodes[t.NodeID]
		if _, known := free[t.NodeID]; known || more.bytes <= 0 && more.nanoCPUs <= 0 || n == nil || n.Description == nil || n.Description.Resources == nil {
			continue
		}
		left := amount{n.Description.Resources.MemoryBytes, n.Description.Resources.NanoCPUs}
		for o := range storepeek.EachTaskOn(tx, t.NodeID) {
			if o.Status.State <= api.TaskStateRunning {
				left = left.minus(reserved(&o.Spec))
			}
		}
		free[t.NodeID] = left
	}
	return free
}
