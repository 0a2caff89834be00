// SPDX-License-Identifier: BSD-2-Clause

package pf

import (
	"flag"
	"net/netip"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"pgregory.net/rapid"

	"satld/internal/model/portclaims"
	"satld/traffic/redirect"
)

var update = flag.Bool("update", false, "update the golden files")

func ports(list ...string) (out []netip.AddrPort) {
	for _, s := range list {
		out = append(out, netip.MustParseAddrPort(s))
	}
	return out
}

var (
	front    = redirect.Subnet{Bridge: "satl0", Prefix: netip.MustParsePrefix("10.88.0.0/20")}
	back     = redirect.Subnet{Bridge: "sb0123456789", Prefix: netip.MustParsePrefix("10.88.16.0/20")}
	internal = redirect.Subnet{Bridge: "sb9876543210", Prefix: netip.MustParsePrefix("10.88.32.0/20"), Internal: true}
	// Networks that reach other nodes. The bridge does not have the first address of the subnet.
	across = redirect.Subnet{Bridge: "sbaaaaaaaaaa", Prefix: netip.MustParsePrefix("10.0.1.0/24"), BridgeAddr: netip.MustParseAddr("10.0.1.7"), Remote: true}
	closed = redirect.Subnet{Bridge: "sbbbbbbbbbbb", Prefix: netip.MustParsePrefix("10.0.2.0/24"), BridgeAddr: netip.MustParseAddr("10.0.2.7"), Remote: true, Internal: true}
	here   = hostConfig{group: "satl01234567g", uplinks: []string{"vtnet0"}, ports: portclaims.Report{Addrs: []netip.Addr{netip.MustParseAddr("192.0.2.1"), host6}}}
	wide   = hostConfig{group: "satl01234567g", uplinks: []string{"ice0", "vtnet0.7"}, local: true, ports: here.ports}

	back6     = redirect.Subnet{Bridge: back.Bridge, Prefix: netip.MustParsePrefix("fd00:1::/64")}
	internal6 = redirect.Subnet{Bridge: internal.Bridge, Prefix: netip.MustParsePrefix("fd00:2::/64"), Internal: true}
	host6     = netip.MustParseAddr("2001:db8::1")
)

func web(endpoints ...string) redirect.Pool {
	return redirect.Pool{Port: redirect.Port{Proto: "tcp", Published: 8080, Target: 80}, Endpoints: ports(endpoints...)}
}

// proxied is web with a PROXY protocol header.
func proxied(endpoints ...string) redirect.Pool {
	p := web(endpoints...)
	p.ProxyProtocol = true
	return p
}

func TestGolden(t *testing.T) {
	hostIP := netip.MustParseAddr("192.0.2.1")
	pools := []redirect.Pool{
		web("10.88.0.3:80", "10.88.0.2:80"),
		{Port: redirect.Port{Proto: "udp", Published: 53}, Endpoints: ports("10.88.0.5:5353")},
		{Port: redirect.Port{Proto: "tcp", Published: 8081, Target: 81}},
		{Port: redirect.Port{Proto: "tcp", Published: 8082}, Endpoints: ports("10.88.0.2:80", "10.88.0.3:81", "10.88.0.4:81")},
		{Port: redirect.Port{Proto: "tcp", HostIP: hostIP, Published: 8080}, Endpoints: ports("10.88.0.9:80")},
		{Port: redirect.Port{Proto: "tcp", HostIP: netip.MustParseAddr("127.0.0.1"), Published: 9000}, Endpoints: ports("10.88.0.9:80")},
	}
	any6 := netip.IPv6Unspecified()
	pools6 := []redirect.Pool{
		web("10.88.16.2:80"),
		{Port: redirect.Port{Proto: "tcp", HostIP: any6, Published: 8080}, Endpoints: ports("[fd00:1::2]:80", "[fd00:1::3]:80")},
		{Port: redirect.Port{Proto: "tcp", HostIP: any6, Published: 8081}, Endpoints: ports("[fd00:1::2]:80", "10.88.0.2:80")},
		{Port: redirect.Port{Proto: "udp", HostIP: any6, Published: 53, Target: 53}},
		{Port: redirect.Port{Proto: "tcp", HostIP: host6, Published: 8082}, Endpoints: ports("[fd00:1::4]:80")},
		{Port: redirect.Port{Proto: "tcp", HostIP: netip.IPv6Loopback(), Published: 9000}, Endpoints: ports("[fd00:1::4]:80")},
	}
	for name, c := range map[string]struct {
		rules redirect.Rules
		at    hostConfig
	}{
		"nothing":  {redirect.Rules{}, here},
		"one":      {redirect.Rules{Subnets: []redirect.Subnet{front}, Pools: pools[:1]}, here},
		"pools":    {redirect.Rules{Subnets: []redirect.Subnet{front, back, internal}, Pools: pools}, here},
		"overlay":  {redirect.Rules{Subnets: []redirect.Subnet{front, across, closed}, Pools: []redirect.Pool{web("10.0.1.20:80", "10.0.1.21:80")}}, here},
		"proxied":  {redirect.Rules{Subnets: []redirect.Subnet{front, internal}, Pools: []redirect.Pool{proxied("10.88.0.2:80", "10.88.0.3:80")}}, here},
		"closed":   {redirect.Rules{Subnets: []redirect.Subnet{front, internal}, Pools: []redirect.Pool{proxied()}}, here},
		"shared":   {redirect.Rules{Subnets: []redirect.Subnet{front, across}, Local: []netip.Addr{netip.MustParseAddr("10.0.1.21")}, Pools: []redirect.Pool{web("10.0.1.20:80", "10.0.1.21:80")}}, here},
		"local":    {redirect.Rules{Subnets: []redirect.Subnet{front}, Pools: pools[:1]}, wide},
		"ipv6":     {redirect.Rules{Subnets: []redirect.Subnet{front, back, back6, internal, internal6}, Pools: pools6}, here},
		"stranded": {redirect.Rules{Subnets: []redirect.Subnet{front, internal}}, hostConfig{group: "satl01234567g"}},
	} {
		got := "# satl/nat\n" + natText(c.rules, c.at) + "# satl/rdr\n" + rdrText(c.rules, c.at, withEndpoints)
		path := filepath.Join("testdata", name+".conf")
		if *update {
			if err := os.WriteFile(path, []byte(got), 0o644); err != nil {
				t.Fatal(err)
			}
		}
		want, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		if got != string(want) {
			t.Errorf("%s (go test -update rewrites it):\n%s", path, got)
		}
	}
}

var someRules = rapid.Custom(func(t *rapid.T) redirect.Rules {
	endpoint := rapid.Custom(func(t *rapid.T) netip.AddrPort {
		return netip.AddrPortFrom(netip.AddrFrom4([4]byte{10, 88, 0, byte(rapid.IntRange(2, 6).Draw(t, "addr"))}), uint16(rapid.IntRange(80, 81).Draw(t, "port")))
	})
	pool := rapid.Custom(func(t *rapid.T) redirect.Pool {
		return redirect.Pool{
			Port: redirect.Port{
				Proto:     rapid.SampledFrom([]string{"tcp", "udp"}).Draw(t, "proto"),
				HostIP:    rapid.SampledFrom([]netip.Addr{{}, netip.MustParseAddr("192.0.2.1"), netip.MustParseAddr("127.0.0.1")}).Draw(t, "host"),
				Published: uint16(rapid.IntRange(8080, 8082).Draw(t, "published")),
				Target:    80,
			},
			Endpoints: rapid.SliceOfN(endpoint, 0, 4).Draw(t, "endpoints"),
		}
	})
	subnets := rapid.SampledFrom([][]redirect.Subnet{nil, {front}, {front, back}, {front, back, internal}, {front, across, closed}}).Draw(t, "subnets")
	return redirect.Rules{Pools: rapid.SliceOfN(pool, 0, 6).Draw(t, "pools"), Subnets: subnets}.Normalise()
})

var rdrRule = regexp.MustCompile(`^rdr .* to (\S+) port (\d+) .*-> <(\S+)> port \d+ round-robin$`)

// There is one rule with one table for each address, port and protocol. Rules are in the order
// that pf requires. Ports on one address come before those on every address. Endpoints appear
// only in tables.
func TestRulesText(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		r := someRules.Draw(t, "rules")
		at := rapid.SampledFrom([]hostConfig{here, wide}).Draw(t, "place")
		seen, part, any := map[string]bool{}, 0, map[string]bool{}
		for line := range strings.Lines(rdrText(r, at, withEndpoints)) {
			line = strings.TrimSpace(line)
			kind := map[string]int{"table": 0, "no": 1, "rdr": 1, "block": 2, "pass": 2}[strings.Fields(line)[0]]
			if kind < part {
				t.Fatalf("out of order: %s", line)
			}
			part = kind
			m := rdrRule.FindStringSubmatch(line)
			if strings.HasPrefix(line, "rdr") && m == nil {
				t.Fatalf("not a rule of a pool: %s", line)
			}
			if m == nil {
				continue
			}
			proto := strings.Fields(strings.SplitAfter(line, "proto ")[1])[0]
			key := proto + " " + m[1] + " " + m[2]
			if seen[key] {
				t.Fatalf("two rules: %s", line)
			}
			seen[key] = true
			if m[1] == "(self)" {
				any[proto+m[2]] = true
			} else if any[proto+m[2]] {
				t.Fatalf("the pool for every address comes first: %s", line)
			}
			if strings.Contains(line, "127.0.0.1") {
				t.Fatalf("reachable from outside: %s", line)
			}
		}
		for _, p := range r.Pools {
			key := p.Proto + " (self) " + itoa(p.Published)
			if !p.Key().AnyHost() {
				key = p.Proto + " " + p.HostIP.String() + " " + itoa(p.Published)
			}
			if seen[key] == p.HostIP.IsLoopback() {
				t.Fatalf("%s: rule %t", key, seen[key])
			}
		}
	})
}

func itoa(p uint16) string {
	return netip.AddrPortFrom(netip.IPv4Unspecified(), p).String()[len("0.0.0.0:"):]
}

func TestCheck(t *testing.T) {
	for _, r := range []redirect.Rules{
		{Pools: []redirect.Pool{{Port: redirect.Port{Proto: "icmp", Published: 1}}}},
		{Pools: []redirect.Pool{web("[2001:db8::1]:80")}},
		{Pools: []redirect.Pool{web("10.0.0.1:0")}},
		{Pools: []redirect.Pool{{Port: redirect.Port{Proto: "tcp", HostIP: netip.MustParseAddr("fe80::1%lo0"), Published: 1}}}},
		{Subnets: []redirect.Subnet{{Bridge: "a b", Prefix: front.Prefix}}},
		{Subnets: []redirect.Subnet{{Bridge: "7up", Prefix: front.Prefix}}},
		{Subnets: []redirect.Subnet{{Bridge: "satl0"}}},
	} {
		if check(r) == nil {
			t.Errorf("%+v passes", r)
		}
	}
	longest := redirect.Pool{Port: redirect.Port{Proto: "sctp", HostIP: netip.MustParseAddr("255.255.255.255"), Published: 65535}, Endpoints: ports("10.0.0.1:65535")}
	longest6 := longest
	longest6.HostIP, longest6.Endpoints = host6, ports("[fd00:1::2]:65535")
	r := redirect.Rules{Pools: []redirect.Pool{longest, longest6}, Subnets: []redirect.Subnet{front, back, internal}}
	if err := check(r); err != nil {
		t.Error(err)
	}
	for _, word := range strings.FieldsFunc(rdrText(r, here, withEndpoints), func(c rune) bool { return strings.ContainsRune("<> \n", c) }) {
		if strings.HasPrefix(word, "satl_") && len(word) > maxTableName {
			t.Errorf("table %s has %d characters", word, len(word))
		}
	}
}

// The order matters: other WireGuard interfaces must be blocked before the last rule passes ours.
func TestOnlyOurWireGuardReachesTheUnderlay(t *testing.T) {
	subnet := redirect.Subnet{Bridge: "satl0", Prefix: netip.MustParsePrefix("10.89.0.0/24"), Underlay: netip.MustParsePrefix("198.18.0.0/15")}
	const want = `block drop in quick on ! ours inet from any to 198.18.0.0/15
block drop in quick on ! wg inet from any to 198.18.0.0/15
pass quick on wg inet proto udp from 198.18.0.0/15 to 198.18.0.0/15 no state
`
	if got := rdrText(redirect.Rules{Subnets: []redirect.Subnet{subnet}}, hostConfig{group: "ours"}, rulesOnly); !strings.Contains(got, want) {
		t.Errorf("rules:\n%s", got)
	}
}
