// SPDX-License-Identifier: BSD-2-Clause

package snapshot

import (
	"cmp"
	"slices"

	"satld/internal/model/condition"
	"satld/internal/model/replica"
	"satld/internal/model/traits"
	"satld/orchestrator/internal/cause"
)

// candidate is a slot that may be surplus.
type candidate struct {
	slot *Slot
	best *Task // the fittest live task, or the last one that ended
	worth
	nth int // how many better candidates are on the same node
}

// worth is why a slot should stay, the weightiest reason first.
type worth struct {
	hasData  bool // no other slot has it, so nothing else counts
	role     Role // the highest of its tasks; all below Silent count as one
	reported Role // that of its best task
	busy     bool // that is withdrawn, but gets traffic while no task is healthy
	stays    bool // its node is not drained
	hasID    bool // it has the replica's host name, and may write its data only when it stops
	current  bool // it runs the service's spec
}

// compare puts the greater worth first.
func (a worth) compare(b worth) int {
	return cmp.Or(
		trueFirst(a.hasData, b.hasData),
		cmp.Compare(b.role, a.role),
		cmp.Compare(b.reported, a.reported),
		trueFirst(a.busy, b.busy),
		trueFirst(a.stays, b.stays),
		trueFirst(a.hasID, b.hasID),
		trueFirst(a.current, b.current),
	)
}

func trueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

func candidateOf(sl *Slot) *candidate {
	best, reported := sl.Last(), Ended
	for _, t := range sl.Live {
		own := t.Reported
		if t.HeldBack() { // a starting task will serve before it, or already does unseen
			own = min(own, Pending)
		}
		if own > reported {
			best, reported = t, own
		}
		awaitsRestart := !t.State.Restart.DueAt.IsZero() && t.Reported == Pending
		if awaitsRestart { // it has just failed, which costs one step
			reported = max(min(reported-1, Withdrawn), Ended)
		}
	}
	id := replica.Of(best.Task)
	// A successor gets the volumes only after its creation, so the tasks before it count too.
	hasData := func(t *Task) bool { return replica.Of(t.Task) == id && traits.OfTask(t.Task).MustStopFirst() }
	if id != "" && sl.Tasks.Any(hasData) {
		return &candidate{slot: sl, best: best, worth: worth{hasData: true}}
	}
	w := worth{role: Leaving, reported: reported, stays: !best.Has(cause.Drain), hasID: id != "", current: !best.Outdated}
	for _, t := range slices.Concat(sl.Tasks, sl.StandIns) {
		w.role = max(w.role, t.Role)
	}
	if reported == Withdrawn {
		c := condition.Of(best.Task)
		w.busy = c.Stalled || c.Overload != condition.NoOverload
	}
	return &candidate{slot: sl, best: best, worth: w}
}

// markSurplus marks the slots to remove from a replicated service that has more than it should. Of members, these are
// the highest, because the others know them by their numbers.
func markSurplus(s *Snapshot) {
	if s.Global || uint64(len(s.Slots)) <= s.Replicas {
		return
	}
	var all []*candidate
	for _, sl := range s.Slots {
		if sl.Occupied() {
			all = append(all, candidateOf(sl))
		}
	}
	if uint64(len(all)) <= s.Replicas {
		return
	}
	if !s.HasMembers() {
		sortByWorth(all)
		keepNeeded(s, all)
	}
	for _, c := range all[s.Replicas:] {
		c.slot.Surplus, s.ScalesDown = true, true
	}
}

// sortByWorth puts the best candidates first. Among equals, those on the node with most tasks come last, and then the newest.
func sortByWorth(all []*candidate) {
	slices.SortFunc(all, func(a, b *candidate) int {
		return cmp.Or(a.compare(b.worth), NewestFirst(b.best, a.best), a.slot.compare(b.slot.Key))
	})
	perNode := map[string]int{}
	for _, c := range all {
		if node := c.best.NodeID; node != "" {
			c.nth = perNode[node]
			perNode[node]++
		}
	}
	slices.SortStableFunc(all, func(a, b *candidate) int { return cmp.Or(a.compare(b.worth), cmp.Compare(a.nth, b.nth)) })
}
