// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"net/netip"
	"strings"
	"testing"

	"satld/internal/host/platform"
	"satld/test/nettest"
)

// Nodes that have IPv6 addresses are connected over IPv6.
func TestTunnelOverIPv6(t *testing.T) {
	m, _ := host(t, "nt0", "10.88.0.0/16")
	if !platform.IPv6() {
		t.Skip("SKIPPED: this host has no IPv6")
	}
	output(t, "ip", "link", "add", "up0", "type", "veth", "peer", "name", "up1")
	t.Cleanup(func() { output(t, "ip", "link", "del", "up0") })
	output(t, "ip", "addr", "add", "2001:db8::1/64", "dev", "up0", "nodad")
	output(t, "ip", "link", "set", "up0", "up")
	n, err := m.Ensure(t.Context(), overlayNetwork())
	nettest.Must(t, err)
	name, peer := m.mark.tunnel("over"), netip.MustParseAddr("10.89.1.8")
	for range 2 { // the second time changes nothing
		nettest.Must(t, m.SetPeers(t.Context(), netip.MustParseAddr("2001:db8::1"), map[string][]Peer{"over": {
			{peer, netip.MustParseAddr("2001:db8::2")}, {netip.MustParseAddr("10.89.1.9"), netip.MustParseAddr("192.0.2.3")},
		}}))
		link, fdb := output(t, "ip", "-d", "link", "show", name), output(t, "bridge", "fdb", "show", "dev", name)
		for _, want := range []string{"local 2001:db8::1", "mtu 1430", "master " + n.Bridge} {
			if !strings.Contains(link, want) {
				t.Errorf("no %q in %s", want, link)
			}
		}
		if !strings.Contains(fdb, macOf(peer)+" dst 2001:db8::2") || strings.Contains(fdb, "192.0.2.3") {
			t.Errorf("forwarding entries:\n%s", fdb)
		}
	}
}

// The tunnel knows the IPv6 addresses of exactly the current peers, and the bridge has only the
// current addresses of this node.
func TestTunnelWithIPv6Subnet(t *testing.T) {
	m, _ := host(t, "nt0", "10.88.0.0/16")
	if !platform.IPv6() {
		t.Skip("SKIPPED: this host has no IPv6")
	}
	n := overlayNetwork()
	n.Subnet6, n.Internal = netip.MustParsePrefix("fd00:1::/64"), true
	n, err := m.Ensure(t.Context(), n)
	nettest.Must(t, err)
	for _, last := range []string{"8", "8", "9"} {
		peer := Peer{netip.MustParseAddr("10.89.1." + last), netip.MustParseAddr("192.0.2.2")}
		nettest.Must(t, m.SetPeers(t.Context(), netip.MustParseAddr("127.0.0.1"), map[string][]Peer{n.ID: {peer}}))
		got := strings.TrimSpace(output(t, "ip", "-6", "neigh", "show", "dev", m.mark.tunnel(n.ID)))
		if want := "fd00:1::" + last + " lladdr " + macOf(peer.Addr) + " PERMANENT"; got != want {
			t.Errorf("got neighbours %q, want %q", got, want)
		}
	}
	n.Gateway = netip.MustParseAddr("10.89.1.5")
	_, err = m.Ensure(t.Context(), n)
	nettest.Must(t, err)
	got := output(t, "ip", "addr", "show", n.Bridge)
	if strings.Contains(got, "fd00:1::4/") || !strings.Contains(got, "fd00:1::5/64") || !strings.Contains(got, macOf(n.Gateway)) {
		t.Errorf("after the node got another address:\n%s", got)
	}
}
