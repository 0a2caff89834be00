// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/containerd/errdefs"
)

// TestIfconfigIPv6 checks the commands for IPv6 in the life of an overlay network.
func TestIfconfigIPv6(t *testing.T) {
	b := newBSD()
	m := mustBSD(t, b, t.TempDir())
	var got strings.Builder
	did := func(title string, err error) {
		t.Helper()
		if err != nil {
			t.Fatalf("%s: %v", title, err)
		}
		got.WriteString("# " + title + "\n")
		for _, c := range b.calls {
			if strings.Contains(c, "::") {
				got.WriteString(c + "\n")
			}
		}
		b.calls = nil
	}
	n := across
	n.Subnet6 = netip.MustParsePrefix("fd00:1::/64")
	n, err := m.Ensure(t.Context(), n)
	did("create", err)
	b.jails["cid"] = &bsdJail{}
	for _, title := range []string{"attach", "attach again"} {
		_, _, err = m.Attach(t.Context(), "cid", []Place{{NetworkID: DefaultID}, {NetworkID: n.ID, Addr: netip.MustParseAddr("10.89.1.20")}})
		did(title, err)
	}
	did("two peers", m.SetPeers(t.Context(), here, peersOf("10.89.1.8 192.0.2.2", "10.89.1.17 192.0.2.3")))
	did("one leaves", m.SetPeers(t.Context(), here, peersOf("10.89.1.8 192.0.2.2")))
	_, err = m.Repair(t.Context())
	did("nothing to repair", err)
	b.link("", n.Bridge).inet6 = nil
	_, err = m.Repair(t.Context())
	did("address lost", err)
	b.link("", n.Bridge).ipv6 = false
	_, err = m.Repair(t.Context())
	did("IPv6 switched off", err)
	n.Gateway = netip.MustParseAddr("10.89.1.9")
	_, err = m.Ensure(t.Context(), n)
	did("another address for this node", err)
	golden(t, "ifconfig-ipv6.txt", got.String())
}

// The host's IPv6 subnets are taken, their interfaces are uplinks, and forwarding matters once
// a network leads out over IPv6.
func TestIfconfigHostWithIPv6(t *testing.T) {
	b := newBSD()
	b.forwarding = false
	b.link("", "bridge0").ipv6 = true // only a link-local address
	b.links = append(b.links, &bsdLink{name: "gif0", up: true, ipv6: true, inet6: []netip.Prefix{netip.MustParsePrefix("2001:db8::5/64")}})
	m := mustBSD(t, b, t.TempDir())
	if _, err := m.Ensure(t.Context(), Network{ID: "taken", Subnet6: netip.MustParsePrefix("2001:db8::/80")}); !errdefs.IsConflict(err) {
		t.Errorf("a subnet of the host: got %v, want a conflict", err)
	}
	for i, id := range []string{"internal", "routed"} {
		if _, err := m.Ensure(t.Context(), Network{ID: id, Subnet6: LocalSubnet(id), Internal: i == 0}); err != nil {
			t.Fatal(err)
		}
		if w := strings.Join(warningsOf(t, m), "\n"); strings.Count(w, "net.inet6.ip6.forwarding=0") != i {
			t.Errorf("warnings with the %s network: %s", id, w)
		}
	}
	if up, err := m.Uplinks(t.Context()); err != nil || !slices.Equal(up, []string{"gif0", "vtnet0"}) {
		t.Errorf("Uplinks = %v, %v", up, err)
	}
}
