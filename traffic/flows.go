// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"net/netip"
	"slices"

	"satld/traffic/redirect"
)

// staleFlows selects the connections through all pools whose endpoints a change of
// the rules has changed. If the old rules are unknown (nil), all pools count as
// changed. refresh must be called next: it fills in which connections to keep.
func staleFlows(old *redirect.Rules, now redirect.Rules) []redirect.Flow {
	before := make(map[redirect.Key][]netip.AddrPort)
	changed := make(map[redirect.Key]bool)
	if old != nil {
		for _, p := range old.Pools {
			before[p.Key()] = p.Endpoints
			changed[p.Key()] = true
		}
	}
	for _, p := range now.Pools {
		was, existed := before[p.Key()]
		changed[p.Key()] = !existed || !slices.Equal(was, p.Endpoints)
	}
	var flows []redirect.Flow
	for k := range changed {
		if !changed[k] {
			continue
		}
		flow := redirect.Flow{Key: k}
		for _, e := range now.Endpoints(k) {
			if old != nil && k.Proto == "udp" && !slices.Contains(before[k], e) {
				flow.Joined = append(flow.Joined, e)
			}
		}
		flows = append(flows, flow)
	}
	slices.SortFunc(flows, func(a, b redirect.Flow) int { return a.Key.Compare(b.Key) })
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
		out = append(out, redirect.Flow{Virtual: redirect.NewVirtualFlow(rules.Virtual)})
	}
	for _, f := range flows {
		if f.Virtual != nil {
			continue
		}
		endpoints := rules.Endpoints(f.Key)
		if !f.Endpoint.IsValid() {
			f.Keep = endpoints
		} else if slices.Contains(endpoints, f.Endpoint) {
			continue
		}
		duplicate := func(o redirect.Flow) bool { return o.Key == f.Key && o.Endpoint == f.Endpoint && o.All == f.All }
		if i := slices.IndexFunc(out, duplicate); i >= 0 {
			out[i].Joined = slices.Concat(out[i].Joined, f.Joined)
		} else {
			out = append(out, f)
		}
	}
	return out
}

// addsEndpoint reports whether a port has an endpoint in now that it does not have
// in old.
func addsEndpoint(old, now redirect.Rules) bool {
	for _, p := range now.Pools {
		known := old.Endpoints(p.Key())
		for _, e := range p.Endpoints {
			if !slices.Contains(known, e) {
				return true
			}
		}
	}
	return false
}
