// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"fmt"
	"net/netip"
	"slices"
	"testing"

	"satld/internal/model/condition"
	"satld/network"
	"satld/traffic/redirect"
)

func TestPlanVirtual(t *testing.T) {
	stage := func(s Stage) func(*Backend) { return func(b *Backend) { b.Stage = s } }
	web, second := network.Owner{ServiceID: "s-web"}, network.Owner{ServiceID: "s-web", Slot: "2"}
	in := func(slot uint64, node string) func(*Backend) {
		return func(b *Backend) { b.Slot, b.NodeID = slot, node }
	}
	canary := func(b *Backend) { b.Slot, b.Canary = 2, true }
	successor := func(b *Backend) {
		b.Slot = 2
		*b = b.With(condition.Standing{Replaces: task(2).ContainerID})
	}
	for _, c := range []struct {
		name                               string
		backends                           []Backend // the claim is on the address of task 2
		claim                              network.Claim
		distinct, removed, watch, returned bool
		bySlot, named                      bool
		want                               string
	}{
		{name: "virtual IP", backends: []Backend{task(3, serving), task(4), task(5, serving, service("db"))}, claim: network.Claim{Owner: web, VIP: true}, want: "taken -> [3]"},
		{name: "virtual IP of distinct tasks", backends: []Backend{task(3, serving)}, claim: network.Claim{Owner: web, VIP: true}, distinct: true, want: "taken -> [3]"},
		{name: "not-ready, and none serves", backends: []Backend{task(3, notReady), task(4, notReady, unhealthy)}, claim: network.Claim{Owner: web, VIP: true}, want: "taken -> [3 4]"},
		{name: "not-ready, and one serves", backends: []Backend{task(3, notReady), task(4, notReady, serving)}, claim: network.Claim{Owner: web, VIP: true}, want: "taken -> [4]"},
		{name: "fails open", backends: []Backend{task(3, unhealthy, failOpen)}, claim: network.Claim{Owner: web, VIP: true}, want: "taken -> [3]"},
		{name: "not started yet", backends: []Backend{task(3, serving)}, claim: network.Claim{Owner: web}},
		{name: "withdrawn by an operator", backends: []Backend{task(2), task(3, serving)}, claim: network.Claim{Owner: web}, watch: true},
		{name: "unhealthy", backends: []Backend{task(2, unhealthy), task(3, serving)}, claim: network.Claim{Owner: web}, want: "shared diverted -> [3]"},
		{name: "ejected", backends: []Backend{task(2, failing), task(3, serving)}, claim: network.Claim{Owner: web}, want: "shared diverted -> [3]"},
		{name: "the last is unhealthy", backends: []Backend{task(2, unhealthy)}, claim: network.Claim{Owner: web}, watch: true},
		{name: "unhealthy, and keeps connections", backends: []Backend{task(2, unhealthy, func(b *Backend) { b.KeepConnections = true }), task(3, serving)}, claim: network.Claim{Owner: web}},
		{name: "unhealthy and distinct", backends: []Backend{task(2, unhealthy), task(3, serving)}, claim: network.Claim{Owner: web}, distinct: true},
		{name: "unhealthy, and addressed by its slot", backends: []Backend{task(2, unhealthy), task(3, serving)}, claim: network.Claim{Owner: web}, bySlot: true},
		{name: "ended, and addressed by its slot", backends: []Backend{task(3, serving)}, claim: network.Claim{Owner: web, Ended: true}, bySlot: true, want: "taken -> [3]"},
		{name: "has returned", backends: []Backend{task(2, serving), task(3, serving)}, claim: network.Claim{Owner: web}, returned: true, want: "watched"},
		{name: "was unhealthy, and drains", backends: []Backend{task(2, stage(Draining)), task(3, serving)}, claim: network.Claim{Owner: web}, returned: true, want: "shared diverted -> [3]"},
		{name: "its successor serves", backends: []Backend{task(2, serving), task(3, successor)}, claim: network.Claim{Owner: second}, named: true, want: "shared diverted -> [3]"},
		{name: "its successor serves, with pf", backends: []Backend{task(2, serving), task(3, successor)}, claim: network.Claim{Owner: second}, named: true, watch: true},
		{name: "beside a successor without a probe", backends: []Backend{task(2, serving), task(3, serving, in(2, ""))}, claim: network.Claim{Owner: second}, named: true, want: "shared diverted -> [2 3]"},
		{name: "drains beside its successor", backends: []Backend{task(2, stage(Draining)), task(3, serving, in(2, ""))}, claim: network.Claim{Owner: second}, named: true, want: "shared diverted -> [3]"},
		{name: "beside its canary", backends: []Backend{task(2, serving), task(3, serving, canary)}, claim: network.Claim{Owner: second}, named: true, want: "shared diverted -> [2 3]"},
		{name: "beside its canary, without the preset", backends: []Backend{task(2, serving), task(3, serving, canary)}, claim: network.Claim{Owner: second}},
		{name: "beside its canary and a replica", backends: []Backend{task(2, serving), task(3, serving, canary), task(4, serving)}, claim: network.Claim{Owner: second}, named: true},
		{name: "the canary itself", backends: []Backend{task(2, serving, canary), task(3, serving, in(2, ""))}, claim: network.Claim{Owner: second}, named: true},
		{name: "draining", backends: []Backend{task(2, stage(Draining)), task(3, serving)}, claim: network.Claim{Owner: web}},
		{name: "draining with pf", backends: []Backend{task(2, stage(Draining)), task(3, serving)}, claim: network.Claim{Owner: web}, watch: true, want: "watched"},
		{name: "handed over", backends: []Backend{task(2, stage(HandedOver)), task(3, serving)}, claim: network.Claim{Owner: web}, want: "shared -> [3]"},
		{name: "handed over without a serving task", backends: []Backend{task(2, stage(HandedOver))}, claim: network.Claim{Owner: web}},
		{name: "distinct, handed over", backends: []Backend{task(2, stage(HandedOver)), task(3, serving)}, claim: network.Claim{Owner: web}, distinct: true},
		{name: "on a lost node", backends: []Backend{task(2, ended, stage(Ended)), task(3, serving)}, claim: network.Claim{Owner: web}, want: "taken -> [3]"},
		{name: "removed before the cluster knows", backends: []Backend{task(3, serving)}, claim: network.Claim{Owner: web}, removed: true, want: "taken -> [3]"},
		{name: "ended", claim: network.Claim{Owner: web, Ended: true}, want: "taken -> []"},
		{name: "ended, with a successor", backends: []Backend{task(3, serving), task(4, serving, in(2, "a"))}, claim: network.Claim{Owner: second, Ended: true}, want: "taken -> [4] -> [3 4]"},
		{name: "the successor starts", backends: []Backend{task(3, serving), task(4, in(2, "a"))}, claim: network.Claim{Owner: second, Ended: true}, want: "taken -> [] -> [3]"},
		{name: "scaled down", backends: []Backend{task(3, serving)}, claim: network.Claim{Owner: second, Ended: true}, want: "taken -> [3]"},
		{
			name: "of a global service", backends: []Backend{task(3, serving, in(0, "a")), task(4, serving, in(0, "b"))},
			claim: network.Claim{Owner: network.Owner{ServiceID: "s-web", Slot: "a"}, Ended: true}, want: "taken -> [3] -> [3 4]",
		},
		{name: "distinct, ended", backends: []Backend{task(3, serving)}, claim: network.Claim{Owner: web, Ended: true}, distinct: true, want: "taken"},
		{name: "reclaimed before the claim is gone", backends: []Backend{task(2, service("db")), task(3, serving)}, claim: network.Claim{Owner: web, Ended: true}},
		{name: "of a plain container", claim: network.Claim{Owner: network.Owner{ContainerID: "c"}, Ended: true}},
	} {
		diverted := map[string]diversion{}
		if c.returned {
			diverted[task(2).ContainerID] = diversion{service: "s-web"}
		}
		v := virtualView{
			diverted: diverted, backends: pickAll(c.backends), subnets: []redirect.Subnet{{Bridge: "br", Prefix: netip.PrefixFrom(addr(2), 24).Masked()}},
			claims: network.Claims{addr(2): c.claim}, services: map[string]network.Service{"s-web": {Distinct: c.distinct, BySlot: c.bySlot, Named: c.named}},
			removed: map[netip.Addr]bool{addr(2): c.removed}, watch: c.watch,
		}.plan()
		got := ""
		for kind, addrs := range map[string][]netip.Addr{"taken": v.Taken, "shared": v.Shared, "watched": v.Watched} {
			if len(addrs) > 0 {
				got += kind
			}
		}
		if len(v.Diverted) > 0 {
			got += " diverted"
		}
		for _, p := range v.Pools {
			var tasks []byte
			for _, e := range p.Endpoints {
				tasks = append(tasks, e.As4()[3])
			}
			got += fmt.Sprint(" -> ", tasks)
		}
		if got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestPlanLocalClients(t *testing.T) {
	handedOver := func(b *Backend) { b.Stage = HandedOver }
	remote := func(b *Backend) { b.Remote = true }
	for _, c := range []struct {
		name    string
		holder  Backend
		overlay bool
		want    []netip.Addr
	}{
		{"handed over on this node", task(2, handedOver), true, []netip.Addr{addr(2), addr(4)}},
		{"handed over on another node", task(2, handedOver, remote), true, nil},
		{"serving", task(2, serving), true, nil},
		{"in a network of this node", task(2, handedOver), false, nil},
	} {
		got := virtualView{
			backends: pickAll([]Backend{task(4, service("db")), task(3, serving, remote), c.holder}),
			subnets:  []redirect.Subnet{{Bridge: "br", Prefix: netip.PrefixFrom(addr(2), 24).Masked(), Tunnel: c.overlay}},
			claims:   network.Claims{addr(2): {Owner: network.Owner{ServiceID: "s-web"}}}, services: map[string]network.Service{"s-web": {}},
		}.planWhole().Local
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: got %v, want %v", c.name, got, c.want)
		}
	}
}

// planWhole adds to the plan what the planner derives once for all services.
func (v virtualView) planWhole() redirect.Virtual {
	var local []*Backend
	for _, r := range v.backends {
		if !r.Remote {
			local = append(local, &r.Backend)
		}
	}
	out := v.plan()
	out.ServerPorts = serverPorts(v.backends, out.Shared)
	out.Local = localClients(out.Shared, v.subnets, slices.Values(local))
	return out
}
