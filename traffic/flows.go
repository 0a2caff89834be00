// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"cmp"
	"iter"
	"net/netip"
	"slices"

	"satld/internal/model/condition"
	"satld/traffic/redirect"
)

// staleFlows selects the connections through all pools whose endpoints a change of
// the rules has changed. If the old rules are unknown (nil), all pools count as
// changed. refresh must be called next: it fills in which connections to keep.
func staleFlows(old *redirect.Rules, now redirect.Rules) []redirect.Flow {
	var was []redirect.Pool
	if old != nil {
		was = old.Pools
	}
	var flows []redirect.Flow
	pools := indexPools(now.Pools)
	for before, after := range differingPools(was, now.Pools) {
		flow := redirect.Flow{Key: cmp.Or(before, after).Key()}
		var had []netip.AddrPort
		if before != nil {
			had = before.Endpoints
		}
		changed := before == nil || after == nil || !slices.Equal(had, after.Endpoints)
		if after != nil && old != nil && flow.Proto != "udp" {
			// Only these can have connections to cut, and each Cut walks all that the host has.
			flow.Filled = flow.Proto == "tcp" && before != nil && len(had) == 0 && len(after.Endpoints) > 0
			changed = flow.Filled || len(missing(had, after.Endpoints)) > 0
		}
		if !changed {
			continue
		}
		if old != nil && flow.Proto == "udp" {
			flow.Joined = missing(pools.endpoints(flow.Key), had)
		}
		flows = append(flows, flow)
	}
	return flows
}

// differingPools yields the pools with each key on which two sorted lists differ, in order. One of them is nil if its
// list lacks the key. Unlike redirect.Differing, it copies none.
func differingPools(a, b []redirect.Pool) iter.Seq2[*redirect.Pool, *redirect.Pool] {
	return func(yield func(inA, inB *redirect.Pool) bool) {
		for !redirect.Identical(a, b) {
			order := compareBool(len(a) == 0, len(b) == 0)
			if order == 0 && a[0].Equal(b[0]) {
				a, b = a[1:], b[1:]
				continue
			}
			if order == 0 {
				order = a[0].Compare(b[0])
			}
			var inA, inB *redirect.Pool
			if order <= 0 {
				inA, a = &a[0], a[1:]
			}
			if order >= 0 {
				inB, b = &b[0], b[1:]
			}
			if !yield(inA, inB) {
				return
			}
		}
	}
}

// missing returns the endpoints of a list that another one lacks.
func missing(list, other []netip.AddrPort) (out []netip.AddrPort) {
	if !slices.IsSortedFunc(other, netip.AddrPort.Compare) {
		other = slices.SortedFunc(slices.Values(other), netip.AddrPort.Compare)
	}
	for _, e := range list {
		if _, found := slices.BinarySearchFunc(other, e, netip.AddrPort.Compare); !found {
			out = append(out, e)
		}
	}
	return out
}

// handedOverFlows selects the connections through the ports of backends that are about to get their stop signal. Those
// that were aborted during the drain would lead new connections to a closed port.
func handedOverFlows(changes map[string]change) (flows []redirect.Flow) {
	for _, c := range changes {
		if c.old == nil || c.now == nil {
			continue
		}
		justHandedOver := c.old.choice.Address != condition.HandedOver && c.now.choice.Address == condition.HandedOver
		if !justHandedOver || !c.now.choice.Alive() {
			continue
		}
		for k := range published(c.now.Ports) {
			if k.Proto == "tcp" {
				flows = append(flows, redirect.Flow{Key: k})
			}
		}
	}
	return flows
}

// endedFlows selects all connections to a backend whose process has ended.
func endedFlows(b Backend) (flows []redirect.Flow) {
	if len(b.Endpoints) == 0 {
		return nil
	}
	flows = slices.Grow(flows, 2*len(b.Ports))
	for k, p := range published(b.Ports) {
		flows = append(flows, redirect.Flow{Key: k, Endpoint: netip.AddrPortFrom(b.Endpoints[0].Addr, p.Target), All: true})
		for _, e := range b.Endpoints {
			if k.IPv6() && e.Addr6.IsValid() {
				flows = append(flows, redirect.Flow{Key: k, Endpoint: netip.AddrPortFrom(e.Addr6, p.Target), All: true})
			}
		}
	}
	return flows
}

// refresh excludes from flows the connections to the endpoints in rules, some of
// which may have returned to their pool. It also merges duplicates. The flow for virtual
// addresses comes first.
func refresh(flows []redirect.Flow, rules redirect.Rules) []redirect.Flow {
	out := slices.Grow([]redirect.Flow(nil), len(flows))
	if slices.ContainsFunc(flows, func(f redirect.Flow) bool { return f.Virtual != nil }) {
		v := redirect.NewVirtualFlow(rules.Virtual)
		v.Partial = !slices.ContainsFunc(flows, func(f redirect.Flow) bool { return f.Virtual != nil && !f.Virtual.Partial })
		out = append(out, redirect.Flow{Virtual: v})
	}
	type identity struct {
		redirect.Key
		endpoint netip.AddrPort
		all      bool
	}
	position, pools := make(map[identity]int, len(flows)), indexPools(rules.Pools)
	for _, f := range flows {
		if f.Lost.IsValid() && !rules.Serves(f.Lost) {
			out = append(out, f)
		}
		if f.Virtual != nil || f.Lost.IsValid() {
			continue
		}
		endpoints := pools.endpoints(f.Key)
		if !f.Endpoint.IsValid() {
			f.Keep = endpoints
		} else if slices.Contains(endpoints, f.Endpoint) {
			continue
		}
		id := identity{f.Key, f.Endpoint, f.All}
		if i, duplicate := position[id]; duplicate {
			out[i].Joined, out[i].Filled = slices.Concat(out[i].Joined, f.Joined), out[i].Filled || f.Filled
		} else {
			position[id] = len(out)
			out = append(out, f)
		}
	}
	return out
}

// gainingPorts returns the single ports that have an endpoint in now that they do not have in old.
func gainingPorts(old, now redirect.Rules) map[span]bool {
	before, gaining := indexPools(old.Pools), make(map[span]bool)
	for _, p := range differingPools(old.Pools, now.Pools) {
		if p != nil && len(missing(p.Endpoints, before.endpoints(p.Key()))) > 0 {
			gaining[spanOf(p.Key())] = true
		}
	}
	return gaining
}

// outdates is redirect.Virtual.Outdates for what has changed.
func outdates(old, now redirect.Rules) bool {
	was, is := differingVirtual(old, now)
	return is.Outdates(was)
}

// takes reports whether now has a taken address that old lacks.
func takes(old, now redirect.Rules) bool {
	_, is := differingVirtual(old, now)
	return len(is.Taken) > 0
}

// revives is redirect.Virtual.Revives for what has changed.
func revives(old, now redirect.Rules) bool {
	was, is := differingVirtual(old, now)
	return is.Revives(was)
}

// differingVirtual is redirect.Differing without the published ports.
func differingVirtual(old, now redirect.Rules) (was, is redirect.Virtual) {
	old, now = redirect.Differing(redirect.Rules{Virtual: old.Virtual}, redirect.Rules{Virtual: now.Virtual})
	return old.Virtual, now.Virtual
}
