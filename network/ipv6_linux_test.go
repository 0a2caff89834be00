// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"strings"
	"syscall"
	"testing"

	"github.com/containerd/errdefs"
	"github.com/vishvananda/netlink"

	"satld/internal/host/platform"
	"satld/test/nettest"
)

func TestIPv6(t *testing.T) {
	m, _ := host(t, "nt0", "10.88.0.0/16")
	if !platform.IPv6() {
		t.Skip("SKIPPED: this host has no IPv6")
	}
	ensure := func(id, subnet string) {
		t.Helper()
		_, err := m.Ensure(t.Context(), Network{ID: id, Name: id, Subnet6: netip.MustParsePrefix(subnet)})
		nettest.Must(t, err)
	}
	ensure("back", "2001:db8::/64")
	ensure("front", "2001:db8:1::/64")
	if _, err := m.Ensure(t.Context(), Network{ID: "twice", Name: "twice", Subnet6: netip.MustParsePrefix("2001:db8::/48")}); !errdefs.IsConflict(err) {
		t.Errorf("an overlapping subnet: %v", err)
	}
	attach := func(id string, places ...Place) (*nettest.NS, string) {
		t.Helper()
		ns, at, err := m.Attach(t.Context(), id, places)
		nettest.Must(t, err)
		return nettest.Open(t, ns), at[0].Addr6.String()
	}
	chosen := Place{NetworkID: "back", Addr6: netip.MustParseAddr("2001:db8::f00d")}
	c1, addr := attach("c1", chosen)
	if addr != "2001:db8::f00d/64" {
		t.Errorf("c1 has %s", addr)
	}
	nettest.Must(t, c1.Do(func() error {
		l, err := net.Listen("tcp6", "[2001:db8::f00d]:80")
		if err == nil {
			t.Cleanup(func() { l.Close() })
		}
		return err
	}))
	c2, addr := attach("c2", Anywhere("back")...)
	if addr != "2001:db8::2/64" {
		t.Errorf("c2 has %s", addr)
	}
	if c, err := c2.Dial("tcp6", "[2001:db8::f00d]:80"); err != nil {
		t.Errorf("c2 to c1: %v", err)
	} else {
		c.Close()
	}
	// The packet filter separates the networks, which is tested in package nft.
	other, _ := attach("c3", Anywhere("front")...)
	for who, from := range map[string]*nettest.NS{"the host": nil, "another network": other} {
		if c, err := from.Dial("tcp6", "[2001:db8::f00d]:80"); err != nil {
			t.Errorf("%s to c1: %v", who, err)
		} else {
			c.Close()
		}
	}
	if _, _, err := m.Attach(t.Context(), "c4", []Place{chosen}); !errdefs.IsConflict(err) {
		t.Errorf("an address in use: %v", err)
	}

	// The bridge gets its address back.
	bridge, _ := m.Get("back")
	link, err := netlink.LinkByName(bridge.Bridge)
	nettest.Must(t, err)
	nettest.Must(t, netlink.AddrDel(link, &netlink.Addr{IPNet: &net.IPNet{IP: net.ParseIP("2001:db8::1"), Mask: net.CIDRMask(64, 128)}}))
	if done, err := m.Repair(t.Context()); err != nil || len(done) != 1 {
		t.Errorf("repaired %v, %v", done, err)
	}
	if c, err := c1.Dial("tcp6", "[2001:db8::1]:80"); !errors.Is(err, syscall.ECONNREFUSED) {
		if err == nil {
			c.Close()
		}
		t.Errorf("c1 to its gateway: %v", err)
	}
}

// A host that begins to forward IPv6 keeps the routes that its routers advertise.
func TestForwardIPv6(t *testing.T) {
	nettest.Require(t)
	if !platform.IPv6() {
		t.Skip("SKIPPED: this host has no IPv6")
	}
	ns := nettest.New(t)
	nettest.Must(t, ns.Do(func() error {
		read := func(key string) string {
			value, err := os.ReadFile("/proc/sys/net/ipv6/conf/" + key)
			if err != nil {
				t.Error(err)
			}
			return strings.TrimSpace(string(value))
		}
		if got := read("lo/accept_ra") + read("all/forwarding"); got != "10" {
			t.Errorf("a new namespace has accept_ra and forwarding %s", got)
		}
		err := errors.Join(forwardIPv6(), forwardIPv6())
		if got := read("lo/accept_ra") + read("default/accept_ra") + read("all/forwarding"); got != "221" {
			t.Errorf("accept_ra and forwarding are %s", got)
		}
		return err
	}))
}

func TestChooseIPv6(t *testing.T) {
	parse := func(s string) (p netip.Prefix) {
		if s != "" {
			p = netip.MustParsePrefix(s)
		}
		return p
	}
	// The gateway is 2001:db8::3.
	for _, c := range []struct{ subnet, from, wanted, taken, want string }{
		{"", "", "", "", "invalid Prefix"},
		{"2001:db8::/64", "", "", "", "2001:db8::1/64"},
		{"2001:db8::/127", "", "", "2001:db8::1", "resource exhausted"},
		{"2001:db8::2/127", "", "", "", "resource exhausted"},
		{"2001:db8::/64", "2001:db8::a:0/112", "", "2001:db8::a:0", "2001:db8::a:1/64"},

		{"2001:db8::/64", "", "2001:db8::1", "", "2001:db8::1/64"},
		{"2001:db8::/64", "", "2001:db8::3", "", "conflict"},
		{"2001:db8::/64", "", "2001:db8::9", "2001:db8::9", "conflict"},
		{"2001:db8::/64", "", "2001:db9::9", "", "invalid argument"},
		{"", "", "2001:db9::9", "", "invalid argument"},
	} {
		taken, wanted := map[netip.Addr]bool{}, netip.Addr{}
		if c.taken != "" {
			taken[netip.MustParseAddr(c.taken)] = true
		}
		if c.wanted != "" {
			wanted = netip.MustParseAddr(c.wanted)
		}
		n := Network{Name: "n", Subnet6: parse(c.subnet), Range6: parse(c.from), Gateway6: netip.MustParseAddr("2001:db8::3")}
		got, err := newState("").chooseIPv6(n, wanted, taken)
		for class, is := range map[string]func(error) bool{"conflict": errdefs.IsConflict, "invalid argument": errdefs.IsInvalidArgument, "resource exhausted": errdefs.IsResourceExhausted} {
			if err != nil && is(err) {
				err = fmt.Errorf("%s", class)
			}
		}
		if s := got.String(); s != c.want && (err == nil || err.Error() != c.want) {
			t.Errorf("%+v: %s, %v", c, s, err)
		}
	}
	if a, b := LocalSubnet("a"), LocalSubnet("b"); a == b || !a.Addr().IsPrivate() || a != a.Masked() {
		t.Errorf("private subnets %s, %s", a, b)
	}
}
