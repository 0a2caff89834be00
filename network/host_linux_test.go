// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"net"
	"net/netip"
	"strings"
	"testing"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"satld/test/nettest"
)

// uplink connects the host, at 192.0.2.1, to a router at 192.0.2.2.
func uplink(t *testing.T) (netlink.Link, *nettest.NS) {
	t.Helper()
	nettest.Require(t)
	router, self := nettest.New(t), netip.MustParsePrefix("192.0.2.1/24")
	router.Join(t, "nuplink0", "", self, netip.MustParsePrefix("192.0.2.2/24"), self.Addr())
	link, err := netlink.LinkByName("nuplink0")
	nettest.Must(t, err)
	return link, router
}

func TestOnlyOnLinkRoutesConflict(t *testing.T) {
	link, _ := uplink(t)
	dev, gateway := link.Attrs().Index, net.IPv4(192, 0, 2, 2)
	for _, c := range []struct {
		to       string
		route    netlink.Route
		conflict bool
	}{
		{"10.0.0.0/8", netlink.Route{Gw: gateway}, false},
		{"10.0.0.0/8", netlink.Route{Type: unix.RTN_BLACKHOLE}, false},
		{"10.0.0.0/8", netlink.Route{MultiPath: []*netlink.NexthopInfo{{Gw: gateway}, {Gw: net.IPv4(192, 0, 2, 3)}}}, false},
		{"0.0.0.0/1", netlink.Route{Gw: gateway}, false},
		{"0.0.0.0/1", netlink.Route{LinkIndex: dev}, false},
		{"8.0.0.0/5", netlink.Route{LinkIndex: dev, Table: 52}, false},
		{"10.0.0.0/8", netlink.Route{LinkIndex: dev, Table: 52}, true},
		{"10.88.0.0/16", netlink.Route{LinkIndex: dev}, true},
	} {
		var err error
		c.route.Dst, err = netlink.ParseIPNet(c.to)
		nettest.Must(t, err)
		nettest.Must(t, netlink.RouteAdd(&c.route))
		got, err := Conflicts(t.Context(), Config{StateDir: t.TempDir(), Pool: DefaultPool})
		if err != nil || (len(got) > 0) != c.conflict {
			t.Errorf("route %v: Conflicts = %v, %v", c.route, got, err)
		}
		nettest.Must(t, netlink.RouteDel(&c.route))
	}
}

func TestNewNodeAvoidsARoute(t *testing.T) {
	uplink(t)
	to, err := netlink.ParseIPNet("10.0.0.0/8")
	nettest.Must(t, err)
	route := &netlink.Route{Dst: to, Gw: net.IPv4(192, 0, 2, 2)}
	nettest.Must(t, netlink.RouteAdd(route))
	defer func() { nettest.Must(t, netlink.RouteDel(route)) }()
	for pool, want := range map[netip.Prefix]string{
		{}:          "the network pool 172.30.0.0/16 conflicts with no",
		DefaultPool: "10.0.0.0/8 (a route through interface nuplink0) covers network pool 10.88.0.0/16",
	} {
		if got := addressFindings(t, Config{StateDir: t.TempDir(), Pool: pool}); len(got) != 1 || !strings.HasPrefix(got[0].Text, want) {
			t.Errorf("configured pool %s: got %v, want %q", pool, got, want)
		}
	}
}
