// SPDX-License-Identifier: BSD-2-Clause

package snapshot

import (
	"slices"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/replica"
)

// This file decides which replica.ID the tasks of a slot have.

// identify gives a new task the ID of its slot's replica. service is the ID of its service, which may be "".
func identify(s *Snapshot, t *Draft, service replica.ID) {
	if service != "" && s.Service.Spec.GetReplicated() != nil && t.Slot != 0 {
		t.Annotations.Labels = s.ReplicaIn(t.Slot, service).Put(t.Annotations.Labels)
	}
}

// ReplicaIn returns the ID of the replica in a slot, if the service has the given one.
func (s *Snapshot) ReplicaIn(slot uint64, service replica.ID) replica.ID {
	if slot == s.firstReplica() {
		return service
	}
	return service.Further(slot)
}

// findFirstReplica returns the number of the slot that has the first replica. If none has, it is the next to be filled,
// or else the first that may become it, or 0.
func (s *Snapshot) findFirstReplica() uint64 {
	var taken []uint64
	var occupied []*Slot
	for _, sl := range s.Slots {
		if sl.Occupied() {
			if replica.Of(sl.Last().Task).IsFirst() {
				return sl.Number
			}
			occupied = append(occupied, sl)
		}
		if sl.Occupied() || sl.Tasks.Any(hasFurtherData) {
			taken = append(taken, sl.Number)
		}
	}
	if len(occupied) > 0 && uint64(len(occupied)) >= s.Replicas {
		if i := slices.IndexFunc(occupied, (*Slot).mayBecomeFirst); i >= 0 {
			return occupied[i].Number
		}
		return 0
	}
	next := uint64(1)
	for slices.Contains(taken, next) {
		next++
	}
	return next
}

// mayBecomeFirst reports whether a slot stays, and no data depends on its present ID. A task claims its unnamed
// volumes before it starts, so only a start shows that it has none.
func (sl *Slot) mayBecomeFirst() bool {
	claimsNothing := func(t *Task) bool { return replica.Of(t.Task) == "" || t.Status.State >= api.TaskStateRunning }
	return !sl.Surplus && sl.Tasks.Any(claimsNothing) && !sl.Tasks.Any(hasFurtherData)
}

func hasFurtherData(t *Task) bool {
	return replica.Of(t.Task).IsFurther() && replica.HasVolumes(t.Task)
}
