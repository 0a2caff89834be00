// SPDX-License-Identifier: BSD-2-Clause

package snapshot

import (
	"satld/internal/model/replica"
	"satld/internal/model/traits"
)

// This file decides which replica.ID the tasks of a slot have. The replicas of a service have the numbers from 1 to
// their count. Those of slots can have gaps, and change when a stopped service is started, so data cannot depend on them.

// identify gives a new task the ID of its slot's replica. service is the ID of its service, which may be "".
func identify(s *Snapshot, t *Draft, service replica.ID) {
	switch {
	case service == "":
	case s.Global:
		t.Annotations.Labels = service.OnNode(t.NodeID).Put(t.Annotations.Labels)
	case s.Service.Spec.GetReplicated() != nil:
		t.Annotations.Labels = s.ReplicaIn(t.Slot, service).Put(t.Annotations.Labels)
	}
}

// replicaID returns the ID of the service, or "" if its tasks keep no unnamed volumes.
func (s *Snapshot) replicaID() replica.ID {
	if !traits.FromStore(&s.Service.Spec).KeepsUnnamed() {
		return ""
	}
	return replica.OfService(s.Service.ID, s.Service.Spec.Annotations.Labels)
}

// ReplicaIn returns the ID of the replica in a slot, if the service has the given one. A surplus slot may have none.
func (s *Snapshot) ReplicaIn(slot uint64, service replica.ID) replica.ID {
	return service.Numbered(s.replicaNumbers()[slot])
}

// findReplicaNumbers returns the numbers of the replicas by their slots, also for the slots that are about to be filled.
func (s *Snapshot) findReplicaNumbers() map[uint64]uint64 {
	numbers, taken := map[uint64]uint64{}, map[uint64]bool{}
	slots := s.slotsOfReplicas()
	for _, sl := range s.Slots {
		number := sl.replicaNumber()
		fits := number <= uint64(len(slots)) && sl.stays()
		if number != 0 && !taken[number] && sl.Occupied() && (fits || sl.mayNeedItsNumber()) {
			numbers[sl.Number], taken[number] = number, true
		}
	}
	free := uint64(1)
	for _, slot := range slots {
		if numbers[slot] != 0 {
			continue
		}
		for taken[free] {
			free++
		}
		numbers[slot], taken[free] = free, true
	}
	return numbers
}

// slotsOfReplicas returns the numbers of the slots that stay, and then of those to fill.
func (s *Snapshot) slotsOfReplicas() (slots []uint64) {
	occupied := map[uint64]bool{}
	for _, sl := range s.Slots {
		occupied[sl.Number] = sl.Occupied()
		if sl.stays() {
			slots = append(slots, sl.Number)
		}
	}
	for next := uint64(1); uint64(len(slots)) < s.Replicas; next++ {
		if !occupied[next] {
			slots = append(slots, next)
		}
	}
	return slots
}

// stays reports whether a slot has a replica that its service keeps. A stopped service keeps all.
func (sl *Slot) stays() bool { return sl.Occupied() && (!sl.Surplus || sl.s.ScaledToZero()) }

// replicaNumber returns the number of the replica that the slot's last task belongs to, or 0.
func (sl *Slot) replicaNumber() uint64 {
	if last := sl.Last(); last != nil {
		return replica.Of(last.Task).Number()
	}
	return 0
}

// mayNeedItsNumber reports whether data may depend on the number of a slot's replica. A task claims its unnamed
// volumes before it starts, so only a start shows that it has none.
func (sl *Slot) mayNeedItsNumber() bool {
	return sl.keepsUnnamed() || !sl.Tasks.Any(func(t *Task) bool { return t.Runs() || t.Reported == Ended })
}

// keepsUnnamed reports whether the slot's replica has unnamed volumes. A successor gets them only after its creation, so
// the tasks before it count too.
func (sl *Slot) keepsUnnamed() bool {
	return sl.Tasks.Any(func(t *Task) bool {
		sameReplica := replica.HasVolumes(t.Task) && replica.Of(t.Task) == replica.Of(sl.Last().Task)
		return sameReplica && traits.OfTask(t.Task).Has(traits.WritesUnnamed)
	})
}
