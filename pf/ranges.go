// SPDX-License-Identifier: BSD-2-Clause

package pf

import (
	"fmt"
	"iter"
	"net/netip"
	"slices"
	"strconv"

	"satld/traffic/redirect"
)

// minRange is the number of consecutive ports from which they share their rules and tables. Fewer may belong to several
// services that have no endpoints, and the anchor would be loaded again whenever one of these gets or loses its only task.
const minRange = 8

// runs divides sorted pools into ranges and single pools. The ports of a range are consecutive and lead to the same
// addresses. Their targets are consecutive too, or all the same.
func runs(pools []redirect.Pool) iter.Seq[[]redirect.Pool] {
	return func(yield func([]redirect.Pool) bool) {
		for len(pools) > 0 {
			n := max(runLength(pools, 1), runLength(pools, 0))
			if n < minRange {
				n = 1
			}
			if !yield(pools[:n]) {
				return
			}
			pools = pools[n:]
		}
	}
}

// runLength returns how many of the first pools form a run in which the target grows by step.
func runLength(pools []redirect.Pool, step int) int {
	n := 1
	for n < len(pools) && follows(&pools[n-1], &pools[n], step) {
		n++
	}
	return n
}

// follows reports whether next continues a run after p.
func follows(p, next *redirect.Pool, step int) bool {
	sameKind := p.Proto == next.Proto && p.HostIP == next.HostIP && p.ProxyProtocol == next.ProxyProtocol
	consecutive := int(next.Published) == int(p.Published)+1 && int(next.Target) == int(p.Target)+step
	if !sameKind || !consecutive || p.Target == 0 {
		return false
	}
	return slices.EqualFunc(p.Endpoints, next.Endpoints, func(a, b netip.AddrPort) bool {
		return a.Addr() == b.Addr() && int(b.Port()) == int(a.Port())+step
	})
}

// sameRanges reports whether two lists of pools have the same ranges, with the same endpoints.
func sameRanges(a, b []redirect.Pool) bool {
	ranges := func(pools []redirect.Pool) (all [][]redirect.Pool) {
		for run := range runs(pools) {
			if len(run) > 1 {
				all = append(all, run)
			}
		}
		return all
	}
	return slices.EqualFunc(ranges(a), ranges(b), func(x, y []redirect.Pool) bool { return slices.EqualFunc(x, y, redirect.Pool.Equal) })
}

// covers reports whether the pool's rules match a port.
func (p pool) covers(port uint16) bool { return p.first <= port && port <= p.last }

// published returns the ports that the pool's rules match.
func (p pool) published() string { return portRange(p.first, p.last) }

// targets returns the ports to which its rules redirect. pf maps a range to another one port by port (pf.conf(5), TRANSLATION).
func (p pool) targets() string {
	if !p.shifts {
		return portRange(p.target, p.target)
	}
	return portRange(p.target+(p.first-p.Published), p.target+(p.last-p.Published))
}

func portRange(first, last uint16) string {
	if first == last {
		return strconv.Itoa(int(first))
	}
	return fmt.Sprintf("%d:%d", first, last)
}
