// SPDX-License-Identifier: BSD-2-Clause

package condition

import "slices"

// This file has the rules of Pick by which a healthy task gives way to another one, pool by pool.

// preferListening takes a task out of the pools in which another endpoint is more likely to listen.
func preferListening(tasks []Candidate, choices []Choice) {
	if !slices.ContainsFunc(tasks, func(t Candidate) bool { return t.Closed != Closed{} }) {
		return
	}
	left := picked(choices)
	best := make(map[Pool]prospect)
	for _, i := range left {
		for _, p := range tasks[i].Member.Pools() {
			if choices[i].In(p) {
				best[p] = max(best[p], tasks[i].Closed.prospect(p))
			}
		}
	}
	for _, i := range left {
		choices[i].giveWay(tasks[i], ReasonPortClosed, func(p Pool) bool { return tasks[i].Closed.prospect(p) < best[p] })
	}
}

// prospect orders tasks by how likely they are to accept a client.
type prospect int

const (
	yetToListen prospect = iota // a new task beside its predecessor
	seenClosed                  // it may have opened since: the older a task is, the less often its node looks
	listens
)

func (c Closed) prospect(p Pool) prospect {
	switch {
	case !c.Has(p):
		return listens
	case c.Extent == AllPools:
		return yetToListen
	}
	return seenClosed
}

// preferSuccessors takes an old task out of the pools in which its successor serves. It keeps running until that
// is proven, so any doubt about the successor brings it back.
func preferSuccessors(tasks []Candidate, choices []Choice) {
	for next, successor := range tasks {
		inDoubt := successor.Standing != Standing{Replaces: successor.Replaces, Closed: successor.Closed}
		if successor.Replaces == "" || inDoubt {
			continue
		}
		old := slices.IndexFunc(tasks, func(t Candidate) bool { return t.ID == successor.Replaces })
		if old < 0 || !choices[old].Picked() {
			continue
		}
		pools := sortPools(slices.Clone(successor.Member.Pools()))
		choices[old].giveWay(tasks[old], ReasonSucceeded, func(p Pool) bool {
			return hasPool(pools, p) && choices[next].In(p) && !successor.Closed.Has(p)
		})
	}
}

// giveWay takes an endpoint out of some of its pools. If none is left, it is out for a reason.
func (c *Choice) giveWay(t Candidate, why Reason, yields func(Pool) bool) {
	var yielded []Pool
	stays := false
	for _, p := range t.Member.Pools() {
		switch {
		case !c.In(p):
		case yields(p):
			yielded = append(yielded, p)
		default:
			stays = true
		}
	}
	switch {
	case len(yielded) == 0:
	case stays:
		c.Yields = sortPools(append(c.Yields, yielded...))
	default:
		c.Reason, c.Yields = why, nil
	}
}

// GivesWay reports whether a healthy task is left out only because another one suits its clients better.
func (r Reason) GivesWay() bool { return r == ReasonPortClosed || r == ReasonSucceeded }
