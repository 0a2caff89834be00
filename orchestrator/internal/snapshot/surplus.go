// SPDX-License-Identifier: BSD-2-Clause

package snapshot

import (
	"cmp"
	"maps"
	"slices"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/condition"
	"satld/internal/model/replica"
	"satld/internal/model/traits"
	"satld/internal/store/storepeek"
	"satld/orchestrator/internal/cause"
	"satld/orchestrator/internal/placement"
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
	if sl.keepsUnnamed() || id.IsFirst() && traits.OfTask(best.Task).MustStopFirst() {
		return &candidate{slot: sl, best: best, worth: worth{hasData: true}}
	}
	w := worth{role: Leaving, reported: reported, stays: !best.Has(cause.Drain), hasID: id.NamesHost(), current: !best.Outdated}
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
// the highest, because the others know them by their numbers. So are those of replicas with unnamed volumes, which find
// their data by their numbers.
func markSurplus(s *Snapshot) {
	if s.Global {
		return
	}
	for _, sl := range s.Slots {
		if sl.replicaNumber() > s.Replicas && sl.Occupied() && sl.keepsUnnamed() {
			sl.Surplus, s.ScalesDown = true, true
		}
	}
	if uint64(len(s.Slots)) <= s.Replicas {
		return
	}
	var all []*candidate
	for _, sl := range s.Slots {
		if sl.Occupied() && !sl.Surplus {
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

// Cuts returns the broken data paths. Only the client's end may know of one, and View.Nodes can lack a node without tasks.
func (s *Snapshot) Cuts() placement.Cuts {
	if s.Tx != nil {
		return placement.CutsOf(storepeek.Nodes(s.Tx))
	}
	return placement.CutsOf(slices.Collect(maps.Values(s.Nodes)))
}

// coverage says which clients a set of tasks leaves out. A client needs a task in its own network, on a
// node to which its data path works.
type coverage struct {
	cuts     placement.Cuts
	hosts    []string // the nodes of the set
	networks []string // in which a task serves, but none of the set
}

// gapsWith returns how many nodes and networks have no task if the set gets one more.
func (c *coverage) gapsWith(t *Task) (gaps int) {
	if len(t.Networks) > 0 {
		gaps = c.cuts.Stranded(c.hosts, t.NodeID)
	}
	for _, id := range c.networks {
		if !inNetwork(t, id) {
			gaps++
		}
	}
	return gaps
}

func (c *coverage) add(t *Task) {
	c.hosts = append(c.hosts, t.NodeID)
	c.networks = slices.DeleteFunc(c.networks, func(id string) bool { return inNetwork(t, id) })
}

func inNetwork(t *Task, id string) bool {
	return slices.ContainsFunc(t.Spec.Networks, func(n *api.NetworkAttachmentConfig) bool { return n.Target == id })
}
func servesIn(t *Task, networkID string) bool { return t.Role >= OnTrial && inNetwork(t, networkID) }

// keepNeeded reorders the candidates of a scale-down, so that as many clients as possible reach one of those that stay.
func keepNeeded(s *Snapshot, all []*candidate) {
	covered := coverage{cuts: s.Cuts()}
	for _, n := range s.Service.Spec.Task.Networks {
		if slices.ContainsFunc(all, func(c *candidate) bool { return servesIn(c.best, n.Target) }) {
			covered.networks = append(covered.networks, n.Target)
		}
	}
	for i := range all[:s.Replicas] {
		best, fewest := i, covered.gapsWith(all[i].best)
		for j := i + 1; j < len(all) && fewest > 0; j++ {
			if gaps := covered.gapsWith(all[j].best); gaps < fewest && mayStayInstead(all[j], all[i], i == 0) {
				best, fewest = j, gaps
			}
		}
		chosen := all[best]
		copy(all[i+1:], all[i:best])
		all[i] = chosen
		if fewest == 0 {
			return
		}
		covered.add(chosen.best)
	}
}

// mayStayInstead reports whether a candidate may take the place of one that is worth as much or more. The first
// one that stays must be as dependable as any.
func mayStayInstead(c, better *candidate, first bool) bool {
	if c.worth == better.worth {
		return true
	}
	if better.hasData || better.hasID || c.best.Has(cause.Drain) {
		return false
	}
	if first {
		return c.best.Role == Serving
	}
	return c.best.Role >= OnTrial
}

// LastInNetworks returns the tasks that serve alone in one of the service's networks, as after an update that added it.
func (s *Snapshot) LastInNetworks() (last List) {
	for _, n := range s.Service.Spec.Task.Networks {
		serves := func(t *Task) bool { return servesIn(t, n.Target) }
		if i := slices.IndexFunc(s.Tasks, serves); i >= 0 && !s.Tasks[i+1:].Any(serves) {
			last = append(last, s.Tasks[i])
		}
	}
	return last
}
