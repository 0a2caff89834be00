// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"cmp"
	"net/netip"
	"slices"
	"time"
)

const (
	// A service with manySpare spare addresses reuses them, in a /24. In a larger subnet it keeps an eighth, up
	// to hoardedSpare. Those beyond that are the first that others get.
	manySpare    = 32
	hoardedSpare = maxSpare / 2
)

// Spare returns the addresses of ended containers in a network, in the order in which others may get them:
// first those that no client has used for their service, then the least recently used ones. A quiet client may
// still know one of the former, so each service keeps its last few for as long as another has more.
// All removed services count as one, or many short-lived ones would crowd out those that exist.
func (c Claims) Spare(networkID string, now time.Time) []netip.Addr {
	type ranked struct {
		addr          netip.Addr
		service       string
		needed, since time.Time
		rank          int // how many addresses of its service come later
	}
	var all []ranked
	for a, claim := range c {
		if claim.NetworkID == networkID && claim.Ended {
			all = append(all, ranked{a, claim.share(), claim.needed(now), claim.Since, 0})
		}
	}
	order := func(a, b ranked) int {
		return cmp.Or(max(b.rank, hoardedSpare-1)-max(a.rank, hoardedSpare-1), a.needed.Compare(b.needed), b.rank-a.rank, a.since.Compare(b.since), a.addr.Compare(b.addr))
	}
	slices.SortFunc(all, order)
	kept := make(map[string]int)
	for i, r := range slices.Backward(all) {
		if r.service != "" {
			all[i].rank = kept[r.service]
			kept[r.service]++
		}
	}
	slices.SortFunc(all, order)
	spare := make([]netip.Addr, len(all))
	for i, r := range all {
		spare[i] = r.addr
	}
	return spare
}

// orphans is the share of all orphaned claims. No service has this ID.
const orphans = "-"

// share returns among which addresses Spare ranks that of a claim, or "" for a plain container.
func (c Claim) share() string {
	if c.Orphaned {
		return orphans
	}
	return c.ServiceID
}

// firstOf returns the first of the spare addresses that a service has, and their number.
func (c Claims) firstOf(spare []netip.Addr, serviceID string) (first netip.Addr, n int) {
	for _, a := range spare {
		if c[a].ServiceID == serviceID {
			first, n = cmp.Or(first, a), n+1
		}
	}
	return first, n
}

// keptSpare returns the number of spare addresses from which a service reuses them.
func keptSpare(subnet netip.Prefix) int {
	return min(max(1<<(32-subnet.Bits())/8, manySpare), hoardedSpare)
}

// maySurplus reports whether Surplus can return an address. It saves the sorting of Spare.
func (c Claims) maySurplus(n Network, serviceID string) bool {
	spare := 0
	for _, claim := range c {
		if claim.NetworkID == n.ID && claim.Ended && claim.ServiceID == serviceID {
			spare++
		}
	}
	return serviceID != "" && spare >= keptSpare(n.Subnet)
}

// Surplus returns which of the spare addresses, in the order of Spare, a task gets even if the subnet has
// unclaimed ones. So the updates of a busy service do not fill the subnet. The result is invalid if there is none.
func (c Claims) Surplus(spare []netip.Addr, subnet netip.Prefix, serviceID string, now time.Time) netip.Addr {
	own, n := c.firstOf(spare, serviceID)
	if serviceID == "" || n < keptSpare(subnet) || !c[own].needed(now).IsZero() {
		return netip.Addr{}
	}
	return own
}

// Reclaim returns which of the spare addresses, in the order of Spare, a container of a service gets. A task takes
// one of its own service, because another service's clients would send it their requests. But its own clients would
// reach it before it has passed its probe. So it spares them if another service has unused addresses, and more to give.
func (c Claims) Reclaim(spare []netip.Addr, serviceID string, now time.Time) netip.Addr {
	own, ours := c.firstOf(spare, serviceID)
	_, theirs := c.firstOf(spare, c[spare[0]].ServiceID)
	switch {
	case ours == 0:
		return spare[0]
	case c[spare[0]].Orphaned && c[spare[0]].needed(now).IsZero():
		return spare[0]
	case c[own].needed(now).IsZero() || !c[spare[0]].needed(now).IsZero():
		return own
	case theirs >= ours || !c[own].Used.IsZero() && ours < manySpare:
		return spare[0]
	}
	return own
}
