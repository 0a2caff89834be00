// SPDX-License-Identifier: BSD-2-Clause

package nft

import (
	"fmt"
	"net/netip"
	"slices"

	"satld/traffic/redirect"
)

// minRange is the number of consecutive ports from which they share their rules. It is high because a new connection
// is compared with each range, and because adding or removing one replaces the fixed rules.
const minRange = 256

// portRange is consecutive published ports that lead to the same addresses and keep their numbers, as those
// of RTP, TURN and passive FTP do. With a chain and elements for each port, a write of thousands would take seconds.
//
// Fixed rules match it, and no further map, so that earlier releases can take the table over in place.
type portRange struct {
	first redirect.Pool
	last  uint16
}

// splitRanges returns normalised rules without the pools that form ranges, and those ranges.
func splitRanges(r redirect.Rules) (rest redirect.Rules, ranges []portRange) {
	var singles []redirect.Pool
	taken := 0 // the pools before this index are in singles or ranges
	for start := 0; start < len(r.Pools); {
		end := start + 1
		for end < len(r.Pools) && continues(&r.Pools[end-1], &r.Pools[end]) {
			end++
		}
		if end-start >= minRange {
			ranges = append(ranges, portRange{r.Pools[start], r.Pools[end-1].Published})
			singles, taken = append(singles, r.Pools[taken:start]...), end
		}
		start = end
	}
	if len(ranges) > 0 {
		r.Pools = slices.Concat(singles, r.Pools[taken:])
	}
	return r, ranges
}

// continues reports whether next can follow p in a range.
func continues(p, next *redirect.Pool) bool {
	following := p.Port
	following.Published++
	following.Target++
	if p.Target != p.Published || next.Port != following {
		return false
	}
	return slices.EqualFunc(p.Endpoints, next.Endpoints, func(a, b netip.AddrPort) bool {
		return a.Addr() == b.Addr() && a.Port() == p.Published && b.Port() == next.Published
	})
}

// rangesOf returns the ranges of one family.
func rangesOf(ranges []portRange, f family) []portRange {
	return slices.DeleteFunc(slices.Clone(ranges), func(r portRange) bool { return familyOf(r.first.HostIP) != f })
}

// samePorts reports whether both need the same fixed rules.
func (r portRange) samePorts(o portRange) bool {
	return r.first.Key() == o.first.Key() && r.last == o.last
}

// match returns the part of a rule that selects packets to the range.
func (r portRange) match() string {
	ports := fmt.Sprintf("%s dport %d-%d", r.first.Proto, r.first.Published, r.last)
	if r.first.Key().AnyHost() {
		return ports
	}
	return fmt.Sprintf("%s daddr %s %s", familyOf(r.first.HostIP), r.first.HostIP, ports)
}

func (r portRange) poolChain() string  { return portChain(r.first.Key()) + "_range" }
func (r portRange) guardChain() string { return r.poolChain() + "_guard" }

// addRanges adds the chains that the fixed rules lead to. A change of endpoints replaces only these.
func (c contents) addRanges(ranges []portRange) {
	for _, r := range ranges {
		guard, endpoints := treatment(r.first)
		c.chains[r.poolChain()] = c.turns(r.poolChain(), 0, endpoints)
		c.chains[r.guardChain()] = []turn{{chain: guard}}
	}
}
