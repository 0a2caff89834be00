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
	release := func(o *api.Task, room Amount) {
		counted[o.ID] = true
		s.cpus[o.NodeID] += room.NanoCPUs
		s.memory[o.NodeID] += room.Bytes
		if o.ServiceID == t.ServiceID && !task.Canceled(o) {
			s.replicas[o.NodeID]++
		}
	}
	if inPlace {
		for _, o := range c.slotMates(t) {
			release(o, Reserved(&o.Spec))
			s.ports[o.ID] = true
		}
	}
	for _, next := range c.usage.inPlace {
		for _, old := range c.slotMates(next) {
			if counted[next.ID] || counted[old.ID] || c.usage.inPlace[old.ID] != nil {
				continue
			}
			held, wanted := Reserved(&old.Spec), Reserved(&next.Spec)
			release(old, Amount{min(held.Bytes, wanted.Bytes), min(held.NanoCPUs, wanted.NanoCPUs)})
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

// Amount is a reservation of memory and CPU.
type Amount struct{ Bytes, NanoCPUs int64 }

// Minus returns the difference of two amounts.
func (a Amount) Minus(b Amount) Amount { return Amount{a.Bytes - b.Bytes, a.NanoCPUs - b.NanoCPUs} }

// Reserved returns what a task of a spec reserves on its node.
func Reserved(spec *api.TaskSpec) Amount {
	if r := spec.Resources; r != nil && r.Reservations != nil {
		return Amount{r.Reservations.MemoryBytes, r.Reservations.NanoCPUs}
	}
	return Amount{}
}
