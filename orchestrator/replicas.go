// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/restart"
	"satld/internal/model/traits"
	"satld/orchestrator/internal/cause"
	"satld/orchestrator/internal/guard"
	"satld/orchestrator/internal/intent"
	"satld/orchestrator/internal/snapshot"
	"satld/orchestrator/internal/view"
	"satld/orchestrator/task"
	"satld/swarmspec"
)

// planReplicas fills missing slots and empties surplus ones.
func planReplicas(s *snapshot.Snapshot) (intents []intent.Intent) {
	if s.Global {
		return planGlobal(s)
	}
	waiting := awaitingRepair(s)
	if len(waiting) > 0 {
		intents = append(intents, intent.Wait(s.Now.Add(snapshot.ReportTime))) // the report of a node without tasks causes no look
	}
	byNumber := map[uint64]*snapshot.Slot{}
	occupied := uint64(0)
	for _, sl := range s.Slots {
		byNumber[sl.Number] = sl
		switch {
		case waiting[sl]:
		case sl.Surplus:
			intents = append(intents, empty(s, sl)...)
		case sl.Occupied():
			occupied++
			if lacksOld(s, sl) {
				intents = append(intents, fill(s, sl))
			}
		}
	}
	wanted := min(s.Replicas, occupied+intent.MaxCreated)
	for number := uint64(1); occupied < wanted; number++ {
		sl := byNumber[number]
		if sl == nil {
			sl = &snapshot.Slot{Key: snapshot.Key{Number: number}}
		}
		if !sl.Occupied() {
			intents = append(intents, fill(s, sl))
			occupied++
		}
	}
	return intents
}

// planGlobal keeps one task of a global service on each eligible node.
func planGlobal(s *snapshot.Snapshot) (intents []intent.Intent) {
	byNode := map[string]*snapshot.Slot{}
	for _, sl := range s.Slots {
		byNode[sl.NodeID] = sl
		n := s.Nodes[sl.NodeID]
		switch {
		case n == nil && sl.NodeID != "":
			for _, t := range slices.Concat(sl.Tasks, sl.Gone) {
				intents = append(intents, intent.Write{Reason: "node was removed", Delete: snapshot.List{t}})
			}
		case !s.Eligible(n):
			for _, t := range sl.Live {
				if !t.Lingers {
					intents = append(intents, intent.StopOf(cause.Ineligible, t))
				}
			}
		}
	}
	for _, id := range slices.Sorted(maps.Keys(s.Nodes)) {
		key := snapshot.Key{NodeID: id}
		if !s.Accepts(s.Nodes[id]) {
			continue
		}
		if s.Gate.Closed() && s.Model != nil && !s.ModelFits(key) {
			continue // only the new spec allows this node, and that waits for a job
		}
		sl := cmp.Or(byNode[id], &snapshot.Slot{Key: key})
		switch {
		case !sl.Occupied() && spentUnnoticed(sl.Last()):
			write := intent.Update("", sl.Last().Edit())
			write.Exhaust(write.Update[0])
			intents = append(intents, write)
		case !sl.Occupied(), lacksOld(s, sl):
			intents = append(intents, fill(s, sl))
		}
	}
	return intents
}

// lacksOld reports whether a slot needs a task of the old version, whatever has become of its canary.
func lacksOld(s *snapshot.Snapshot, sl *snapshot.Slot) bool {
	ordinary := func(t *snapshot.Task) bool { return !t.IsCanary() }
	if !s.Canaries.Holds || !s.ModelFits(sl.Key) || sl.Live.Any(ordinary) {
		return false
	}
	last := sl.Tasks.First(ordinary)
	return last != nil && !last.State.Restart.Final()
}

// fill creates a task for an empty slot. The task waits if an earlier one is still stopping there.
func fill(s *snapshot.Snapshot, sl *snapshot.Slot) intent.Write {
	t := taskFor(s, sl)
	if len(sl.Stopping) == 0 {
		t.DesiredState = api.TaskStateRunning
	}
	if last := sl.Last(); last != nil && s.Global { // its node is back
		s.HoldSuccessor(t, last)
	} else {
		s.Hold(t)
	}
	return intent.Write{Reason: "slot is empty", Create: []*snapshot.Draft{t}, Unchanged: sl.Tasks}
}

// taskFor returns a waiting task for an empty slot.
func taskFor(s *snapshot.Snapshot, sl *snapshot.Slot) *snapshot.Draft {
	if s.ModelFits(sl.Key) {
		// The new spec has failed, or is not promoted yet.
		return s.Again(s.Model, sl.Key)
	}
	t, last := s.NewTask(sl.Key), sl.Last()
	if last != nil && s.Global {
		t.State.Restart.Used = deferredTally(last)
	}
	if last != nil && last.Unproven() && s.Rollout.Active() {
		t.State.Rollout.ID = s.Rollout.ID
	}
	return t
}

// endWasDeferred reports whether the last task of a global service's empty slot has ended by itself while its node took no new task.
func endWasDeferred(last *snapshot.Task) bool {
	return task.EndedByItself(last.Task) && last.HasCurrentVersion()
}

// spentUnnoticed reports whether the last task of a global service's empty slot, which may be nil, has failed without a
// verdict on its budget, as when its node was drained at that moment.
func spentUnnoticed(last *snapshot.Task) bool {
	if last == nil || !endWasDeferred(last) || last.Excused() {
		return false
	}
	return last.Used().Exhausted(restart.PolicyOf(last.Task), task.Since(last.Task))
}

// deferredTally returns the budget that the next task of a global service's empty slot has used.
func deferredTally(last *snapshot.Task) restart.Tally {
	stoppedInDelay := task.ToldToStop(last.Task) && last.State.Stop.OrderedAt.Before(last.State.Restart.DueAt) // as by a drain
	if stoppedInDelay && last.HasCurrentVersion() {
		return last.Used()
	}
	if !endWasDeferred(last) {
		return restart.Tally{}
	}
	if last.Excused() {
		return last.Used()
	}
	return last.Used().Plus(restart.PolicyOf(last.Task), task.Since(last.Task))
}

// empty removes all tasks of a slot, each in a write of its own.
func empty(s *snapshot.Snapshot, sl *snapshot.Slot) (intents []intent.Intent) {
	if sl.Tasks.Any(func(t *snapshot.Task) bool { return guard.Ask(s, t, cause.Surplus) != nil }) {
		return nil // without the others, the slot would no longer count as surplus
	}
	for _, t := range slices.Concat(sl.StandIns, sl.Tasks) {
		intents = append(intents, intent.RemovalOf(cause.Surplus, t))
	}
	return intents
}

// repairPatience is how long a scale-down waits for a broken data path. It has to end, because clients wait for it.
const repairPatience = 5 * time.Minute

// awaitingRepair returns the surplus slots that stay for now, because some node has a data path to no other.
func awaitingRepair(s *snapshot.Snapshot) map[*snapshot.Slot]bool {
	waited := s.Now.Sub(swarmspec.Time(s.Service.Meta.UpdatedAt)).Abs()
	if !s.ScalesDown || waited >= repairPatience || s.HasMembers() {
		return nil
	}
	var hosts []string
	for _, t := range s.Tasks {
		if t.Role >= snapshot.OnTrial && !t.Slot.Surplus {
			hosts = append(hosts, t.NodeID)
		}
	}
	if len(hosts) == 0 {
		return nil // the guard decides
	}
	cuts, waiting := s.Cuts(), map[*snapshot.Slot]bool{}
	for _, sl := range s.Slots {
		if !sl.Surplus {
			continue
		}
		if t := sl.Tasks.First(mayAwaitRepair); t != nil && cuts.Needed(hosts, t.NodeID) {
			waiting[sl], hosts = true, append(hosts, t.NodeID)
		}
	}
	return waiting
}

// mayAwaitRepair reports whether a task serves in an overlay network, and only the scale-down wants it to stop.
func mayAwaitRepair(t *snapshot.Task) bool {
	if len(t.Networks) == 0 || t.Role < snapshot.OnTrial {
		return false
	}
	mustLeave := t.Has(cause.Drain) || t.Lost != cause.None
	return !mustLeave && !t.Outdated && !t.IsCanary()
}

// planOrphans removes the tasks of a deleted service. Those whose node is gone or
// down are deleted at once, because nothing would report their end. One that may have created a
// volume there stays: nothing else keeps a renamed service from creating a second one. So does one that may use
// a fixed address, which a new service must wait for.
func planOrphans(s *snapshot.Snapshot) (intents []intent.Intent) {
	for _, t := range s.Tasks {
		switch {
		case t.NodeID != "" && t.Node == nil, view.IsDown(t.Node) && !mayCreateVolume(t) && !mayUseFixedAddress(t):
			intents = append(intents, intent.Write{Reason: "service and node were removed", Delete: snapshot.List{t}})
		case !task.MarkedForRemoval(t.Task):
			intents = append(intents, intent.RemovalOf(cause.ServiceRemoved, t))
		}
	}
	return intents
}

func mayUseFixedAddress(t *snapshot.Task) bool {
	return task.Occupies(t.Task) && traits.OfTask(t.Task).Has(traits.FixedAddress)
}

// mayCreateVolume reports whether a task is starting on a node that had none of its volumes.
func mayCreateVolume(t *snapshot.Task) bool {
	comesUp := task.Occupies(t.Task) && !t.Runs()
	return comesUp && len(traits.OfTask(t.Task).Volumes()) > 0 && t.State.Volume.NodeID == ""
}
