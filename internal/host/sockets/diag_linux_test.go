// SPDX-License-Identifier: BSD-2-Clause

package sockets

import (
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/vishvananda/netlink"

	"satld/internal/host/platform"
	"satld/test/nettest"
	"satld/test/testutil"
)

func TestMain(m *testing.M) { nettest.Main(m) }

// TestOfNamespace follows a connection from its request to its end, after its server has closed it.
func TestOfNamespace(t *testing.T) {
	nettest.Require(t)
	server := nettest.New(t)
	server.Join(t, "server", "", netip.MustParsePrefix("10.9.0.1/24"), netip.MustParsePrefix("10.9.0.2/24"), netip.Addr{})
	var ns *os.File
	var listener net.Listener
	nettest.Must(t, server.Do(func() (err error) {
		if ns, err = os.Open("/proc/thread-self/ns/net"); err == nil {
			listener, err = net.Listen("tcp", ":80")
		}
		return err
	}))
	defer ns.Close()
	defer listener.Close()
	await := func(what string, ok func(Sample) bool) {
		t.Helper()
		for begun := time.Now(); ; time.Sleep(5 * time.Millisecond) {
			s, err := OfNamespace(fmt.Sprint("/proc/self/fd/", ns.Fd()))
			nettest.Must(t, err)
			if ok(s) {
				return
			}
			if testutil.Expired(begun, 10*time.Second) {
				t.Fatalf("no sample shows %s: %+v", what, s)
			}
		}
	}
	awaitConn := func(what string, ok func(Conn) bool) {
		t.Helper()
		await(what, func(s Sample) bool { return len(s.Conns) == 1 && s.Conns[0].Inbound && ok(s.Conns[0]) })
	}

	client, err := net.Dial("tcp", "10.9.0.2:80")
	nettest.Must(t, err)
	defer client.Close()
	accepted, err := listener.Accept()
	nettest.Must(t, err)
	await("the count of connections", func(s Sample) bool { return s.Accepted == 1 })
	awaitConn("an idle connection", func(c Conn) bool {
		return c.Idle > 50*time.Millisecond && !c.Unanswered && c.Remote.String() == client.LocalAddr().String()
	})

	_, err = client.Write([]byte("?"))
	nettest.Must(t, err)
	_, err = accepted.Read(make([]byte, 1))
	nettest.Must(t, err)
	awaitConn("a request", func(c Conn) bool { return c.Unanswered && !c.Awaiting })
	awaitConn("a pause", func(c Conn) bool { return c.Idle > 50*time.Millisecond })
	_, err = accepted.Write([]byte("!"))
	nettest.Must(t, err)
	_, err = client.Read(make([]byte, 1))
	nettest.Must(t, err)
	awaitConn("data without an answer", func(c Conn) bool { return c.Awaiting && !c.Connecting })

	const size = 300_000
	nettest.Must(t, accepted.(*net.TCPConn).SetWriteBuffer(size))
	_, err = accepted.Write(make([]byte, size))
	nettest.Must(t, err)
	nettest.Must(t, accepted.Close())
	await("unsent data", Sample.Sending)
	if n, err := io.Copy(io.Discard, client); n != size || err != nil {
		t.Fatalf("read %d bytes: %v", n, err)
	}
	nettest.Must(t, client.Close())
	awaitConn("a closed connection", func(c Conn) bool { return c.Closed && c.Unsent == 0 && c.Idle < 30*time.Second })

	hasty, err := net.Dial("tcp", "10.9.0.2:80")
	nettest.Must(t, err)
	defer hasty.Close()
	_, err = hasty.Write([]byte("?"))
	nettest.Must(t, err)
	await("a request right after the handshake", func(s Sample) bool {
		return slices.ContainsFunc(s.Conns, func(c Conn) bool { return c.Unanswered })
	})

	next, err := listener.Accept()
	nettest.Must(t, err)
	defer next.Close()
	for _, ends := range [][2]net.Conn{{nil, next}, {next, hasty}, {hasty, next}} { // the request, its answer, and another at once
		if ends[0] != nil {
			_, err = ends[0].Write([]byte("?"))
			nettest.Must(t, err)
		}
		_, err = ends[1].Read(make([]byte, 1))
		nettest.Must(t, err)
	}
	await("a request right after an answer", func(s Sample) bool {
		return slices.ContainsFunc(s.Conns, func(c Conn) bool { return c.Unanswered || c.Tied })
	})

	server.ServeUDP(t, "10.9.0.2:40000", "hello") // a port like those of clients
	_, err = (*nettest.NS)(nil).Ask("udp", "10.9.0.2:40000")
	nettest.Must(t, err)
	await("no UDP server", func(s Sample) bool { return s.Datagrams == 0 })
	server.ServeUDP(t, "10.9.0.2:53", "hello")
	await("the count of datagrams", func(s Sample) bool { return s.Datagrams == 1 })
}

func TestServersOfNamespace(t *testing.T) {
	nettest.Require(t)
	if !platform.IPv6() {
		t.Skip("SKIPPED: this host has no IPv6")
	}
	var ns *os.File
	nettest.Must(t, nettest.New(t).Do(func() (err error) {
		for _, at := range [][2]string{{"tcp4", ":80"}, {"tcp", ":81"}, {"tcp6", ":82"}, {"tcp4", "127.0.0.1:83"}, {"udp4", ":84"}, {"udp6", ":85"}} {
			var socket io.Closer
			if at[0][0] == 't' {
				socket, err = net.Listen(at[0], at[1])
			} else {
				socket, err = net.ListenPacket(at[0], at[1])
			}
			if err != nil {
				return err
			}
			t.Cleanup(func() { socket.Close() })
		}
		ns, err = os.Open("/proc/thread-self/ns/net")
		return err
	}))
	defer ns.Close()
	const tcp = "{tcp 0.0.0.0:80 false} {tcp [::]:81 false} {tcp [::]:82 true} {tcp 127.0.0.1:83 false}"
	for udp, want := range map[bool]string{false: "[" + tcp + "]", true: "[" + tcp + " {udp 0.0.0.0:84 false} {udp [::]:85 true}]"} {
		if got, err := ServersOfNamespace(fmt.Sprint("/proc/self/fd/", ns.Fd()), udp); err != nil || fmt.Sprint(got) != want {
			t.Errorf("got %v, %v; want %s", got, err, want)
		}
	}
}

// The times of a connection's last data tie if a query follows an answer within a tick of the kernel's clock.
func TestAwaitingAfterATie(t *testing.T) {
	for sinceAck, want := range map[uint32]bool{3000: false, 2960: true, 100: false} {
		info := &netlink.TCPInfo{Data_segs_in: 3, Data_segs_out: 4, Last_data_sent: 3000, Last_data_recv: 3000, Last_ack_recv: sinceAck}
		if got := tcpSocket(&netlink.Socket{State: netlink.TCP_ESTABLISHED}, info).Awaiting; got != want {
			t.Errorf("data 3 s ago, and an acknowledgement %d ms ago: %t", sinceAck, got)
		}
	}
}
