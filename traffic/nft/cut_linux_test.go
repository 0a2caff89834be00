// SPDX-License-Identifier: BSD-2-Clause

package nft

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"satld/test/nettest"
	"satld/traffic/redirect"
)

// patience is the time limit for answers that are expected. A connection that was cut never gets one.
const patience = 20 * time.Second

// Case pool-1: the datagrams of one socket, which is never closed, follow the pool.
func TestUDPFollowsThePool(t *testing.T) {
	l := newLab(t)
	keep := func(p redirect.Pool) {
		t.Helper()
		l.apply(t, p)
		nettest.Must(t, l.r.Cut(t.Context(), []redirect.Flow{{Key: redirect.Key{Proto: p.Proto, Published: p.Published}, Keep: p.Endpoints}}))
	}
	clients := map[string]net.Conn{}
	for name, d := range map[string]struct {
		ns   *nettest.NS
		addr string
	}{"remote": {l.remote, "192.0.2.1:18081"}, "host": {nil, "127.0.0.1:18081"}, "task": {l.other, "192.0.2.1:18081"}} {
		c, err := d.ns.Dial("udp4", d.addr)
		nettest.Must(t, err)
		defer c.Close()
		clients[name] = c
	}
	expect := func(step, want string) {
		t.Helper()
		for name, c := range clients {
			for range 4 {
				got, err := nettest.Exchange(c)
				switch {
				case want == "" && err != nil:
				case want == "" || err != nil || !strings.Contains(want, got):
					t.Errorf("%s: %s is answered by %q, %v, want %q", step, name, got, err, want)
				}
			}
		}
	}
	// An entry from before there was any rule, which is not redirected.
	nettest.Must(t, l.r.Apply(t.Context(), l.rules()))
	expect("no rule", "")
	keep(l.pool("udp", l.addrA))
	expect("0 to A", "a")
	keep(l.pool("udp"))
	expect("A to nothing", "")
	keep(l.pool("udp", l.addrB))
	expect("nothing to B", "b")
	keep(l.pool("udp", l.addrA, l.addrB))
	expect("B to A and B", "b") // the connection stays with its endpoint
	keep(l.pool("udp", l.addrA))
	expect("A and B to A", "a")
	l.apply(t)
	nettest.Must(t, l.r.Cut(t.Context(), []redirect.Flow{{Key: redirect.Key{Proto: "udp", Published: 18081}}}))
	expect("service removed", "")
	flows, err := netlink.ConntrackTableList(netlink.ConntrackTable, unix.AF_INET)
	nettest.Must(t, err)
	for _, f := range flows {
		if f.Forward.Protocol == unix.IPPROTO_UDP && f.Reverse.SrcIP.Equal(l.addrA.AsSlice()) && f.Forward.DstPort == 18081 {
			t.Errorf("left: %s", f)
		}
	}
}

// An answer that a withdrawn backend has just sent when its connections are cut must not claim
// the connection again.
func TestLateAnswer(t *testing.T) {
	l := newLab(t)
	for _, port := range []int{53, 40053} {
		var slow net.PacketConn
		nettest.Must(t, l.a.Do(func() (err error) { slow, err = net.ListenPacket("udp4", fmt.Sprintf("0.0.0.0:%d", port)); return err }))
		l.b.ServeUDP(t, fmt.Sprintf("0.0.0.0:%d", port), "b")
		at := func(a netip.Addr) redirect.Pool {
			return redirect.Pool{Port: redirect.Port{Proto: "udp", Published: uint16(port)}, Endpoints: []netip.AddrPort{netip.AddrPortFrom(a, uint16(port))}}
		}
		l.apply(t, at(l.addrA))
		client, err := l.remote.Dial("udp4", fmt.Sprintf("192.0.2.1:%d", port))
		nettest.Must(t, err)
		_, err = client.Write([]byte("?"))
		nettest.Must(t, err)
		buf := make([]byte, 10)
		_, from, err := slow.ReadFrom(buf)
		nettest.Must(t, err)
		l.apply(t, at(l.addrB))
		nettest.Must(t, l.r.Cut(t.Context(), []redirect.Flow{{Key: redirect.Key{Proto: "udp", Published: uint16(port)}, Keep: at(l.addrB).Endpoints}}))
		_, err = slow.WriteTo([]byte("a, late"), from)
		nettest.Must(t, err)
		// The late answer may arrive or be lost. From now on, b answers.
		for i := range 5 {
			if got, err := nettest.Exchange(client); got != "b" {
				t.Errorf("port %d, datagram %d: %q, %v", port, i, got, err)
			}
		}
		client.Close()
		slow.Close()
	}
	// Outgoing connections keep the source port of clients.
	var c net.Conn
	nettest.Must(t, l.a.Do(func() (err error) {
		c, err = net.DialUDP("udp4", &net.UDPAddr{Port: 45454}, &net.UDPAddr{IP: net.IPv4(192, 0, 2, 9), Port: 80})
		return err
	}))
	defer c.Close()
	_, err := nettest.Exchange(c)
	nettest.Must(t, err)
	flows, err := netlink.ConntrackTableList(netlink.ConntrackTable, unix.AF_INET)
	nettest.Must(t, err)
	kept := false
	for _, f := range flows {
		kept = kept || f.Forward.SrcPort == 45454 && f.Reverse.DstPort == 45454 && f.Reverse.DstIP.Equal(net.IPv4(192, 0, 2, 1))
	}
	if !kept {
		t.Error("the client's port was changed")
	}
}

// Cases pool-2 and pool-9: established connections continue until the process ends, new ones
// go to the other endpoints at once, and unrelated connections are never cut.
func TestTCPDrains(t *testing.T) {
	l := newLab(t)
	l.a.Handle(t, "0.0.0.0:81", func(c net.Conn) { _, _ = io.Copy(c, c) })
	say := func(c net.Conn) error {
		_ = c.SetDeadline(time.Now().Add(patience))
		if _, err := c.Write([]byte("x")); err != nil {
			return err
		}
		_, err := c.Read(make([]byte, 1))
		return err
	}
	a, b := netip.AddrPortFrom(l.addrA, 81), netip.AddrPortFrom(l.addrB, 80)
	p := redirect.Pool{Port: redirect.Port{Proto: "tcp", Published: 18081}, Endpoints: []netip.AddrPort{a}}
	l.apply(t, p)
	conn, err := l.remote.Dial("tcp4", "192.0.2.1:18081")
	nettest.Must(t, err)
	defer conn.Close()
	direct, err := (*nettest.NS)(nil).Dial("tcp4", "10.88.0.2:81") // not through the port
	nettest.Must(t, err)
	defer direct.Close()
	nettest.Must(t, errors.Join(say(conn), say(direct)))

	p.Endpoints = []netip.AddrPort{b}
	l.apply(t, p)
	nettest.Must(t, l.r.Cut(t.Context(), []redirect.Flow{{Key: redirect.Key{Proto: "tcp", Published: 18081}, Keep: p.Endpoints}}))
	for range 100 {
		if got, err := l.remote.Ask("tcp4", "192.0.2.1:18081"); got != "b" {
			t.Fatalf("a new connection is answered by %q, %v", got, err)
		}
	}
	if err := say(conn); err != nil {
		t.Errorf("the established connection while draining: %v", err)
	}
	nettest.Must(t, l.r.Cut(t.Context(), []redirect.Flow{{Key: redirect.Key{Proto: "tcp", Published: 18081}, Endpoint: a, All: true}}))
	if err := say(conn); !errors.Is(err, syscall.ECONNRESET) && !errors.Is(err, syscall.EPIPE) {
		t.Errorf("after its process has ended: %v, want a reset", err)
	}
	if err := say(direct); err != nil {
		t.Errorf("an unrelated connection: %v", err)
	}
}

// A client that only waits for its answer learns that the task's machine is lost.
func TestWaitingClientIsReset(t *testing.T) {
	l := newLab(t)
	l.a.Handle(t, "0.0.0.0:81", func(c net.Conn) { _, _ = io.Copy(c, c) })
	p := redirect.Pool{Port: redirect.Port{Proto: "tcp", Published: 18081}, Endpoints: []netip.AddrPort{netip.AddrPortFrom(l.addrA, 81)}}
	l.apply(t, p)
	clients := map[string]net.Conn{}
	for name, ns := range map[string]*nettest.NS{"remote": l.remote, "host": nil, "task": l.other} {
		c, err := ns.Dial("tcp4", "192.0.2.1:18081")
		nettest.Must(t, err)
		defer c.Close()
		nettest.Must(t, errors.Join(c.(*net.TCPConn).SetKeepAlive(false), c.SetDeadline(time.Now().Add(patience))))
		clients[name] = c
	}
	l.apply(t, l.pool("tcp", l.addrB))
	nettest.Must(t, l.r.Cut(t.Context(), []redirect.Flow{{Lost: l.addrA}}))
	for name, c := range clients {
		if _, err := c.Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNRESET) {
			t.Errorf("%s: %v, want a reset", name, err)
		}
	}
}

// A connection without an answer yet moves to an endpoint that is in the pool.
func TestHalfOpen(t *testing.T) {
	l := newLab(t)
	nowhere := netip.MustParseAddrPort("10.88.0.99:80")
	l.apply(t, redirect.Pool{Port: redirect.Port{Proto: "tcp", Published: 18081}, Endpoints: []netip.AddrPort{nowhere}})
	// Without a neighbour, the client would learn after three seconds that the host is unreachable.
	routes, err := netlink.RouteGet(nowhere.Addr().AsSlice())
	nettest.Must(t, err)
	nettest.Must(t, netlink.NeighSet(&netlink.Neigh{
		LinkIndex: routes[0].LinkIndex, State: netlink.NUD_PERMANENT, IP: nowhere.Addr().AsSlice(), HardwareAddr: net.HardwareAddr{2, 0, 0, 0, 0, 99},
	}))
	got := make(chan string, 1)
	go func() {
		// The SYN is retransmitted after a second, and again later.
		var c net.Conn
		err := l.remote.Do(func() (err error) { c, err = net.DialTimeout("tcp4", "192.0.2.1:18081", patience); return err })
		if err != nil {
			got <- err.Error()
			return
		}
		defer c.Close()
		text, _ := nettest.Exchange(c)
		got <- text
	}()
	synSeen := func() bool {
		flows, err := netlink.ConntrackTableList(netlink.ConntrackTable, unix.AF_INET)
		if err != nil {
			return false
		}
		for _, f := range flows {
			if f.Forward.DstPort == 18081 && f.Reverse.SrcIP.Equal(nowhere.Addr().AsSlice()) {
				return true
			}
		}
		return false
	}
	for begun := time.Now(); !synSeen(); time.Sleep(time.Millisecond) {
		if time.Since(begun) > patience {
			t.Fatal("no half-open entry seen")
		}
	}
	p := l.pool("tcp", l.addrB)
	l.apply(t, p)
	flows := []redirect.Flow{{Key: redirect.Key{Proto: "tcp", Published: 18081}, Keep: p.Endpoints}}
	hurried, cancel := context.WithCancel(t.Context())
	cancel()
	if err := l.r.Cut(hurried, flows); !errors.Is(err, context.Canceled) || !synSeen() {
		t.Errorf("the connection was cut before its answer could arrive: %v", err)
	}
	nettest.Must(t, l.r.Cut(t.Context(), flows))
	if text := <-got; text != "b" {
		t.Errorf("%q", text)
	}
}

// The kernel sends a SYN where the last connection from its port went, if the server has reset that.
func TestAbortedConnectionCapturesNothing(t *testing.T) {
	t.Run("in one walk", func(t *testing.T) { testAbortedConnections(t, 0) })
	t.Run("in scopes", func(t *testing.T) { testAbortedConnections(t, smallTable) })
}

func testAbortedConnections(t *testing.T, others int) {
	l := newLab(t)
	track(t, others)
	l.a.Handle(t, "0.0.0.0:81", func(c net.Conn) { _ = c.(*net.TCPConn).SetLinger(0) })
	l.b.Serve(t, "0.0.0.0:81", "b")
	vip := netip.MustParseAddr("10.88.0.100")
	serve := func(task netip.Addr) redirect.Rules {
		rules := l.rules(redirect.Pool{Port: redirect.Port{Proto: "tcp", Published: 18081}, Endpoints: []netip.AddrPort{netip.AddrPortFrom(task, 81)}})
		rules.Virtual.Taken = []netip.Addr{vip}
		if task != l.addrA {
			rules.Virtual.Shared = []netip.Addr{l.addrA}
		}
		rules.Virtual.Pools = []redirect.VirtualPool{{
			Service: "web", Bridge: l.subnet.Bridge, Prefix: l.subnet.Prefix, Addrs: append(slices.Clone(rules.Virtual.Shared), vip), Endpoints: []netip.Addr{task},
		}}
		nettest.Must(t, l.r.Apply(t.Context(), rules))
		return rules
	}
	addrs := []string{"192.0.2.1:18081", "10.88.0.100:81", "10.88.0.2:81"}
	ask := func(i int) (string, error) {
		dialer := net.Dialer{LocalAddr: &net.TCPAddr{Port: 19000 + i}, Timeout: patience}
		c, err := dialer.Dial("tcp4", addrs[i])
		if err != nil {
			return "", err
		}
		defer c.Close()
		nettest.Must(t, c.(*net.TCPConn).SetLinger(0)) // frees the port at once
		return nettest.Exchange(c)
	}
	serve(l.addrA)
	for i, addr := range addrs {
		if _, err := ask(i); !errors.Is(err, syscall.ECONNRESET) {
			t.Fatalf("%s: %v, want a reset", addr, err)
		}
	}
	rules := serve(l.addrB)
	virtual := redirect.NewVirtualFlow(rules.Virtual)
	virtual.Partial = true
	nettest.Must(t, l.r.Cut(t.Context(), []redirect.Flow{{Virtual: virtual}, {Key: redirect.Key{Proto: "tcp", Published: 18081}, Keep: rules.Pools[0].Endpoints}}))
	for i, addr := range addrs {
		if got, err := ask(i); got != "b" {
			t.Errorf("%s, from the same port: %q, %v", addr, got, err)
		}
	}
}

// Unlike those of other clients, a connection that the host refuses to itself leaves an entry.
func TestRefusalCapturesNothing(t *testing.T) {
	l := newLab(t)
	dialer := net.Dialer{LocalAddr: &net.TCPAddr{Port: 19010}, Timeout: patience}
	l.apply(t, l.pool("tcp"))
	if _, err := dialer.Dial("tcp4", "192.0.2.1:18081"); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Fatalf("an empty pool: %v", err)
	}
	p := l.pool("tcp", l.addrA)
	l.apply(t, p)
	nettest.Must(t, l.r.Cut(t.Context(), []redirect.Flow{{Key: redirect.Key{Proto: "tcp", Published: 18081}, Keep: p.Endpoints, Filled: true}}))
	c, err := dialer.Dial("tcp4", "192.0.2.1:18081")
	nettest.Must(t, err)
	nettest.Must(t, errors.Join(c.(*net.TCPConn).SetLinger(0), c.Close()))
}

// A client may reuse a port for a connection to another endpoint, while the old connections
// from that port are cut. The new connection must survive.
func TestCutSparesReusedPorts(t *testing.T) {
	l := newLab(t)
	l.b.Handle(t, "0.0.0.0:81", func(c net.Conn) {
		time.Sleep(200 * time.Millisecond) // longer than the cut takes
		_, _ = c.Write([]byte("b"))
	})
	l.a.Handle(t, "0.0.0.0:81", func(c net.Conn) {
		_, _ = c.Write([]byte("a"))
		_, _ = io.Copy(io.Discard, c)
	})
	ask := func(port int) (string, error) {
		dialer := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: port}, Timeout: patience}
		c, err := dialer.Dial("tcp4", "127.0.0.1:18081")
		if err != nil {
			return "", err
		}
		defer c.Close()
		nettest.Must(t, errors.Join(c.SetDeadline(time.Now().Add(patience)), c.(*net.TCPConn).SetLinger(0))) // aborted connections are cut
		text := make([]byte, 1)
		_, err = c.Read(text)
		return string(text), err
	}
	const first, ports = 20000, 2000
	a, b := netip.AddrPortFrom(l.addrA, 81), netip.AddrPortFrom(l.addrB, 81)
	pool := redirect.Pool{Port: redirect.Port{Proto: "tcp", Published: 18081}, Endpoints: []netip.AddrPort{a}}
	l.apply(t, pool)
	for port := first; port < first+ports; port++ {
		if got, err := ask(port); got != "a" {
			t.Fatalf("%q, %v", got, err)
		}
	}
	pool.Endpoints = []netip.AddrPort{b}
	l.apply(t, pool)
	cut := make(chan error, 1)
	var again sync.WaitGroup
	for port := first; port < first+ports; port++ {
		again.Go(func() {
			if got, err := ask(port); got != "b" {
				t.Errorf("port %d, used again during the cut: %q, %v", port, got, err)
			}
		})
		if port == first+ports/20 {
			go func() {
				cut <- l.r.Cut(t.Context(), []redirect.Flow{{Key: redirect.Key{Proto: "tcp", Published: 18081}, Endpoint: a, All: true}})
			}()
		}
	}
	again.Wait()
	nettest.Must(t, <-cut)
}

// track makes the kernel track connections that are not ours.
func track(t testing.TB, count int) {
	for i := range count {
		nettest.Must(t, netlink.ConntrackCreate(netlink.ConntrackTable, unix.AF_INET, &netlink.ConntrackFlow{
			FamilyType: unix.AF_INET,
			Forward:    netlink.IPTuple{SrcIP: net.IPv4(198, 51, 100, byte(1+i/40000)), DstIP: net.IPv4(192, 0, 2, 1), SrcPort: uint16(20000 + i%40000), DstPort: 9, Protocol: unix.IPPROTO_UDP},
			Reverse:    netlink.IPTuple{SrcIP: net.IPv4(192, 0, 2, 1), DstIP: net.IPv4(198, 51, 100, byte(1+i/40000)), SrcPort: 9, DstPort: uint16(20000 + i%40000), Protocol: unix.IPPROTO_UDP},
			TimeOut:    600,
		}))
	}
}

// unrelatedFlows make Cut read the whole table.
var unrelatedFlows = []redirect.Flow{{Lost: netip.MustParseAddr("10.88.0.3")}}

// withdrawal has the flows for a task with a published port and a virtual IP that has turned unhealthy.
func withdrawal() []redirect.Flow {
	v := redirect.NewVirtualFlow(redirect.Virtual{Shared: []netip.Addr{netip.MustParseAddr("10.88.0.2")}})
	v.Partial = true
	return []redirect.Flow{{Virtual: v}, {Key: redirect.Key{Proto: "tcp", Published: 18081}}}
}

func TestWithdrawalReadsNoOtherConnections(t *testing.T) {
	l := newLab(t)
	l.apply(t, l.pool("udp", l.addrA))
	track(t, 100)
	count := func(scopes []scope) (read int) {
		for _, in := range scopes {
			_, err := l.r.conntrack.kernel.deleteEntries(ipv4, in, func(c redirect.Connection, _ uint8) bool {
				if c.Dialled.Port() == 9 {
					read++
				}
				return false
			})
			nettest.Must(t, err)
		}
		return read
	}
	if count([]scope{{proto: unix.IPPROTO_UDP, set: redirected}}) > 0 {
		t.Skip("SKIPPED: the kernel cannot select connections by their status")
	}
	flows := append(withdrawal(), redirect.Flow{Key: redirect.Key{Proto: "udp", Published: 18081}})
	if some, all := count(scopesOf(flows, ipv4, true)), count(scopesOf(unrelatedFlows, ipv4, true)); some != 0 || all != 100 {
		t.Errorf("a withdrawal reads %d of %d other connections", some, all)
	}
	again := withdrawal()
	again[0].Again, again[1].Again = true, true
	if with, without := scopesOf(again, ipv4, true), scopesOf(again, ipv4, false); len(with) != 1 || len(without) != 0 {
		t.Errorf("its second cut walks %v with redirected UDP, and %v without", with, without)
	}
}

func TestSmallTableIsWalkedOnce(t *testing.T) {
	l := newLab(t)
	l.apply(t, l.pool("udp", l.addrA))
	scopes := scopesOf(withdrawal(), ipv4, true)
	track(t, 1)
	if got := fewestWalks(scopes); !slices.Equal(got, []scope{{}}) {
		t.Errorf("a small table: %v", got)
	}
	nettest.Forget(t)
	track(t, smallTable)
	if got := fewestWalks(scopes); len(got) < 2 || !slices.Equal(got, scopes) {
		t.Errorf("a large table: %v, want %v", got, scopes)
	}
}

func TestCutAllocatesNothingForOtherConnections(t *testing.T) {
	l := newLab(t)
	l.apply(t, l.pool("udp", l.addrA))
	allocations := func() float64 {
		return testing.AllocsPerRun(2, func() { nettest.Must(t, l.r.Cut(t.Context(), unrelatedFlows)) })
	}
	const count = 1000
	without := allocations()
	track(t, count)
	if with := allocations(); with > without+count/2 {
		t.Errorf("%.0f allocations beside %d connections, %.0f without them", with, count, without)
	}
}

// BenchmarkCut cuts the connections of one endpoint among a hundred thousand entries.
func BenchmarkCut(b *testing.B) {
	l := newLab(b)
	l.apply(b, l.pool("udp", l.addrA))
	track(b, 100_000)
	for name, flows := range map[string][]redirect.Flow{"withdrawn": withdrawal(), "ended": unrelatedFlows} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				nettest.Must(b, l.r.Cut(b.Context(), flows))
			}
		})
	}
}
