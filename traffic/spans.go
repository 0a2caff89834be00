// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"cmp"
	"iter"
	"net/netip"
	"slices"
	"sort"

	"satld/traffic/redirect"
)

// A range of ports is a record for each port in backends and in rules. All services share the loop that computes
// the rules, so it handles a range as one value, and touches the single ports only to copy them.

// span is consecutive published ports of one protocol, on whatever address.
type span struct {
	proto       string
	first, last uint16
}

func spanOf(k redirect.Key) span { return span{k.Proto, k.Published, k.Published} }

func (s span) overlaps(o span) bool {
	return s.proto == o.proto && s.first <= o.last && o.first <= s.last
}

// block is a part of the port numbers, under which an index lists the spans that reach into it.
type block struct {
	proto string
	n     uint16
}

const blockSize = 256

func (s span) blocks() iter.Seq[block] {
	return func(yield func(block) bool) {
		for n := s.first / blockSize; n <= s.last/blockSize; n++ {
			if !yield(block{s.proto, n}) {
				return
			}
		}
	}
}

// spansOf divides ports into ranges, in which both the published port and the target count up.
func spansOf(ports []redirect.Port) (spans []span) {
	for i, p := range ports {
		if i > 0 && follows(ports[i-1], p) {
			spans[len(spans)-1].last++
		} else {
			spans = append(spans, span{p.Proto, p.Published, p.Published})
		}
	}
	return spans
}

func follows(p, next redirect.Port) bool {
	consecutive := int(next.Published) == int(p.Published)+1 && int(next.Target) == int(p.Target)+1
	return consecutive && p.Proto == next.Proto && p.HostIP == next.HostIP && p.ProxyProtocol == next.ProxyProtocol
}

// mergeSpans sorts spans, and joins those that overlap.
func mergeSpans(spans []span) (merged []span) {
	slices.SortFunc(spans, func(a, b span) int { return cmp.Or(cmp.Compare(a.proto, b.proto), cmp.Compare(a.first, b.first)) })
	for _, s := range spans {
		if last := len(merged) - 1; last >= 0 && merged[last].overlaps(s) {
			merged[last].last = max(merged[last].last, s.last)
		} else {
			merged = append(merged, s)
		}
	}
	return merged
}

// edges has the sorted port numbers at which a backend differs from what it has on the number before. The pools
// between two edges differ only by an offset. For 100-199 and 150-159, the edges are 100, 150, 160 and 200.
type edges []int

func edgesOf(backends []*record) (e edges) {
	for _, b := range backends {
		for _, s := range spansOf(b.Ports) {
			e = append(e, int(s.first), int(s.last)+1)
		}
		if len(b.choice.Yields)+len(b.choice.Keeps) == 0 {
			continue // it is in all of its pools, or in none
		}
		before := false
		for _, p := range b.Ports {
			if in := b.choice.In(poolOfPort(p)); in != before {
				e, before = append(e, int(p.Published)), in
			}
		}
	}
	slices.Sort(e)
	return slices.Compact(e)
}

// at returns those ports of one of the backends that are at an edge.
func (e edges) at(ports []redirect.Port) (out []redirect.Port) {
	for i := 0; i < len(ports); i += e.width(ports[i].Published) {
		out = append(out, ports[i])
	}
	return out
}

// width returns the number of ports from an edge to the next one.
func (e edges) width(edge uint16) int {
	i, _ := slices.BinarySearch(e, int(edge))
	return e[i+1] - e[i]
}

// expand returns the sorted pools at edges, each followed by those up to the next edge.
func (e edges) expand(pools []redirect.Pool) []redirect.Pool {
	total, endpoints := 0, 0
	for _, p := range pools {
		width := e.width(p.Published)
		total, endpoints = total+width, endpoints+(width-1)*(len(p.Endpoints)+len(p.Plain))
	}
	if total == len(pools) {
		return pools
	}
	out, room := make([]redirect.Pool, 0, total), make([]netip.AddrPort, endpoints)
	next := func(list []netip.AddrPort) (shifted []netip.AddrPort) {
		if len(list) == 0 {
			return nil
		}
		shifted, room = room[:len(list):len(list)], room[len(list):]
		for i, at := range list {
			shifted[i] = netip.AddrPortFrom(at.Addr(), at.Port()+1)
		}
		return shifted
	}
	for _, p := range pools {
		out = append(out, p)
		for range e.width(p.Published) - 1 {
			p.Published++
			p.Target++
			p.Endpoints, p.Plain = next(p.Endpoints), next(p.Plain)
			out = append(out, p)
		}
	}
	return out
}

// poolsByHost has sorted pools in one list for each protocol and host address, so that a look-up is a binary search.
type poolsByHost [][]redirect.Pool

func indexPools(sorted []redirect.Pool) (lists poolsByHost) {
	for len(sorted) > 0 {
		first := sorted[0].Key()
		n := sort.Search(len(sorted), func(i int) bool { return sorted[i].Proto != first.Proto || sorted[i].Key().HostIP != first.HostIP })
		lists, sorted = append(lists, sorted[:n]), sorted[n:]
	}
	return lists
}

// part returns the pools of one list that are in a span.
func (s span) part(list []redirect.Pool) []redirect.Pool {
	if list[0].Proto != s.proto {
		return nil
	}
	list = list[sort.Search(len(list), func(i int) bool { return list[i].Published >= s.first }):]
	list = list[:min(len(list), int(s.last-s.first)+1)] // it has at most one pool for each port
	return list[:sort.Search(len(list), func(i int) bool { return list[i].Published > s.last })]
}

// in returns the pools in merged spans, sorted.
func (x poolsByHost) in(spans []span) []redirect.Pool {
	var parts [][]redirect.Pool
	for _, list := range x {
		for _, s := range spans {
			if part := s.part(list); len(part) > 0 {
				parts = append(parts, part)
			}
		}
	}
	return slices.Concat(parts...)
}

// endpoints is redirect.Rules.Endpoints.
func (x poolsByHost) endpoints(k redirect.Key) (out []netip.AddrPort) {
	for _, list := range x {
		if list[0].Proto != k.Proto || list[0].Key().IPv6() != k.IPv6() {
			continue
		}
		for _, p := range spanOf(k).part(list) {
			out = append(out, p.Endpoints...)
		}
	}
	return out
}
