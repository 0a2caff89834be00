// SPDX-License-Identifier: BSD-2-Clause

package reference

import (
	"cmp"
	"slices"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/replica"
	"satld/internal/model/revision"
	"satld/internal/store/records"
	"satld/swarmspec"
)

// This file hands a service's replica.ID to the tasks of one slot, and from one spec to the next.

// carryReplicaID gives the service's next spec the ID that belongs to its data. back says that it is a rollback.
func (s *snapshot) carryReplicaID(next *api.ServiceSpec, back bool) {
	id := revision.ReplicaAfter(&s.Service.Spec, next)
	if present := replica.In(s.Service.Spec.Annotations.Labels); back && present != "" {
		id = cmp.Or(s.replicaInUse(), present)
	}
	next.Annotations.Labels = id.Put(next.Annotations.Labels)
}

// replicaInUse returns the ID of the data that clients have seen last, or "" if no task tells. It differs from the
// spec's only while a renewal has not taken effect, as when its first task fails.
func (s *snapshot) replicaInUse() (id replica.ID) {
	for _, t := range slices.SortedFunc(slices.Values(s.Tasks), records.OldestFirst) {
		if replica.Of(t) == "" || !Served(t) {
			continue
		}
		id = replica.Of(t)
		if !toldToStop(t) && t.Status.State == api.TaskStateRunning {
			break // it outlasts a successor that has started beside it
		}
	}
	return id
}

// identify gives a new task an ID, which may be "", if its slot is the one to have it.
func (s *snapshot) identify(t *api.Task, id replica.ID) {
	if id != "" && s.Service.Spec.GetReplicated() != nil && t.Slot != 0 && t.Slot == s.identifiedSlot() {
		t.Annotations.Labels = id.Put(t.Annotations.Labels)
	}
}

// identifiedSlot returns the number of the slot that has the ID. If none has, it is the next to be filled, or else the first.
func (s *snapshot) identifiedSlot() uint64 {
	var occupied []uint64
	for _, sl := range s.slots {
		if !s.occupied(sl) {
			continue
		}
		if replica.Of(sl.last()) != "" {
			return sl.key.number
		}
		occupied = append(occupied, sl.key.number)
	}
	if len(occupied) > 0 && uint64(len(occupied)) >= s.replicas() {
		return occupied[0]
	}
	next := uint64(1)
	for slices.Contains(occupied, next) {
		next++
	}
	return next
}

// identifyExisting gives the ID to the tasks that are older than it, so that they keep their volumes without a restart.
func (s *snapshot) identifyExisting() (changes []Change) {
	id := replica.In(s.Service.Spec.Annotations.Labels)
	if id == "" || isGlobal(s.Service) {
		return nil
	}
	number := s.identifiedSlot()
	for _, sl := range s.slots {
		for _, t := range sl.live() {
			if t.Slot != number || replica.Of(t) != "" {
				continue
			}
			renewed := t.Spec.ForceUpdate != s.Service.Spec.Task.ForceUpdate && id != replica.OfContainer(swarmspec.ContainerID(t.ID))
			if renewed {
				continue // the ID is meant to leave its volumes behind
			}
			identified := t.Copy()
			identified.Annotations.Labels = id.Put(t.Annotations.Labels)
			changes = append(changes, Change{Reason: "task keeps its volumes", Update: []*api.Task{identified}})
		}
	}
	return changes
}
