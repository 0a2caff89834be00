// SPDX-License-Identifier: BSD-2-Clause

package wireguard

import (
	"errors"
	"net"
	"net/netip"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.zx2c4.com/wireguard/conn"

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

func TestSendsBatchesBeyondMTU(t *testing.T) {
	nettest.Require(t)
	bind := fragmentingBind{conn.NewDefaultBind()}
	var peer net.PacketConn
	nettest.Must(t, nettest.New(t).Do(func() error {
		lo, err := netlink.LinkByName("lo")
		if err != nil {
			return err
		}
		if err := errors.Join(netlink.LinkSetMTU(lo, 1300), netlink.LinkSetUp(lo)); err != nil {
			return err
		}
		if peer, err = net.ListenPacket("udp4", "127.0.0.1:0"); err == nil {
			_, _, err = bind.Open(0)
		}
		return err
	}))
	defer peer.Close()
	defer bind.Close()
	to, err := bind.ParseEndpoint(peer.LocalAddr().String())
	nettest.Must(t, err)
	batch := [][]byte{make([]byte, 1400, 4000), make([]byte, 1400)} // the first has room for both
	nettest.Must(t, bind.Send(batch, to))
	nettest.Must(t, peer.SetDeadline(time.Now().Add(time.Minute)))
	for range batch {
		if n, _, err := peer.ReadFrom(make([]byte, 4000)); n != 1400 {
			t.Fatalf("received %d bytes, %v", n, err)
		}
	}
}
