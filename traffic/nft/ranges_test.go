// SPDX-License-Identifier: BSD-2-Clause

package nft

import (
	"net/netip"
	"slices"
	"testing"

	"satld/traffic/redirect"
)

// consecutive returns the pools of n ports that keep their numbers.
func consecutive(proto, host string, first, n int, tasks ...netip.Addr) (pools []redirect.Pool) {
	for i := range n {
		port := uint16(first + i)
		p := redirect.Pool{Port: redirect.Port{Proto: proto, HostIP: netip.MustParseAddr(host), Published: port, Target: port}}
		for _, a := range tasks {
			p.Endpoints = append(p.Endpoints, netip.AddrPortFrom(a, port))
		}
		pools = append(pools, p)
	}
	return pools
}

// All other services wait for each write, so its size must not depend on the length of a range.
func TestLongRangeIsASmallChange(t *testing.T) {
	sizes := func(n int) (out []int) {
		with := func(tasks ...string) []redirect.Pool {
			return slices.Concat(consecutive("udp", "0.0.0.0", 40000, n, addrs(tasks...)...), consecutive("udp", "::", 40000, n, addrs(tasks...)...))
		}
		var old redirect.Rules
		for _, pools := range [][]redirect.Pool{with(), with("10.88.0.2"), with("10.88.0.2", "10.88.0.3"), with(), nil} {
			now := redirect.Rules{Pools: pools}
			for _, c := range changes(old, now, []family{ipv4, ipv6}) {
				out = append(out, c.size(), len(plan(now, "", c.family).fixed))
			}
			old = now
		}
		return out
	}
	if short, long := sizes(300), sizes(10001); !slices.Equal(short, long) {
		t.Errorf("sizes of the writes for 300 ports: %v, for 10,001: %v", short, long)
	}
}

// A port that differs from its neighbours keeps its own rules.
func TestRangeEndsAtAnotherPool(t *testing.T) {
	for name, edit := range map[string]func(*redirect.Pool){
		"task":              func(p *redirect.Pool) { p.Endpoints = ports("10.88.0.3:1300") },
		"no task":           func(p *redirect.Pool) { p.Endpoints = nil },
		"port of a task":    func(p *redirect.Pool) { p.Endpoints = ports("10.88.0.2:80") },
		"target":            func(p *redirect.Pool) { p.Target = 80 },
		"protocol":          func(p *redirect.Pool) { p.Proto = "udp" },
		"address":           func(p *redirect.Pool) { p.HostIP = netip.MustParseAddr("192.0.2.1") },
		"with PROXY header": func(p *redirect.Pool) { p.ProxyProtocol = true },
	} {
		pools := consecutive("tcp", "0.0.0.0", 1000, 601, addrs("10.88.0.2")...)
		edit(&pools[300])
		rest, ranges := splitRanges(redirect.Rules{Pools: pools}.Normalise())
		var got []string
		for _, r := range ranges {
			got = append(got, r.match())
		}
		if !slices.Equal(got, []string{"tcp dport 1000-1299", "tcp dport 1301-1600"}) || !slices.EqualFunc(rest.Pools, pools[300:301], redirect.Pool.Equal) {
			t.Errorf("%s: ranges %q and %d single pools", name, got, len(rest.Pools))
		}
	}
}
