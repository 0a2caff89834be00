// SPDX-License-Identifier: BSD-2-Clause

package condition

import "slices"

// This file has the rules of Pick by which a healthy task gives way to another one, pool by pool.

// preferListening takes a task out of the pools in which it does not listen, if another endpoint does.
func preferListening(tasks []Candidate, choices []Choice) {
	if !slices.ContainsFunc(tasks, func(t Candidate) bool { return t.Closed != Closed{} }) {
		return
	}
	left := picked(choices)
	open := make(map[Pool]bool)
	for _, i := range left {
		for _, p := range tasks[i].Member.Pools() {
			open[p] = open[p] || choices[i].In(p) && !tasks[i].Closed.Has(p)
		}
	}
	for _, i := range left {
		choices[i].giveWay(tasks[i], ReasonPortClosed, func(p Pool) bool { return open[p] && tasks[i].Closed.Has(p) })
	}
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
		pools := successor.Member.Pools()
		choices[old].giveWay(tasks[old], ReasonSucceeded, func(p Pool) bool {
			return slices.Contains(pools, p) && choices[next].In(p) && !successor.Closed.Has(p)
		})
	}
}

// giveWay takes an endpoint out of some of its pools. If none is left, it is out for a reason.
func (c *Choice) giveWay(t Candidate, why Reason, yields func(Pool) bool) {
	stays, yielded := false, false
	for _, p := range t.Member.Pools() {
		switch {
		case !c.In(p):
		case yields(p):
			c.Yields, yielded = append(c.Yields, p), true
		default:
			stays = true
		}
	}
	if yielded && !stays {
		c.Reason, c.Yields = why, nil
	}
}

// GivesWay reports whether a healthy task is left out only because another one suits its clients better.
func (r Reason) GivesWay() bool { return r == ReasonPortClosed || r == ReasonSucceeded }
