// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"fmt"
	"net/netip"
	"reflect"
	"slices"
	"testing"

	"github.com/containerd/errdefs"
	"pgregory.net/rapid"

	"satld/traffic/redirect"
)

func addr(last byte) netip.Addr { return netip.AddrFrom4([4]byte{10, 88, 0, last}) }

// task returns a task of service web that publishes 8080->80/tcp and 53->53/udp.
func task(n byte, change ...func(*Backend)) Backend {
	b := Backend{
		ContainerID: fmt.Sprintf("container%06d", n), Name: fmt.Sprintf("web.%d.task%d", n, n), TaskID: fmt.Sprintf("task%d", n),
		ServiceID: "s-web", ServiceName: "web", Slot: uint64(n),
		Endpoints: []Endpoint{{NetworkID: "front", Addr: addr(n)}},
		Ports:     []redirect.Port{{Proto: "tcp", Published: 8080, Target: 80}, {Proto: "udp", Published: 53, Target: 53}},
		Process:   true,
	}
	for _, c := range change {
		c(&b)
	}
	return b
}

func serving(b *Backend)   { b.Serving = true }
func unhealthy(b *Backend) { b.Unhealthy = true }
func failOpen(b *Backend)  { b.FailOpen = true }
func ended(b *Backend)     { b.Process = false }
func service(name string) func(*Backend) {
	return func(b *Backend) {
		b.ServiceName, b.ServiceID = name, "s-"+name
		b.Name = fmt.Sprintf("%s.%d.%s", name, b.Slot, b.TaskID)
	}
}

// inPool returns the endpoints of a port that is published on every IPv4 address.
func inPool(backends []Backend, proto string, published uint16) (in []string, exists bool) {
	for _, p := range Plan(backends, nil).Pools {
		if p.Proto == proto && p.Published == published && !p.Key().IPv6() {
			exists = true
			for _, e := range p.Endpoints {
				in = append(in, e.String())
			}
		}
	}
	return in, exists
}

// TestPlan checks the pools of several services. TestServing checks those of one.
func TestPlan(t *testing.T) {
	for _, c := range []struct {
		name     string
		backends []Backend
		want     []string // of 8080/tcp
		none     bool     // no such pool at all
	}{
		{name: "no backends", none: true},
		{name: "no fallback on an ended task", backends: []Backend{task(2, failOpen, unhealthy, ended)}},
		// Two services on one port, while one replaces the other.
		{name: "the one that serves wins", backends: []Backend{task(2, service("a")), task(3, service("b"), serving)}, want: []string{"10.88.0.3:80"}},
		{name: "both serve", backends: []Backend{task(2, service("b"), serving), task(3, service("a"), serving)}, want: []string{"10.88.0.3:80"}},
		// An address that another container got.
		{name: "address reused", backends: []Backend{task(2, serving, ended), task(9, service("b"), func(b *Backend) { b.Endpoints[0].Addr = addr(2) })}},
		{name: "no address", backends: []Backend{task(2, serving, func(b *Backend) { b.Endpoints = nil })}, none: true},
	} {
		got, exists := inPool(c.backends, "tcp", 8080)
		if !slices.Equal(got, c.want) || exists == c.none {
			t.Errorf("%s: %v (exists: %t)", c.name, got, exists)
		}
	}
}

func TestCheck(t *testing.T) {
	for name, change := range map[string]func(*Backend){
		"protocol":    func(b *Backend) { b.Ports[0].Proto = "icmp" },
		"published":   func(b *Backend) { b.Ports[0].Published = 0 },
		"target":      func(b *Backend) { b.Ports[0].Target = 0 },
		"zone":        func(b *Backend) { b.Ports[0].HostIP = netip.MustParseAddr("fe80::1%eth0") },
		"IPv4 as 6":   func(b *Backend) { b.Endpoints[0].Addr6 = addr(2) },
		"task's zone": func(b *Backend) { b.Endpoints[0].Addr6 = netip.MustParseAddr("fe80::2%eth0") },
		"IPv6 task":   func(b *Backend) { b.Endpoints[0].Addr = netip.MustParseAddr("2001:db8::1") },
		"no address":  func(b *Backend) { b.Endpoints[0].Addr = netip.Addr{} },
		"no ID":       func(b *Backend) { b.ContainerID = "" },
	} {
		if err := task(2, change).Check(); !errdefs.IsInvalidArgument(err) {
			t.Errorf("%s: %v", name, err)
		}
	}
	if err := task(2, func(b *Backend) { b.Ports[0].HostIP = netip.MustParseAddr("2001:db8::1") }).Check(); err != nil {
		t.Errorf("an IPv6 address of the host is refused: %v", err)
	}
}

// Connections over IPv6 go to the IPv6 addresses of containers, or to their IPv4 addresses if they
// have no other.
func TestPlanIPv6(t *testing.T) {
	subnets := []redirect.Subnet{
		{Bridge: "a", Prefix: netip.MustParsePrefix("fd00::/64")},
		{Bridge: "b", Prefix: netip.MustParsePrefix("fd01::/64"), Internal: true},
	}
	also := func(addr6 string) func(b *Backend) {
		return func(b *Backend) { b.Endpoints = append(b.Endpoints, Endpoint{Addr6: netip.MustParseAddr(addr6)}) }
	}
	dual := func(b *Backend) { b.Endpoints[0].Addr6 = netip.MustParseAddr("fd00::2") }
	on := func(host string) func(b *Backend) {
		return func(b *Backend) { b.Ports = b.Ports[:1]; b.Ports[0].HostIP = netip.MustParseAddr(host) }
	}
	for _, c := range []struct {
		task Backend
		want string
	}{
		{task(2, serving), "[::]:8080/tcp->[10.88.0.2:80]"},
		{task(2, serving, dual), "[::]:8080/tcp->[[fd00::2]:80]"},
		{task(2, serving, also("fd01::2"), also("fd00::2")), "[::]:8080/tcp->[[fd00::2]:80]"},
		{task(2, serving, also("fd01::2")), "[::]:8080/tcp->[10.88.0.2:80]"},
		{task(2, serving, also("fd02::2")), "[::]:8080/tcp->[10.88.0.2:80]"}, // this node is not in that network
		{task(2, dual), "[::]:8080/tcp->[]"},
		{task(2, serving, dual, on("::1")), "[::1]:8080/tcp->[[fd00::2]:80]"},
		{task(2, serving, dual, on("0.0.0.0")), ""},
	} {
		got := ""
		for _, p := range Plan([]Backend{c.task}, subnets).Family(true).Pools {
			if p.Proto == "tcp" {
				got += fmt.Sprintf("%s->%v", p.Key(), p.Endpoints)
			}
		}
		if got != c.want {
			t.Errorf("%q, want %q", got, c.want)
		}
	}
	// Only the task on this node sees the client's address.
	remote := task(3, serving, also("fd00::3"), func(b *Backend) { b.Remote = true })
	if r := Plan([]Backend{task(2, serving, dual), remote}, subnets); !r.Subnets[0].Remote || fmt.Sprint(r.Local) != "[fd00::2]" {
		t.Errorf("got networks %+v with the local endpoints %v", r.Subnets, r.Local)
	}
	if flows := endedFlows(remote); !slices.ContainsFunc(flows, func(f redirect.Flow) bool { return f.Endpoint.String() == "[fd00::3]:80" }) {
		t.Errorf("connections over IPv6 to an ended task are not cut: %v", flows)
	}
}

// anyBackends draws tasks of up to three services and standalone containers, whose ports and
// sometimes addresses overlap.
func anyBackends() *rapid.Generator[[]Backend] {
	return rapid.Custom(func(t *rapid.T) []Backend {
		var all []Backend
		for i := range rapid.IntRange(0, 12).Draw(t, "endpoints") {
			b := Backend{
				ContainerID: fmt.Sprint("c", i), ServiceID: rapid.SampledFrom([]string{"", "a", "b", "c"}).Draw(t, "service"),
				Endpoints: []Endpoint{{NetworkID: "n", Addr: addr(byte(rapid.IntRange(2, 20).Draw(t, "addr")))}},
				Serving:   rapid.Bool().Draw(t, "serving"), Unhealthy: rapid.Bool().Draw(t, "unhealthy"),
				Process: rapid.Bool().Draw(t, "process"), FailOpen: rapid.Bool().Draw(t, "failopen"),
			}
			for range rapid.IntRange(0, 2).Draw(t, "ports") {
				b.Ports = append(b.Ports, redirect.Port{
					Proto: rapid.SampledFrom([]string{"tcp", "udp"}).Draw(t, "proto"), Published: uint16(rapid.IntRange(8080, 8082).Draw(t, "published")),
					HostIP: rapid.SampledFrom([]netip.Addr{{}, netip.IPv4Unspecified(), netip.IPv6Unspecified(), netip.MustParseAddr("192.0.2.1")}).Draw(t, "host"), Target: 80,
				})
			}
			all = append(all, b)
		}
		return all
	})
}

func TestPlanProperties(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		backends := anyBackends().Draw(t, "all")
		rules := Plan(backends, nil)
		if again := Plan(rapid.Permutation(backends).Draw(t, "order"), nil); !rules.Equal(again) {
			t.Fatal("the order of the backends matters")
		}
		if !rules.Equal(rules.Normalise()) {
			t.Fatal("not in canonical order")
		}
		groupServes := map[string]bool{}
		for _, b := range backends {
			groupServes[b.group()] = groupServes[b.group()] || b.Serving && b.Process
		}
		byAddr := map[netip.Addr]string{}
		for _, p := range rules.Pools {
			published, groups := false, map[string]bool{}
			for _, b := range backends {
				for _, q := range b.Ports {
					published = published || slices.Contains(q.Keys(), p.Key())
				}
			}
			if !published {
				t.Fatalf("no backend publishes pool %s", p.Key())
			}
			for _, endpoint := range p.Endpoints {
				var here []Backend // those that the endpoint may be of
				for _, b := range backends {
					if b.Endpoints[0].Addr == endpoint.Addr() && b.Process && (b.Serving || b.FailOpen && b.Unhealthy && !groupServes[b.group()]) {
						here = append(here, b)
					}
				}
				if len(here) == 0 {
					t.Fatalf("pool %s has %s, which does not serve", p.Key(), endpoint)
				}
				if len(here) == 1 {
					groups[here[0].group()] = true
					if was, ok := byAddr[endpoint.Addr()]; ok && was != here[0].group() {
						t.Fatalf("%s is in pools of two services", endpoint)
					}
					byAddr[endpoint.Addr()] = here[0].group()
				}
			}
			if len(groups) > 1 {
				t.Fatalf("pool %s has endpoints of several services: %v", p.Key(), groups)
			}
		}
		// All that serve are in the pools if their addresses and ports are unique.
		for _, b := range backends {
			alone := true
			for _, o := range backends {
				if o.ContainerID != b.ContainerID && (o.Endpoints[0].Addr == b.Endpoints[0].Addr || o.group() != b.group()) {
					alone = false
				}
			}
			for _, q := range b.Ports {
				if !alone || !b.Serving || !b.Process {
					continue
				}
				for _, k := range q.Keys() {
					in, _ := poolOf(rules, k)
					if !slices.Contains(in, netip.AddrPortFrom(b.Endpoints[0].Addr, q.Target)) {
						t.Fatalf("%s serves, but is not in pool %s: %v", b.ContainerID, k, in)
					}
				}
			}
		}
	})
}

func poolOf(r redirect.Rules, k redirect.Key) ([]netip.AddrPort, bool) {
	for _, p := range r.Pools {
		if p.Key() == k {
			return p.Endpoints, true
		}
	}
	return nil, false
}

func TestStaleFlows(t *testing.T) {
	a, b := netip.AddrPortFrom(addr(2), 53), netip.AddrPortFrom(addr(3), 53)
	pool := func(backends ...netip.AddrPort) redirect.Pool {
		return redirect.Pool{Port: redirect.Port{Proto: "udp", HostIP: netip.IPv4Unspecified(), Published: 53}, Endpoints: backends}
	}
	flow := func(keep ...netip.AddrPort) []redirect.Flow {
		return []redirect.Flow{{Key: redirect.Key{Proto: "udp", HostIP: netip.IPv4Unspecified(), Published: 53}, Keep: keep}}
	}
	joined := func(e netip.AddrPort, flows []redirect.Flow) []redirect.Flow {
		flows[0].Joined = []netip.AddrPort{e}
		return flows
	}
	rules := func(pools ...redirect.Pool) redirect.Rules { return redirect.Rules{Pools: pools} }
	tcp := func(backends ...netip.AddrPort) redirect.Pool {
		p := pool(backends...)
		p.Proto = "tcp"
		return p
	}
	tcpFlow := func(keep ...netip.AddrPort) []redirect.Flow { return []redirect.Flow{{Key: tcp().Key(), Keep: keep}} }
	none := rules()
	back := slices.Concat(staleFlows(ptr(rules(pool(a))), rules(pool())), staleFlows(ptr(rules(pool())), rules(pool(a))))
	if got := refresh(back, rules(pool(a))); !reflect.DeepEqual(got, joined(a, flow(a))) {
		t.Errorf("an endpoint leaves and returns before the cut: %+v", got)
	}
	for i, c := range []struct {
		old  *redirect.Rules
		now  redirect.Rules
		want []redirect.Flow
	}{
		{nil, rules(pool(a)), flow(a)},
		{&none, rules(pool(a)), joined(a, flow(a))},                     // a pool comes
		{ptr(rules(pool(a, b))), rules(pool(b)), flow(b)},               // an endpoint leaves
		{ptr(rules(pool(a))), rules(pool(a, b)), joined(b, flow(a, b))}, // an endpoint is added: also connections that were not redirected
		{ptr(rules(pool(a))), rules(pool()), flow()},                    // none left
		{ptr(rules(pool(a))), none, flow()},                             // the service goes
		{ptr(rules(pool(a))), rules(pool(a)), nil},                      // nothing changed
		{ptr(rules(pool(a, b))), rules(pool(a, b), redirect.Pool{Port: redirect.Port{Proto: "tcp", HostIP: netip.IPv4Unspecified(), Published: 53}}), nil},
		{nil, rules(tcp(a)), tcpFlow(a)},
		{ptr(rules(tcp(a))), rules(tcp(a, b)), nil}, // no connection of TCP can be stale
		{ptr(rules(tcp(a))), rules(tcp(b)), tcpFlow(b)},
		{ptr(rules(tcp())), rules(tcp(a)), []redirect.Flow{{Key: tcp().Key(), Keep: []netip.AddrPort{a}, Filled: true}}},
		{ptr(rules(tcp(a))), none, tcpFlow()},
	} {
		if got := refresh(staleFlows(c.old, c.now), c.now); !reflect.DeepEqual(got, c.want) && len(got)+len(c.want) > 0 {
			t.Errorf("row %d: %+v, want %+v", i, got, c.want)
		}
	}
}

func ptr[T any](v T) *T { return &v }

// A pool expects PROXY protocol headers if any task of the service does, serving or not, and
// names those that do not.
func TestPlanProxyProtocol(t *testing.T) {
	withHeader := func(b *Backend) { b.Ports[0].ProxyProtocol = true }
	for name, c := range map[string]struct {
		backends []Backend
		proxied  bool
		plain    []string
	}{
		"no header":            {backends: []Backend{task(2, serving)}},
		"all tasks":            {backends: []Backend{task(2, serving, withHeader), task(3, serving, withHeader)}, proxied: true},
		"a rollout":            {backends: []Backend{task(2, serving, withHeader), task(3, serving)}, proxied: true, plain: []string{"10.88.0.3:80"}},
		"the start of one":     {backends: []Backend{task(2, withHeader), task(3, serving)}, proxied: true, plain: []string{"10.88.0.3:80"}},
		"no task serves":       {backends: []Backend{task(2, withHeader)}, proxied: true},
		"of the other service": {backends: []Backend{task(2, service("a"), withHeader), task(3, service("b"), serving)}},
	} {
		for _, p := range Plan(c.backends, nil).Pools {
			var plain []string
			for _, e := range p.Plain {
				plain = append(plain, e.String())
			}
			if want := c.proxied && p.Proto == "tcp"; p.ProxyProtocol != want || want && !slices.Equal(plain, c.plain) {
				t.Errorf("%s: %s expects headers: %t, except at %v", name, p.Key(), p.ProxyProtocol, plain)
			}
		}
	}
}
