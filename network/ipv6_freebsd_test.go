// SPDX-License-Identifier: BSD-2-Clause

//go:build freebsdhost

package network

import (
	"net/netip"
	"strings"
	"testing"

	"satld/internal/host/command"
	"satld/test/fakefreebsd/toolkernel"
	"satld/test/jailtest"
)

// TestHostIPv6 checks addresses, routes, repairs and proxy entries of an overlay network with an
// IPv6 subnet. The other node is a jail, as in TestHostTunnel.
func TestHostIPv6(t *testing.T) {
	m := freebsd(t, t.TempDir())
	defer destroy(t, m)
	do := func(line string) string {
		t.Helper()
		out, err := jailtest.Run(strings.Fields(line)...)
		jailtest.Must(t, err)
		return out
	}
	expect := func(what string, from *jailtest.Jail, to netip.Addr, want string) {
		t.Helper()
		if got, err := from.Ask(t, netip.AddrPortFrom(to, 80).String()); got != want {
			t.Errorf("%s: %v to %s: got %q, %v", what, from, to, got, err)
		}
	}
	near, far := netip.MustParseAddr("10.67.1.2"), netip.MustParseAddr("10.67.1.3")
	n, err := m.Ensure(t.Context(), Network{ID: "six", Name: "six", VNI: 4097, Gateway: netip.MustParseAddr("10.67.1.1"),
		Subnet: netip.MustParsePrefix("10.67.1.0/24"), Subnet6: netip.MustParsePrefix("fd66::/64")})
	jailtest.Must(t, err)
	task := jailtest.New(t, "nth6")
	for range 2 {
		_, _, err = m.Attach(t.Context(), task.Name, []Place{{NetworkID: n.ID, Addr: near}})
		jailtest.Must(t, err)
	}
	for _, out := range []string{do("jexec nth6 ifconfig " + m.mark.inner("nth6", "eth0")), do("ifconfig " + n.Bridge)} {
		if strings.Contains(out, "tentative") || !strings.Contains(out, "inet6 fe80:") {
			t.Errorf("want usable addresses, one of them link-local:\n%s", out)
		}
	}
	if out := do("jexec nth6 route -n get -inet6 default"); !strings.Contains(out, "gateway: fd66::1") {
		t.Errorf("wrong default route:\n%s", out)
	}
	task.Serve(t, "tcp6", "[fd66::2]:80", "near")
	expect("at first", nil, n.addr6(near), "near")
	for _, damage := range []string{"inet6 fd66::1 -alias", "inet6 fd66::9/64 alias", "inet6 ifdisabled", "down", "destroy"} {
		do("ifconfig " + n.Bridge + " " + damage)
		for _, want := range []bool{true, false} {
			if done, err := m.Repair(t.Context()); err != nil || (len(done) > 0) != want {
				t.Errorf("after %s: Repair = %v, %v; want a repair: %t", damage, done, err, want)
			}
		}
		expect("after "+damage, nil, n.addr6(near), "near")
	}

	here, there := netip.MustParsePrefix("192.168.77.1/24"), netip.MustParsePrefix("192.168.77.2/24")
	node := jailtest.RemoteNode{VNI: n.VNI, Here: here, There: there, Addr: netip.PrefixFrom(far, 24), MAC: macOf(far)}.Start(t, "nth6R")
	do("jexec nth6R ifconfig vxlan77 inet6 fd66::3/64 no_dad")
	do("jexec nth6R ndp -s fd66::1 " + macOf(n.Gateway))
	do("jexec nth6R ndp -s fd66::2 " + macOf(near))
	node.Serve(t, "tcp6", "[::]:80", "far")
	setPeers := func(peers ...Peer) {
		t.Helper()
		jailtest.Must(t, m.SetPeers(t.Context(), here.Addr(), map[string][]Peer{n.ID: peers}))
		has, err := toolkernel.New(command.Run).Proxies(t.Context(), n.Bridge, true)
		if err != nil || len(has) != len(peers) || len(peers) > 0 && has[n.addr6(far)] != macOf(far) {
			t.Errorf("want proxy entries for %v: %v, %v", peers, has, err)
		}
	}
	setPeers(Peer{far, there.Addr()}, Peer{far.Next(), there.Addr()})
	expect("tunnel", task, n.addr6(far), "far")
	expect("tunnel", nil, n.addr6(far), "far")
	expect("tunnel", node, n.addr6(near), "near")
	jailtest.Must(t, task.Remove())
	untilDetached(t, m, task) // while its connections can still close through the tunnel
	setPeers()
}
