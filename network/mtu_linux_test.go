// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"fmt"
	"io"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/vishvananda/netlink"

	"satld/test/nettest"
)

func TestMTUFollowsItsCarrierOnLinux(t *testing.T) {
	m, _ := host(t, "nmt0", "10.88.0.0/16")
	attrs := netlink.NewLinkAttrs()
	attrs.Name, attrs.MTU = "ncarrier0", 1400
	carrier := &netlink.Veth{LinkAttrs: attrs, PeerName: "ncarrier1"}
	nettest.Must(t, netlink.LinkAdd(carrier))
	t.Cleanup(func() { _ = netlink.LinkDel(carrier) })
	addr, err := netlink.ParseAddr("192.0.2.1/24")
	nettest.Must(t, err)
	nettest.Must(t, netlink.AddrAdd(carrier, addr))
	nettest.Must(t, netlink.LinkSetUp(carrier))

	n, err := m.Ensure(t.Context(), overlayNetwork())
	nettest.Must(t, err)
	path, _, err := m.Attach(t.Context(), "c1", []Place{{NetworkID: "over", Addr: netip.MustParseAddr("10.89.1.7")}})
	nettest.Must(t, err)
	inside := nettest.Open(t, path)
	mtu := func(name string) int {
		t.Helper()
		l, err := netlink.LinkByName(name)
		nettest.Must(t, err)
		return l.Attrs().MTU
	}
	for _, c := range []struct{ carrier, want int }{{1400, 1350}, {1400, 1350}, {9000, 8950}, {1280, 1230}} {
		nettest.Must(t, netlink.LinkSetMTU(carrier, c.carrier))
		nettest.Must(t, m.SetPeers(t.Context(), netip.MustParseAddr("192.0.2.1"), map[string][]Peer{
			"over": {{netip.MustParseAddr("10.89.1.8"), netip.MustParseAddr("192.0.2.2")}},
		}))
		eth0 := 0
		nettest.Must(t, inside.Do(func() error {
			l, err := netlink.LinkByName("eth0")
			if err == nil {
				eth0 = l.Attrs().MTU
			}
			return err
		}))
		got := fmt.Sprint(eth0, mtu(m.mark.veth("c1", "eth0")), mtu(n.Bridge), mtu(m.mark.tunnel("over")))
		if want := fmt.Sprint(c.want, c.want, c.want, c.want); got != want {
			t.Errorf("underlying MTU %d: MTUs inside, outside, of bridge and tunnel: %s, want %s", c.carrier, got, want)
		}
	}
}

// The uplink drops larger frames without an ICMP message, so a download only completes if the
// container announces a segment size that fits.
func TestDownloadThroughSmallUplink(t *testing.T) {
	link, router := uplink(t)
	nettest.Must(t, netlink.LinkSetMTU(link, 1400))
	nettest.Must(t, netlink.RouteAdd(&netlink.Route{Gw: net.IPv4(192, 0, 2, 2)}))
	nettest.Must(t, router.Do(func() error { // offloaded segments would pass whole
		eth0, err := netlink.LinkByName("eth0")
		if err != nil {
			return err
		}
		return netlink.LinkSetGSOMaxSegs(eth0, 1)
	}))
	const size = 1 << 20
	router.Handle(t, "192.0.2.2:80", func(c net.Conn) { _, _ = c.Write(make([]byte, size)) }) // the reader counts
	m, _ := host(t, "nmt0", "10.88.0.0/16")
	_, err := m.Ensure(t.Context(), Network{ID: "back", Name: "back"})
	nettest.Must(t, err)
	var containers []*nettest.NS
	for _, id := range []string{DefaultID, "back"} {
		path, _, err := m.Attach(t.Context(), "in-"+id, Anywhere(id))
		nettest.Must(t, err)
		containers = append(containers, nettest.Open(t, path))
	}
	download := func() {
		t.Helper()
		for i, container := range containers {
			c, err := container.Dial("tcp4", "192.0.2.2:80")
			nettest.Must(t, err)
			nettest.Must(t, c.SetDeadline(time.Now().Add(time.Minute)))
			if n, err := io.CopyN(io.Discard, c, size); err != nil {
				t.Fatalf("container %d got %d bytes: %v", i, n, err)
			}
			nettest.Must(t, c.Close())
		}
	}
	download()
	nettest.Must(t, netlink.LinkSetMTU(link, 1280))
	_, err = m.Repair(t.Context())
	nettest.Must(t, err)
	download()
}
