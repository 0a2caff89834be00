// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"maps"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/internal/storepeek"
)

// resizePlanner gives running tasks new limits and reservations, so that a spec that changes nothing
// else replaces none of them. If a node lacks room for a larger reservation, the rollout replaces the task.
type resizePlanner struct{ *snapshot }

func (r resizePlanner) plan() (changes []Change, next time.Time) {
	free := r.Free.copy()
	for _, sl := range r.slots {
		for _, t := range sl.live() {
			if !r.outdated[t.ID] || t.Status.State != api.TaskStateRunning {
				continue
			}
			resized := t.Copy()
			resized.Spec.Resources = r.Service.Spec.Task.Resources.Copy()
			if has, wants := resized.Spec.GetContainer(), r.Service.Spec.Task.GetContainer(); has != nil && wants != nil {
				has.PidsLimit = wants.PidsLimit // SwarmKit keeps this limit apart from the others
			}
			if IsOutdated(resized, r.Service, r.Nodes[t.NodeID]) || !free.take(t.NodeID, growth(t, resized)) {
				continue
			}
			changes = append(changes, Change{Reason: "limits changed", Update: []*api.Task{resized}})
		}
	}
	return changes, time.Time{}
}

// amount is a reservation of memory and CPU.
type amount struct{ bytes, nanoCPUs int64 }

func (a amount) minus(b amount) amount { return amount{a.bytes - b.bytes, a.nanoCPUs - b.nanoCPUs} }

func reserved(t *api.Task) amount {
	if t.Spec.Resources == nil || t.Spec.Resources.Reservations == nil {
		return amount{}
	}
	return amount{t.Spec.Resources.Reservations.MemoryBytes, t.Spec.Resources.Reservations.NanoCPUs}
}

// growth returns by how much a task reserves more than before.
func growth(before, after *api.Task) amount { return reserved(after).minus(reserved(before)) }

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
	wanted := reserved(&api.Task{Spec: v.Service.Spec.Task})
	free := room{}
	for _, t := range v.Tasks {
		more := wanted.minus(reserved(t))
		n := v.Nodes[t.NodeID]
		if _, known := free[t.NodeID]; known || more.bytes <= 0 && more.nanoCPUs <= 0 || n == nil || n.Description == nil || n.Description.Resources == nil {
			continue
		}
		left := amount{n.Description.Resources.MemoryBytes, n.Description.Resources.NanoCPUs}
		for _, o := range storepeek.TasksOn(tx, t.NodeID) {
			if o.Status.State <= api.TaskStateRunning {
				left = left.minus(reserved(o))
			}
		}
		free[t.NodeID] = left
	}
	return free
}
