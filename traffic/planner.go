// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"maps"
	"net/netip"
	"slices"
	"time"

	"satld/network"
	"satld/traffic/redirect"
)

// change is what became of one container. Each side is nil if it has no backend there.
type change struct{ old, now *record }

// inputs is what the rules depend on, with the backends as a difference.
type inputs struct {
	changes map[string]change // by container ID
	ended   []Backend
	subnets []redirect.Subnet
	claims  *claimView
	now     time.Time
}

// planner has the rules that Plan and virtualView.plan give for all backends. After a change it calls
// them for the services that it touches, and keeps the rest. It never modifies rules that it has returned.
type planner struct {
	watch bool // see Config.WatchDraining

	byGroup     index[string, *record]
	byAddr      index[netip.Addr, *record] // IPv4
	publishers  map[block]tally[publisher]
	local       map[*Backend]bool
	here, there []netip.Addr // see placed

	subnets []redirect.Subnet
	*claimView
	claimed  index[string, netip.Addr] // by service
	removed  map[netip.Addr]bool       // see virtualView
	diverted map[string]diversion      // likewise
	outages  map[string]time.Time      // likewise

	virtual map[string]redirect.Virtual // the part of each service
	rules   redirect.Rules

	// What the current update has touched.
	groups map[string]bool
	spans  []span
}

// publisher is a group that publishes some ports.
type publisher struct {
	group string
	span
}

func newPlanner(watch bool) *planner {
	return &planner{
		watch: watch, claimView: new(claimView),
		byGroup: index[string, *record]{}, byAddr: index[netip.Addr, *record]{}, publishers: map[block]tally[publisher]{},
		local: map[*Backend]bool{}, claimed: index[string, netip.Addr]{}, removed: map[netip.Addr]bool{}, virtual: map[string]redirect.Virtual{},
		diverted: map[string]diversion{}, outages: map[string]time.Time{},
	}
}

// update returns the rules after a change.
func (p *planner) update(in inputs) redirect.Rules {
	p.groups, p.spans = map[string]bool{}, nil
	p.setClaims(in.claims)
	p.setBackends(in.changes, in.subnets)
	p.setRemoved(in.ended)
	p.setOutages(in.now)
	p.setDiverted(in.now)
	p.planPools()
	p.planVirtual()
	p.planRelayed()
	return p.rules
}

func (p *planner) setClaims(now *claimView) {
	old := p.claimView
	if p.claimView = now; now == old {
		return
	}
	edit := func(of, unless network.Claims, sign int) {
		for a, c := range of {
			if c.ServiceID != "" && unless[a] != c {
				p.claimed.edit(c.ServiceID, a, sign)
				p.groups[c.ServiceID] = true
			}
		}
	}
	edit(old.claims, now.claims, -1)
	edit(now.claims, old.claims, 1)
	for id := range p.claimed {
		was, is := old.services[id], now.services[id]
		if replaceable(old.services, id) != replaceable(now.services, id) || was.BySlot != is.BySlot || was.Named != is.Named {
			p.groups[id] = true
		}
	}
}

func (p *planner) setBackends(changes map[string]change, subnets []redirect.Subnet) {
	var here, there difference[netip.Addr]
	edit := func(r *record, sign int) {
		if r == nil {
			return
		}
		p.edit(r, sign)
		if r.Remote {
			there.edit(sign, r.redirectedTo(p.subnets)...)
		} else {
			here.edit(sign, r.redirectedTo(p.subnets)...)
		}
	}
	for _, c := range changes {
		edit(c.old, -1)
	}
	changed := changedSubnets(p.subnets, subnets)
	moved := p.touchSubnets(changed)
	for _, r := range moved {
		edit(r, -1)
	}
	p.subnets = slices.Clone(subnets)
	for _, r := range moved {
		edit(r, 1)
	}
	for _, c := range changes {
		edit(c.now, 1)
	}
	oldHere, oldThere := p.here, p.there
	p.here, p.there = applyAddrs(here, p.here), applyAddrs(there, p.there)
	if len(changed) > 0 || !redirect.Identical(p.here, oldHere) || !redirect.Identical(p.there, oldThere) {
		placement := placed(p.here, p.there, subnets)
		p.rules.Subnets, p.rules.Local = placement.Subnets, placement.Local
	}
}

// edit adds a backend (sign 1) or removes it (sign -1).
func (p *planner) edit(r *record, sign int) {
	group := r.group()
	p.groups[group] = true
	p.byGroup.edit(group, r, sign)
	for _, e := range r.Endpoints {
		p.byAddr.edit(e.Addr, r, sign)
		p.touch(e.Addr)
	}
	for _, s := range spansOf(r.Ports) {
		p.spans = append(p.spans, s)
		for b := range s.blocks() {
			if p.publishers[b] == nil {
				p.publishers[b] = tally[publisher]{}
			}
			if p.publishers[b].edit(publisher{group, s}, sign); len(p.publishers[b]) == 0 {
				delete(p.publishers, b)
			}
		}
	}
	if sign < 0 {
		delete(p.local, &r.Backend)
	} else if !r.Remote {
		p.local[&r.Backend] = true
	}
}

// touch marks the groups that have or claim an address.
func (p *planner) touch(a netip.Addr) {
	for _, r := range p.byAddr[a] {
		p.groups[r.group()] = true
	}
	if id := p.claims[a].ServiceID; id != "" {
		p.groups[id] = true
	}
}

// changedSubnets returns what remains of both lists without their common start and end.
func changedSubnets(a, b []redirect.Subnet) []redirect.Subnet {
	for len(a) > 0 && len(b) > 0 && a[0] == b[0] {
		a, b = a[1:], b[1:]
	}
	for len(a) > 0 && len(b) > 0 && a[len(a)-1] == b[len(b)-1] {
		a, b = a[:len(a)-1], b[:len(b)-1]
	}
	return slices.Concat(a, b)
}

// touchSubnets marks the services with claims in some subnets, and returns the backends there.
func (p *planner) touchSubnets(subnets []redirect.Subnet) (in []*record) {
	if len(subnets) == 0 {
		return nil
	}
	view := redirect.HostView{Subnets: subnets}
	for a, c := range p.claims {
		if view.InSubnets(a) || view.InSubnets(c.Addr6) {
			p.touch(a)
		}
	}
	for _, group := range p.byGroup {
		for _, r := range group {
			if slices.ContainsFunc(r.Endpoints, func(e Endpoint) bool { return view.InSubnets(e.Addr) || view.InSubnets(e.Addr6) }) {
				in = append(in, r)
			}
		}
	}
	return in
}

// setRemoved remembers the addresses of ended backends until their claims end, or others have them.
func (p *planner) setRemoved(ended []Backend) {
	for _, b := range ended {
		for _, e := range b.Endpoints {
			p.removed[e.Addr] = true
			p.touch(e.Addr)
		}
	}
	maps.DeleteFunc(p.removed, func(a netip.Addr, _ bool) bool {
		c, claimed := p.claims[a]
		return !claimed || c.Ended || len(p.byAddr[a]) > 0
	})
}

// setOutages follows the services that have only broken tasks, until RecoveryGrace after that.
func (p *planner) setOutages(now time.Time) {
	for g, end := range p.outages {
		if !end.IsZero() && !now.Before(end) {
			delete(p.outages, g)
			p.groups[g] = true
		}
	}
	for g := range p.groups {
		switch end, known := p.outages[g]; {
		case !slices.ContainsFunc(p.byGroup[g], (*record).broken):
			delete(p.outages, g)
		case !slices.ContainsFunc(p.byGroup[g], func(r *record) bool { return r.choice.Serves() }):
			p.outages[g] = time.Time{}
		case known && end.IsZero():
			p.outages[g] = now.Add(RecoveryGrace)
		}
	}
}

// setDiverted remembers the tasks of the touched groups whose addresses are diverted, until watchReturned after that.
func (p *planner) setDiverted(now time.Time) {
	for id, d := range p.diverted {
		if !now.Before(d.until) {
			delete(p.diverted, id)
			p.groups[d.service] = true
		}
	}
	for g := range p.groups {
		for _, a := range p.virtual[g].Diverted {
			for _, r := range p.byAddr[a] {
				p.diverted[r.ContainerID] = diversion{g, now.Add(watchReturned)}
			}
		}
	}
}

// involved returns the backends of some groups, and all others that have one of their addresses or
// of the given ones.
func (p *planner) involved(groups map[string]bool, addrs []netip.Addr) []*record {
	var records []*record
	others := make(map[*record]bool)
	at := func(a netip.Addr) {
		for _, r := range p.byAddr[a] {
			if !groups[r.group()] {
				others[r] = true
			}
		}
	}
	for g := range groups {
		records = append(records, p.byGroup[g]...)
	}
	for _, r := range records {
		for _, e := range r.Endpoints {
			at(e.Addr)
		}
	}
	for _, a := range addrs {
		at(a)
	}
	return sortRecords(slices.AppendSeq(records, maps.Keys(others)))
}

// planPools computes the pools of the ports that the touched groups publish or have published.
func (p *planner) planPools() {
	for g := range p.groups {
		for _, r := range p.byGroup[g] {
			p.spans = append(p.spans, spansOf(r.Ports)...)
		}
	}
	spans, rivals := mergeSpans(p.spans), make(map[string]bool)
	for _, s := range spans {
		for b := range s.blocks() {
			for other := range p.publishers[b] {
				if other.overlaps(s) {
					rivals[other.group] = true
				}
			}
		}
	}
	old := indexPools(p.rules.Pools).in(spans)
	now := indexPools(planPools(p.involved(rivals, nil), p.subnets)).in(spans)
	if !slices.EqualFunc(old, now, redirect.Pool.Equal) {
		d := difference[redirect.Pool]{drop: old, add: now}
		p.rules.Pools = d.apply(p.rules.Pools, redirect.Pool.Compare)
	}
}

// planVirtual computes the virtual addresses of the touched groups.
func (p *planner) planVirtual() {
	var pools difference[redirect.VirtualPool]
	var taken, shared, diverted, watched difference[netip.Addr]
	edit := func(sign int, v redirect.Virtual) {
		pools.edit(sign, v.Pools...)
		taken.edit(sign, v.Taken...)
		shared.edit(sign, v.Shared...)
		diverted.edit(sign, v.Diverted...)
		watched.edit(sign, v.Watched...)
	}
	for g := range p.groups {
		old, now := p.virtual[g], p.virtualOf(g)
		if now.Equal(old) {
			continue
		}
		edit(-1, old)
		edit(1, now)
		if p.virtual[g] = now; now.Equal(redirect.Virtual{}) {
			delete(p.virtual, g)
		}
	}
	v := &p.rules.Virtual
	v.Pools = pools.apply(v.Pools, redirect.VirtualPool.Compare)
	v.Taken, v.Shared, v.Watched = applyAddrs(taken, v.Taken), applyAddrs(shared, v.Shared), applyAddrs(watched, v.Watched)
	v.Diverted = applyAddrs(diverted, v.Diverted)
	v.ServerPorts = serverPorts(p.involved(nil, v.Shared), v.Shared)
	v.Local = localClients(v.Shared, p.subnets, maps.Keys(p.local))
}

// virtualOf returns the virtual addresses of one service, without Local and ServerPorts.
func (p *planner) virtualOf(service string) redirect.Virtual {
	addrs := p.claimed[service]
	if len(addrs) == 0 {
		return redirect.Virtual{}
	}
	claims := make(network.Claims, len(addrs))
	for _, a := range addrs {
		claims[a] = p.claims[a]
	}
	return virtualView{
		backends: p.involved(map[string]bool{service: true}, addrs),
		subnets:  p.subnets, claims: claims, services: p.services, removed: p.removed, watch: p.watch, diverted: p.diverted, outages: p.outages,
		relays: p.relays,
	}.plan()
}
