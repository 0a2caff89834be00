// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"maps"
	"net/netip"
	"slices"

	"satld/internal/model/condition"
	"satld/traffic/redirect"
)

// staleFlows selects the connections through all pools whose endpoints a change of
// the rules has changed. If the old rules are unknown (nil), all pools count as
// changed. refresh must be called next: it fills in which connections to keep.
func staleFlows(old *redirect.Rules, now redirect.Rules) []redirect.Flow {
	was, is := redirect.Rules{}, now
	if old != nil {
		was, is = redirect.Differing(*old, now)
	}
	before := make(map[redirect.Key][]netip.AddrPort)
	changed, filled := make(map[redirect.Key]bool), make(map[redirect.Key]bool)
	for _, p := range was.Pools {
		before[p.Key()] = p.Endpoints
		changed[p.Key()] = true
	}
	for _, p := range is.Pools {
		endpoints, existed := before[p.Key()]
		filled[p.Key()] = p.Proto == "tcp" && existed && len(endpoints) == 0 && len(p.Endpoints) > 0
		changed[p.Key()] = !existed || !slices.Equal(endpoints, p.Endpoints)
		if old != nil && p.Proto != "udp" {
			// Only these can have connections to cut, and each Cut walks all that the host has.
			changed[p.Key()] = len(missing(endpoints, p.Endpoints)) > 0 || filled[p.Key()]
		}
	}
	var flows []redirect.Flow
	pools := indexPools(now, is.Pools, was.Pools)
	for _, k := range slices.SortedFunc(maps.Keys(changed), redirect.Key.Compare) {
		if !changed[k] {
			continue
		}
		flow := redirect.Flow{Key: k, Filled: filled[k]}
		if old != nil && k.Proto == "udp" {
			flow.Joined = missing(pools.endpoints(k), before[k])
		}
		flows = append(flows, flow)
	}
	return flows
}

// poolsByPort has the pools on some published ports, so that a change of many ports does not read all pools for each.
type poolsByPort map[uint16][]redirect.Pool

// indexPools returns the pools of rules that share a published port with any of the changed ones.
func indexPools(rules redirect.Rules, changed ...[]redirect.Pool) poolsByPort {
	pools := poolsByPort{}
	for _, list := range changed {
		for _, p := range list {
			pools[p.Published] = nil
		}
	}
	pools.fill(rules)
	return pools
}

// fill adds the pools on those ports that are already keys.
func (x poolsByPort) fill(rules redirect.Rules) {
	for _, p := range rules.Pools {
		if others, wanted := x[p.Published]; wanted {
			x[p.Published] = append(others, p)
		}
	}
}

// endpoints is redirect.Rules.Endpoints for one of the ports.
func (x poolsByPort) endpoints(k redirect.Key) []netip.AddrPort {
	return redirect.Rules{Pools: x[k.Published]}.Endpoints(k)
}

// missing returns the endpoints of a list that another one lacks.
func missing(list, other []netip.AddrPort) (out []netip.AddrPort) {
	other = slices.SortedFunc(slices.Values(other), netip.AddrPort.Compare)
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
		for k := range c.now.published() {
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
	for k, p := range b.published() {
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
	var out []redirect.Flow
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
	position, pools := make(map[identity]int), poolsByPort{}
	for _, f := range flows {
		pools[f.Published] = nil
	}
	pools.fill(rules)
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

// addsEndpoint reports whether a port has an endpoint in now that it does not have
// in old.
func addsEndpoint(old, now redirect.Rules) bool {
	_, changed := redirect.Differing(old, now)
	before := indexPools(old, changed.Pools)
	return slices.ContainsFunc(changed.Pools, func(p redirect.Pool) bool { return len(missing(p.Endpoints, before.endpoints(p.Key()))) > 0 })
}

// outdates is redirect.Virtual.Outdates for what has changed.
func outdates(old, now redirect.Rules) bool {
	old, now = redirect.Differing(old, now)
	return now.Virtual.Outdates(old.Virtual)
}

// takes reports whether now has a taken address that old lacks.
func takes(old, now redirect.Rules) bool {
	_, now = redirect.Differing(old, now)
	return len(now.Virtual.Taken) > 0
}

// revives is redirect.Virtual.Revives for what has changed.
func revives(old, now redirect.Rules) bool {
	old, now = redirect.Differing(old, now)
	return now.Virtual.Revives(old.Virtual)
}
