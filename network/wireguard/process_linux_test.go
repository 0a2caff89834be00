// SPDX-License-Identifier: BSD-2-Clause

package wireguard

import (
	"net"
	"net/netip"
	"testing"

	"github.com/vishvananda/netlink"

	"satld/test/nettest"
)

// Packets that wait are read together. One at a time, they cost several times as much CPU.
func TestReadsBatches(t *testing.T) {
	nettest.Require(t)
	dev, err := openTUN("batch0")
	nettest.Must(t, err)
	defer dev.Close()
	link, err := netlink.LinkByName("batch0")
	nettest.Must(t, err)
	nettest.Must(t, netlink.AddrAdd(link, &netlink.Addr{IPNet: only(netip.MustParseAddr("192.0.2.1")), Peer: only(netip.MustParseAddr("192.0.2.2"))}))
	nettest.Must(t, netlink.LinkSetUp(link))
	c, err := net.Dial("udp4", "192.0.2.2:9")
	nettest.Must(t, err)
	defer c.Close()
	bufs := [][]byte{make([]byte, 2048), make([]byte, 2048), make([]byte, 2048)}
	await(t, "one read fills all buffers", func() bool {
		for range len(bufs) + 1 {
			_, err := c.Write([]byte("x"))
			nettest.Must(t, err)
		}
		n, err := dev.Read(bufs, make([]int, len(bufs)), 0)
		nettest.Must(t, err)
		return n == len(bufs)
	})
}
