// SPDX-License-Identifier: BSD-2-Clause

package reference

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/condition"
	"satld/internal/model/replica"
	"satld/internal/model/restart"
	"satld/internal/model/taskstate"
	"satld/internal/model/traits"
)

// maxFilled bounds how many slots one plan fills. The next plan follows at once,
// and takes into account if the service was scaled down meanwhile.
const maxFilled = 1000

// replicaPlanner fills missing slots and empties surplus ones.
type replicaPlanner struct{ *snapshot }

func (r replicaPlanner) plan() (changes []Change, next time.Time) {
	if isGlobal(r.Service) {
		return r.planGlobal(), time.Time{}
	}
	waiting := r.awaitingRepair()
	if len(waiting) > 0 {
		next = r.now.Add(reportTime) // the report of a node without tasks causes no look
	}
	byNumber := map[uint64]*slot{}
	occupied := uint64(0)
	for _, sl := range r.slots {
		byNumber[sl.key.number] = sl
		switch {
		case waiting[sl.key]:
		case r.surplus[sl.key]:
			changes = append(changes, r.empty(sl)...)
		case r.occupied(sl):
			occupied++
			if r.lacksOld(sl) {
				changes = append(changes, r.fill(sl, sl.key))
			}
		}
	}
	wanted := min(r.replicas(), occupied+maxFilled)
	for number := uint64(1); occupied < wanted; number++ {
		sl := byNumber[number]
		if sl != nil && (r.occupied(sl) || r.surplus[sl.key]) {
			continue
		}
		changes = append(changes, r.fill(sl, slotKey{number: number}))
		occupied++
	}
	return changes, next
}

// planGlobal keeps one task of a global service on each eligible node.
func (r replicaPlanner) planGlobal() (changes []Change) {
	byNode := map[string]*slot{}
	for _, sl := range r.slots {
		byNode[sl.key.node] = sl
		n := r.Nodes[sl.key.node]
		switch {
		case n == nil && sl.key.node != "":
			for _, t := range slices.Concat(sl.tasks, sl.gone) {
				changes = append(changes, Change{Reason: "node was removed", Delete: []*api.Task{t}})
			}
		case !r.eligible(n):
			for _, t := range sl.live() {
				if !r.lingers(t) {
					changes = append(changes, Change{Reason: "node is not eligible", Update: []*api.Task{stop(t, r.now)}})
				}
			}
		}
	}
	for _, id := range slices.Sorted(maps.Keys(r.Nodes)) {
		if !r.accepts(r.Nodes[id]) {
			continue
		}
		if r.gate.closed() && r.model != nil && !r.modelFits(slotKey{node: id}) {
			continue // only the new spec allows this node, and that waits for a job
		}
		sl := byNode[id]
		empty := sl == nil || !r.occupied(sl)
		if empty && sl != nil && restartPlanner(r).spentUnnoticed(sl) {
			last := sl.last().Copy()
			change := Change{Update: []*api.Task{last}}
			exhaust(&change, last, restart.PolicyOf(last))
			changes = append(changes, change)
		} else if empty || r.lacksOld(sl) {
			changes = append(changes, r.fill(sl, slotKey{node: id}))
		}
	}
	return changes
}

// fill creates a task for an empty slot. The task waits if an earlier one is
// still stopping there. sl is nil if the slot never had a task.
func (r replicaPlanner) fill(sl *slot, key slotKey) Change {
	if sl == nil {
		sl = &slot{key: key}
	}
	t := r.taskFor(sl)
	if len(sl.stopping) == 0 {
		t.DesiredState = api.TaskStateRunning
	}
	if last := sl.last(); last != nil && isGlobal(r.Service) { // its node is back
		t = r.holdSuccessor(t, last)
	} else {
		t = r.hold(t)
	}
	return Change{Reason: "slot is empty", Create: []*api.Task{t}, Unchanged: sl.tasks}
}

// taskFor returns a waiting task for an empty slot.
func (r replicaPlanner) taskFor(sl *slot) *api.Task {
	if r.modelFits(sl.key) {
		// The new spec has failed, or is not promoted yet.
		return r.again(r.model, sl.key)
	}
	t := r.newTask(sl.key)
	used := restartPlanner(r).deferredTally(sl)
	leftUnproven := sl.last() != nil && r.unproven(sl.last())
	taskstate.Update(t, func(state *taskstate.State) {
		state.Restart.Used = used
		if leftUnproven && r.rollout.Active() {
			state.Rollout.ID = r.rollout.id
		}
	})
	return t
}

// empty removes all tasks of a slot, each in a change of its own.
func (r replicaPlanner) empty(sl *slot) (changes []Change) {
	if slices.ContainsFunc(sl.tasks, r.spared) {
		return nil // without the others, the slot would no longer count as surplus
	}
	for _, t := range slices.Concat(sl.standIns, sl.tasks) {
		changes = append(changes, Change{Reason: "surplus slot", Update: []*api.Task{remove(t, r.now)}})
	}
	return changes
}

// candidate is a slot that may be surplus.
type candidate struct {
	key  slotKey
	best *api.Task // the fittest live task, or the last one that ended
	rank int       // by the standing of its tasks, the fitness of best, whether it may be busy, whether its node stays, whether it has the replica ID, and whether it runs the current spec
	nth  int       // how many better candidates are on the same node
}

func (s *snapshot) candidateOf(sl *slot) *candidate {
	c := &candidate{key: sl.key, best: sl.last()}
	fit := 0
	for _, t := range sl.live() {
		f := fitness(t)
		if s.heldBack(t) { // a starting task will serve before it, or already does unseen
			f = min(f, fitPending)
		}
		if f > fit {
			fit, c.best = f, t
		}
		isRestart := !s.stateOf(t).Restart.DueAt.IsZero()
		if isRestart && t.Status.State < api.TaskStateStarting {
			fit = max(fit-1, 0) // restarts after a failure
		}
	}
	top := idle
	for _, t := range slices.Concat(sl.tasks, sl.standIns) {
		top = max(top, s.standing(t))
	}
	c.rank = 16 * (int(top)*(fitServing+1) + fit)
	if fit == fitRunning && mayBeBusy(c.best) { // it gets traffic while no task is healthy
		c.rank += 8
	}
	if !draining(s.Nodes[c.best.NodeID]) {
		c.rank += 4
	}
	if replica.Of(c.best) != "" { // it has the host name, and may write its data only when it stops
		c.rank += 2
	}
	if !s.outdated[c.best.ID] {
		c.rank++
	}
	// A successor gets the volumes only after its creation, so the tasks before it count too.
	hasData := func(t *api.Task) bool { return replica.Of(t) == replica.Of(c.best) && traits.OfTask(t).MustStopFirst() }
	if replica.Of(c.best) != "" && slices.ContainsFunc(sl.tasks, hasData) {
		c.rank = math.MaxInt // no other slot has its data
	}
	return c
}

// mayBeBusy reports whether load may explain the failures of a task's probe.
func mayBeBusy(t *api.Task) bool {
	c := condition.Of(t)
	return c.Stalled || c.Overload != condition.NoOverload
}

// surplusSlots returns the slots to remove from a replicated service that has
// more than it should. Of members, these are the highest. Otherwise slots with failed tasks are removed first, then pending ones and those that an operator has withdrawn, then
// starting, withdrawn and serving ones, these by their standing. Among equals broken ones go before busy ones, then those on draining nodes, then those without the replica ID, then
// outdated tasks, then those on the node with most tasks of this service, then the newest. keepNeeded overrules
// that for a task on which clients depend.
func (s *snapshot) surplusSlots() map[slotKey]bool {
	if isGlobal(s.Service) || uint64(len(s.slots)) <= s.replicas() {
		return nil
	}
	var all []*candidate
	for _, sl := range s.slots {
		if s.occupied(sl) {
			all = append(all, s.candidateOf(sl))
		}
	}
	wanted := s.replicas()
	if uint64(len(all)) <= wanted {
		return nil
	}
	if s.hasMembers() {
		return keysOf(all[wanted:]) // the others know them by their numbers
	}
	// The best come first. This order decides nth, which then refines it.
	slices.SortFunc(all, func(a, b *candidate) int {
		return cmp.Or(cmp.Compare(b.rank, a.rank), newestFirst(b.best, a.best), a.key.compare(b.key))
	})
	perNode := map[string]int{}
	for _, c := range all {
		if node := c.best.NodeID; node != "" {
			c.nth = perNode[node]
			perNode[node]++
		}
	}
	slices.SortStableFunc(all, func(a, b *candidate) int {
		return cmp.Or(cmp.Compare(b.rank, a.rank), cmp.Compare(a.nth, b.nth))
	})
	s.keepNeeded(all, int(wanted)) //nolint:gosec // it is less than len(all)
	return keysOf(all[wanted:])
}

func keysOf(candidates []*candidate) map[slotKey]bool {
	keys := map[slotKey]bool{}
	for _, c := range candidates {
		keys[c.key] = true
	}
	return keys
}

// planOrphans removes the tasks of a deleted service. Those whose node is gone or
// down are deleted at once, because nothing would report their end. One that may have created a
// volume there stays: nothing else keeps a renamed service from creating a second one.
func planOrphans(v View) (out []Change) {
	for _, t := range v.Tasks {
		n := v.Nodes[t.NodeID]
		switch {
		case t.NodeID != "" && n == nil, isDown(n) && !mayCreateVolume(t):
			out = append(out, Change{Reason: "service and node were removed", Delete: []*api.Task{t}})
		case t.DesiredState < api.TaskStateRemove:
			t = t.Copy()
			t.DesiredState = api.TaskStateRemove
			out = append(out, Change{Reason: "service was removed", Update: []*api.Task{t}})
		}
	}
	return out
}
