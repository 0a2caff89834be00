// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"net/netip"
	"testing"
)

func TestOverlayAddr6(t *testing.T) {
	for _, c := range []struct{ subnet, subnet6, addr, want string }{
		{"10.89.0.0/24", "fd00:1::/64", "10.89.0.5", "fd00:1::5"},
		{"10.89.0.0/20", "fd00:1::/64", "10.89.3.5", "fd00:1::305"},
		{"10.89.0.0/24", "fd00:1::100/120", "10.89.0.5", "fd00:1::105"},
		{"10.89.1.0/24", "fd00:1::/64", "10.89.0.5", ""},
	} {
		var want netip.Addr
		if c.want != "" {
			want = netip.MustParseAddr(c.want)
		}
		if got := OverlayAddr6(netip.MustParsePrefix(c.subnet), netip.MustParsePrefix(c.subnet6), netip.MustParseAddr(c.addr)); got != want {
			t.Errorf("%s in %s and %s: got %s, want %s", c.addr, c.subnet, c.subnet6, got, want)
		}
	}
	if got := OverlayAddr6(netip.MustParsePrefix("10.89.0.0/24"), netip.Prefix{}, netip.MustParseAddr("10.89.0.5")); got.IsValid() {
		t.Errorf("a network without an IPv6 subnet: got %s", got)
	}
}

// The bridge and the containers of an overlay network get the IPv6 addresses that other nodes expect.
func TestOverlayIPv6Addresses(t *testing.T) {
	f := newFakeLinks()
	m := open(t, t.TempDir(), f)
	n := overlayNetwork()
	n.Subnet6 = netip.MustParsePrefix("fd00:1::/64")
	n, err := m.Ensure(t.Context(), n)
	if err != nil || f.bridges[n.Bridge].Gateway6.String() != "fd00:1::4" {
		t.Fatalf("Ensure = %+v, %v", n, err)
	}
	if _, _, err := m.Attach(t.Context(), "c1", []Place{{NetworkID: n.ID, Addr: netip.MustParseAddr("10.89.1.17")}}); err != nil {
		t.Fatal(err)
	}
	if w := f.wired["c1"][0]; w.Addr6.String() != "fd00:1::11/64" || w.Gateway6 != n.Gateway6 || !w.Default6 {
		t.Errorf("got link %+v", w)
	}
	if got := (hostMTU{carrier: 1280}).overlay(n); got != 1280 {
		t.Errorf("MTU on a small carrier = %d, want 1280", got)
	}
}
