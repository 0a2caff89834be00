// SPDX-License-Identifier: BSD-2-Clause

package placement

import (
	"github.com/moby/swarmkit/v2/api"

	"satld/internal/store/storepeek"
	"satld/orchestrator/task"
)

// shared is what the usage counts twice, because tasks of one slot will have it one after the other.
// See taskstate.Placement.InPlace.
type shared struct {
	cpus, memory map[string]int64 // by node ID
	replicas     map[string]int   // of the service whose task is being placed, likewise
	ports        map[string]bool  // the IDs of the tasks whose ports are free
}

// sharedFor returns what is free for a task although the usage counts it. With inPlace, that includes the room of its slot.
func (c *chooser) sharedFor(t *api.Task, inPlace bool) shared {
	if !inPlace && len(c.usage.inPlace) == 0 {
		return shared{}
	}
	s := shared{map[string]int64{}, map[string]int64{}, map[string]int{}, map[string]bool{}}
	counted := map[string]bool{}
	release := func(o *api.Task, cpus, memory int64) {
		counted[o.ID] = true
		s.cpus[o.NodeID] += cpus
		s.memory[o.NodeID] += memory
		if o.ServiceID == t.ServiceID && !task.Canceled(o) {
			s.replicas[o.NodeID]++
		}
	}
	if inPlace {
		for _, o := range c.slotMates(t) {
			cpus, memory := Reservation(&o.Spec)
			release(o, cpus, memory)
			s.ports[o.ID] = true
		}
	}
	for _, next := range c.usage.inPlace {
		for _, old := range c.slotMates(next) {
			if counted[next.ID] || counted[old.ID] || c.usage.inPlace[old.ID] != nil {
				continue
			}
			oldCPUs, oldMemory := Reservation(&old.Spec)
			cpus, memory := Reservation(&next.Spec)
			release(old, min(cpus, oldCPUs), min(memory, oldMemory))
			break
		}
	}
	return s
}

// slotMates returns the other tasks of a slot that take room on the task's node, or on any if it has none.
func (c *chooser) slotMates(t *api.Task) (mates []*api.Task) {
	for _, stored := range storepeek.TasksIn(c.tx, t.ServiceID, t.Slot) {
		o := c.usage.placed[stored.ID]
		if o == nil || o.ID == t.ID {
			continue
		}
		if t.NodeID == "" || t.NodeID == o.NodeID {
			mates = append(mates, o)
		}
	}
	return mates
}

// Reservation returns what a task of a spec reserves on its node.
func Reservation(spec *api.TaskSpec) (cpus, memory int64) {
	if r := spec.Resources; r != nil && r.Reservations != nil {
		return r.Reservations.NanoCPUs, r.Reservations.MemoryBytes
	}
	return 0, 0
}
