// SPDX-License-Identifier: BSD-2-Clause

package nft

import (
	"fmt"
	"log/slog"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"strings"
	"testing"

	"satld/internal/host/finding"
	"satld/internal/host/platform"
	"satld/test/nettest"
	"satld/traffic/redirect"
)

// ip runs ip(8) in a namespace; nil is the host.
func ip(t *testing.T, ns *nettest.NS, args string) {
	t.Helper()
	run := func() error {
		if out, err := exec.Command("ip", strings.Fields(args)...).CombinedOutput(); err != nil {
			return fmt.Errorf("ip %s: %w: %s", args, err, out)
		}
		return nil
	}
	if ns == nil {
		nettest.Must(t, run())
		return
	}
	nettest.Must(t, ns.Do(run))
}

// newLab6 returns a lab that also has IPv6: its networks are fd00:88::/64 and fd00:89::/64, and the
// neighbour at 2001:db8::9 sees the host as 2001:db8::1.
func newLab6(t *testing.T) *lab {
	t.Helper()
	nettest.Require(t)
	if !platform.IPv6() {
		t.Skip("SKIPPED: this host has no IPv6")
	}
	// Interfaces can be used at once.
	nettest.Must(t, os.WriteFile("/proc/sys/net/ipv6/conf/default/accept_dad", []byte("0"), 0o644))
	l := newLab(t)
	nettest.Must(t, os.WriteFile("/proc/sys/net/ipv6/conf/all/forwarding", []byte("1"), 0o644))
	for link, addr := range map[string]string{"nf0": "fd00:88::1/64", "nf1": "fd00:89::1/64", "vr": "2001:db8::1/64"} {
		ip(t, nil, "addr add "+addr+" dev "+link+" nodad")
	}
	for ns, addr := range map[*nettest.NS]string{l.a: "fd00:88::2", l.b: "fd00:88::3", l.other: "fd00:89::2", l.remote: "2001:db8::9"} {
		ip(t, ns, "addr add "+addr+"/64 dev eth0 nodad")
		gateway := netip.MustParsePrefix(addr + "/64").Masked().Addr().Next()
		ip(t, ns, "route add default via "+gateway.String())
	}
	for ns, name := range map[*nettest.NS]string{l.a: "a", l.b: "b", l.remote: "r"} {
		ns.Serve(t, "[::]:81", name)
		ns.ServeUDP(t, "[::]:81", name)
	}
	return l
}

func (l *lab) rules6(pools ...redirect.Pool) redirect.Rules {
	r := l.rules(pools...)
	for i, prefix := range []string{"fd00:88::/64", "fd00:89::/64"} {
		s := r.Subnets[i]
		s.Prefix = netip.MustParsePrefix(prefix)
		r.Subnets = append(r.Subnets, s)
	}
	return r
}

func pool6(proto string, endpoints ...string) redirect.Pool {
	p := redirect.Pool{Port: redirect.Port{Proto: proto, HostIP: netip.IPv6Unspecified(), Published: 18081}}
	for _, e := range endpoints {
		p.Endpoints = append(p.Endpoints, netip.MustParseAddrPort(e))
	}
	return p
}

func TestIPv6(t *testing.T) {
	l := newLab6(t)
	nettest.Must(t, l.r.Apply(t.Context(), l.rules6(pool6("tcp", "[fd00:88::2]:81"), pool6("udp", "[fd00:88::2]:81"))))
	for _, proto := range []string{"tcp6", "udp6"} {
		for who, way := range map[string]struct {
			from *nettest.NS
			to   string
		}{
			"host":                 {nil, "2001:db8::1"},
			"remote":               {l.remote, "2001:db8::1"},
			"task itself":          {l.a, "fd00:88::1"},
			"neighbour":            {l.b, "2001:db8::1"},
			"another network":      {l.other, "2001:db8::1"},
			"another, its gateway": {l.other, "fd00:89::1"},
		} {
			if got, err := way.from.Ask(proto, netip.AddrPortFrom(netip.MustParseAddr(way.to), 18081).String()); got != "a" {
				t.Errorf("%s over %s: %q, %v", who, proto, got, err)
			}
		}
	}
	// Tasks reach other hosts, but neither other networks nor other hosts reach tasks directly.
	if got, err := l.a.Ask("tcp6", "[2001:db8::9]:81"); got != "r" {
		t.Errorf("task to the neighbour: %q, %v", got, err)
	}
	ip(t, l.remote, "route add fd00:88::/64 via 2001:db8::1")
	for who, from := range map[string]*nettest.NS{"another network": l.other, "remote": l.remote} {
		if got, err := from.Ask("tcp6", "[fd00:88::2]:81"); err == nil {
			t.Errorf("%s reaches a task: %q", who, got)
		}
	}

	same, err := l.r.Audit(t.Context())
	if !same || err != nil {
		t.Errorf("audit: %t, %v", same, err)
	}
	nft(t, "flush chain ip6 "+l.r.table+" pools")
	if same, err := l.r.Audit(t.Context()); same || err != nil {
		t.Errorf("audit after a change of the IPv6 table: %t, %v", same, err)
	}

	// An empty pool refuses connections, and one without IPv6 endpoints is left to the host.
	nettest.Must(t, l.r.Apply(t.Context(), l.rules6(pool6("tcp"))))
	if got, err := l.remote.Ask("tcp6", "[2001:db8::1]:18081"); err == nil || !strings.Contains(err.Error(), "refused") {
		t.Errorf("an empty pool: %q, %v", got, err)
	}
	nettest.Must(t, l.r.Apply(t.Context(), l.rules6(pool6("tcp", "10.88.0.2:80"))))
	host, err := net.Listen("tcp6", "[::]:18081")
	nettest.Must(t, err)
	defer host.Close()
	if c, err := l.remote.Dial("tcp6", "[2001:db8::1]:18081"); err != nil {
		t.Errorf("a pool without IPv6 endpoints: %v", err)
	} else {
		c.Close()
	}
}

// UDP follows the pool, and the connections of an ended task are cut.
func TestCutIPv6(t *testing.T) {
	l := newLab6(t)
	both := []redirect.Pool{pool6("tcp", "[fd00:88::2]:81"), pool6("udp", "[fd00:88::2]:81")}
	nettest.Must(t, l.r.Apply(t.Context(), l.rules6(both...)))
	flow, err := l.remote.Dial("udp6", "[2001:db8::1]:18081")
	nettest.Must(t, err)
	defer flow.Close()
	if got, err := nettest.Exchange(flow); got != "a" {
		t.Fatalf("%q, %v", got, err)
	}
	now := []netip.AddrPort{netip.MustParseAddrPort("[fd00:88::3]:81")}
	both[1].Endpoints = now
	nettest.Must(t, l.r.Apply(t.Context(), l.rules6(both...)))
	if got, _ := nettest.Exchange(flow); got != "a" {
		t.Errorf("before the cut: %q", got)
	}
	nettest.Must(t, l.r.Cut(t.Context(), []redirect.Flow{{Key: both[1].Key(), Keep: now}}))
	if got, err := nettest.Exchange(flow); got != "b" {
		t.Errorf("after the cut: %q, %v", got, err)
	}
}

// On a kernel that refuses rules for IPv6, those for IPv4 still work.
func TestKernelWithoutIPv6Rules(t *testing.T) {
	nettest.Require(t) // its loopback interface must be up
	if !platform.IPv6() {
		t.Skip("SKIPPED: this host has no IPv6")
	}
	dir := t.TempDir()
	script := "#!/bin/sh\ngrep -q 'table ip6' && { echo 'Error: Could not process rule: No such file or directory' >&2; exit 1; }\nexit 0\n"
	nettest.Must(t, os.WriteFile(dir+"/nft", []byte(script), 0o755))
	t.Setenv("PATH", dir+":"+os.Getenv("PATH"))
	r, err := New(Config{Table: "satl_t", Logger: slog.New(slog.DiscardHandler)})
	nettest.Must(t, err)
	nettest.Must(t, r.Apply(t.Context(), redirect.Rules{Pools: []redirect.Pool{pool6("tcp")}}))
	if w := finding.Warnings(r.Finding()); len(w) != 1 || !strings.Contains(w[0], "IPv6") {
		t.Errorf("warnings %q", w)
	}
}
