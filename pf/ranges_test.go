// SPDX-License-Identifier: BSD-2-Clause

package pf

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"satld/internal/model/portclaims"
	"satld/test/fakefreebsd/pfconf"
	"satld/traffic/redirect"
)

// udpRange returns the pools of n ports. Their targets grow by step.
func udpRange(first, n, target, step int, addrs ...string) (pools []redirect.Pool) {
	for i := range n {
		p := redirect.Pool{Port: redirect.Port{Proto: "udp", Published: uint16(first + i), Target: uint16(target + i*step)}}
		for _, a := range addrs {
			p.Endpoints = append(p.Endpoints, netip.AddrPortFrom(netip.MustParseAddr(a), p.Target))
		}
		pools = append(pools, p)
	}
	return pools
}

func redirectsOf(text string) (rules []string) {
	for line := range strings.Lines(text) {
		if _, rule, found := strings.Cut(line, "rdr on ! lo0 inet proto udp from "); found {
			rules = append(rules, strings.TrimSuffix(rule, " round-robin\n"))
		}
	}
	return rules
}

func TestRangeIsOneRule(t *testing.T) {
	for want, pools := range map[string][]redirect.Pool{
		"49152:59151 tag satl -> <satl_p49152_udp_49152> port 49152:59151": udpRange(49152, 10000, 49152, 1, "10.88.0.2", "10.88.0.3"),
		"65528:65535 tag satl -> <satl_p65528_udp_1000> port 1000:1007":    udpRange(65528, minRange, 1000, 1, "10.88.0.2"),
		"8000:8999 tag satl -> <satl_p8000_udp_80> port 80":                udpRange(8000, 1000, 80, 0, "10.88.0.2"),
		"1:65535 tag satl -> <satl_p1_udp_1> port 1:65535":                 udpRange(1, 65535, 1, 1),
	} {
		text := rdrText(rulesOf(pools...), here, withEndpoints)
		if got := redirectsOf(text); len(got) != 1 || got[0] != "any to (self) port "+want || strings.Count(text, "persist") != 2 {
			t.Errorf("%d rules, the first %q, want two tables and %q", len(got), got[0], want)
		}
	}
}

func TestRangeLeavesDNSToTasks(t *testing.T) {
	if text := rdrText(rulesOf(udpRange(1, 100, 1, 1)...), here, withEndpoints); !strings.Contains(text, "proto udp from 10.88.0.0/20 to 10.88.0.1 port 53\n") {
		t.Errorf("the closed range blocks queries:\n%s", text)
	}
}

func TestRangeYieldsClaimedPorts(t *testing.T) {
	host, other := here, netip.MustParseAddr("192.0.2.2")
	host.ports = portclaims.Report{Addrs: []netip.Addr{here.ports.Addrs[0], other}, Claims: []portclaims.Claim{
		{Proto: "udp", First: 900, Last: 1009, Addrs: []netip.Addr{other}},
		{Proto: "tcp", First: 1200, Last: 1200, Addrs: []netip.Addr{other}},
		{First: 1500, Last: 1500, Addrs: []netip.Addr{other}},
	}}
	const to = " tag satl -> <satl_p1000_udp_5000> port "
	want := []string{
		"any to 192.0.2.1 port 1000:1009" + to + "5000:5009",
		"any to (self) port 1010:1499" + to + "5010:5499",
		"any to 192.0.2.1 port 1500" + to + "5500",
		"any to (self) port 1501:1999" + to + "5501:5999",
	}
	if got := redirectsOf(rdrText(rulesOf(udpRange(1000, 1000, 5000, 1, "10.88.0.2")...), host, withEndpoints)); !slices.Equal(got, want) {
		t.Errorf("got %q\nwant %q", got, want)
	}
}

// Neither the tasks of a range nor those of its neighbours have the anchor loaded again.
func TestEndpointsBesideRangeChangeOnlyTables(t *testing.T) {
	state := func(big, neighbour []string) *contents {
		pools := slices.Concat(udpRange(20000, 10000, 20000, 1, big...), udpRange(53, 1, 53, 1, neighbour...), udpRange(54, 1, 54, 1))
		return &contents{rulesOf(pools...).Normalise(), here}
	}
	one, other := []string{"10.88.0.2"}, []string{"10.88.0.3"}
	for want, now := range map[string]*contents{
		"[{satl_p20000_udp_20000 [10.88.0.3]}]":                      state(other, one),
		"[{satl_c20000_udp [0.0.0.0/0]} {satl_p20000_udp_20000 []}]": state(nil, one),
		"[{satl_p53_udp_53 [10.88.0.3]}]":                            state(one, other),
		"[{satl_c53_udp [0.0.0.0/0]} {satl_p53_udp_53 []}]":          state(one, nil),
	} {
		if loads, tables := (anchors{}).changes(state(one, one), *now); len(loads) > 0 || fmt.Sprint(tables) != want {
			t.Errorf("%d loads and %.200s, want only %s", len(loads), fmt.Sprint(tables), want)
		}
	}
}

// Release 0.7.0 had a rule and two tables for each port. One load replaces them, and no state is killed.
func TestRangeTakesOverSinglePorts(t *testing.T) {
	m := newMemory()
	m.anchors["satl/rdr"] = &anchor{tables: map[string][]string{}}
	for port := 1000; port < 1100; port++ {
		m.anchors["satl/rdr"].tables[fmt.Sprintf("satl_p%d_udp_%[1]d", port)] = []string{"10.88.0.2"}
		m.anchors["satl/rdr"].tables[fmt.Sprintf("satl_c%d_udp", port)] = nil
	}
	rules, fresh := rulesOf(udpRange(1000, 100, 1000, 1, "10.88.0.2")...), newMemory()
	must(t, open(t, m).Apply(t.Context(), rules))
	must(t, open(t, fresh).Apply(t.Context(), rules))
	if got, want := m.holds("satl/rdr"), fresh.holds("satl/rdr"); got != want || len(m.killed) > 0 {
		t.Errorf("killed %q, and holds\n%s\nwant\n%s", m.killed, got, want)
	}
}

// While ranges grow, split and merge, each port leads to the endpoints of its own pool.
func TestRangesLeadWhereTheirPortsDo(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		m := newMemory()
		r := open(t, m)
		const first, ports = 1000, 4 * minRange
		byPort := map[uint16]redirect.Pool{}
		for range rapid.IntRange(1, 8).Draw(t, "steps") {
			from := rapid.IntRange(first, first+ports-1).Draw(t, "from")
			n := rapid.IntRange(1, first+ports-from).Draw(t, "ports")
			target := rapid.SampledFrom([]int{from, from + 5000, 1010}).Draw(t, "target")
			addrs := rapid.SampledFrom([][]string{nil, {"10.88.0.2"}, {"10.88.0.2", "10.88.0.3"}}).Draw(t, "addrs")
			removes := rapid.IntRange(0, 5).Draw(t, "removes") == 5
			for _, p := range udpRange(from, n, target, rapid.IntRange(0, 1).Draw(t, "step"), addrs...) {
				if byPort[p.Published] = p; removes {
					delete(byPort, p.Published)
				}
			}
			rules := rulesOf()
			for _, p := range byPort {
				rules.Pools = append(rules.Pools, p)
			}
			if err := r.Apply(t.Context(), rules); err != nil {
				t.Fatal(err)
			}
			loaded, err := pfconf.Parse(m.anchors["satl/rdr"].text)
			if err != nil {
				t.Fatal(err)
			}
			for port := uint16(first - 1); port <= first+ports; port++ {
				if got, want := leadsTo(loaded, m.anchors["satl/rdr"].tables, port), byPort[port].Endpoints; !slices.Equal(got, want) {
					t.Fatalf("port %d leads to %v, want %v:\n%s", port, got, want, m.holds("satl/rdr"))
				}
			}
		}
	})
}

// leadsTo returns where a client's packets to a UDP port of the host are redirected.
func leadsTo(loaded pfconf.Ruleset, tables map[string][]string, port uint16) (endpoints []netip.AddrPort) {
	packet := pfconf.Packet{
		Proto: "udp", From: netip.MustParseAddrPort("198.51.100.1:4000"), To: netip.AddrPortFrom(here.ports.Addrs[0], port),
		On: here.uplinks, Self: here.ports.Addrs, Tables: func(name string) []string { return tables[name] },
	}
	i := slices.IndexFunc(loaded.Rules, func(r pfconf.Rule) bool { return r.Translation() && r.Matches(packet) })
	if i < 0 {
		return nil
	}
	for _, a := range tables[strings.Trim(loaded.Rules[i].Target, "<>")] {
		endpoints = append(endpoints, netip.AddrPortFrom(netip.MustParseAddr(a), loaded.Rules[i].Redirect(port)))
	}
	return endpoints
}
