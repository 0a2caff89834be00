// SPDX-License-Identifier: BSD-2-Clause

package forward

import (
	"errors"
	"net"
	"net/netip"
	"syscall"
	"testing"
	"time"

	"satld/internal/host/platform"
	"satld/test/testutil"
	"satld/traffic/redirect"
)

func requireIPv6(t *testing.T) {
	t.Helper()
	if !platform.IPv6() {
		t.Skip("SKIPPED: this host has no IPv6")
	}
}

// at6 is at on every IPv6 address of the host.
func at6(port uint16, endpoints ...*backend) redirect.Pool {
	p := at(port, endpoints...)
	p.HostIP = netip.IPv6Unspecified()
	return p
}

func ask6(t *testing.T, port uint16) (string, error) {
	t.Helper()
	c, err := net.DialTimeout("tcp6", netip.AddrPortFrom(loopback6, port).String(), patience)
	if err != nil {
		return "", err
	}
	defer c.Close()
	must(t, c.SetDeadline(time.Now().Add(patience)))
	return hear(c)
}

// Connections over IPv6 reach containers without an IPv6 address. On Linux, those over IPv4 are
// left to the packet filter.
func TestIPv6(t *testing.T) {
	requireIPv6(t)
	f, port := start(t, func(c *Config) { c.Addrs, c.IPv4Redirected = nil, true }), testutil.FreePort(t)
	a, b := serve(t, 2), serve(t, 3)
	must(t, f.Apply(t.Context(), pools(at(port, a, b), at6(port, a, b))))
	got := map[string]int{}
	for range 10 {
		name, err := ask6(t, port)
		must(t, err)
		got[name]++
	}
	if got["2"] != 5 || got["3"] != 5 {
		t.Errorf("%v", got)
	}
	if _, err := ask(t, loopback, port); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("over IPv4: %v", err)
	}
	must(t, f.Apply(t.Context(), pools(at(port), at6(port))))
	if _, err := ask6(t, port); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("without endpoints: %v", err)
	}
}

// Other hosts are served only where the packet filter cannot redirect them, and never for
// internal networks.
func TestPlacesOfIPv6(t *testing.T) {
	ipv4, ipv6 := netip.MustParseAddrPort("10.88.0.2:80"), netip.MustParseAddrPort("[fd00::2]:80")
	host := netip.MustParseAddr("2001:db8::1")
	inside := []redirect.Subnet{{Bridge: "b", Prefix: netip.MustParsePrefix("10.88.0.0/20"), Internal: true}}
	for _, c := range []struct {
		host     netip.Addr
		endpoint netip.AddrPort
		subnets  []redirect.Subnet
		want     netip.Addr
	}{
		{netip.IPv6Unspecified(), ipv4, nil, netip.IPv6Unspecified()},
		{netip.IPv6Unspecified(), ipv6, nil, loopback6},
		{netip.IPv6Unspecified(), ipv4, inside, loopback6},
		{host, ipv4, nil, host},
		{host, ipv6, nil, netip.Addr{}},
		{host, ipv4, inside, netip.Addr{}},
		{loopback6, ipv6, nil, loopback6},
	} {
		f := New(Config{IPv4Redirected: true})
		f.closed = true // does not listen
		port := redirect.Port{Proto: "tcp", HostIP: c.host, Published: 8080}
		must(t, f.Apply(t.Context(), redirect.Rules{Subnets: c.subnets, Pools: []redirect.Pool{{Port: port, Endpoints: []netip.AddrPort{c.endpoint}}}}))
		var got netip.Addr
		for a := range f.places(f.port(numberOf(port.Key()))) {
			got = a
		}
		if got != c.want {
			t.Errorf("%s -> %s (internal: %t): served on %s, want %s", port.Key(), c.endpoint, c.subnets != nil, got, c.want)
		}
	}
}

// With pf, the host's own addresses are served, too. That must not open an internal network.
func TestInternalPoolStaysOnLoopback(t *testing.T) {
	f := New(Config{})
	f.closed, f.addrs = true, []netip.Addr{netip.MustParseAddr("2001:db8::1")} // does not listen
	p := at6(8080)
	p.Endpoints = []netip.AddrPort{netip.MustParseAddrPort("10.88.0.2:80")}
	rules := pools(p)
	rules.Subnets = []redirect.Subnet{{Bridge: "b", Prefix: netip.MustParsePrefix("10.88.0.0/20"), Internal: true}}
	must(t, f.Apply(t.Context(), rules))
	if got := f.addrsOf(f.port(numberOf(p.Key())).pool(p.Key())); len(got) != 1 || got[0] != loopback6 {
		t.Errorf("served on %v, want ::1 only", got)
	}
}

// echo answers datagrams with its name and their text.
func echo(t *testing.T, name string) netip.AddrPort {
	t.Helper()
	c, err := net.ListenPacket("udp4", "127.0.0.1:0")
	must(t, err)
	t.Cleanup(func() { c.Close() })
	go func() {
		buffer := make([]byte, 100)
		for {
			n, from, err := c.ReadFrom(buffer)
			if err != nil {
				return
			}
			_, _ = c.WriteTo(append([]byte(name), buffer[:n]...), from)
		}
	}()
	return c.LocalAddr().(*net.UDPAddr).AddrPort()
}

// The datagrams of a client go to one endpoint, until it leaves the pool.
func TestUDP(t *testing.T) {
	requireIPv6(t)
	f, port := start(t, func(c *Config) { c.Addrs, c.IPv4Redirected = nil, true }), testutil.FreePort(t)
	a, b := echo(t, "a"), echo(t, "b")
	publish := func(endpoints ...netip.AddrPort) {
		t.Helper()
		p := redirect.Port{Proto: "udp", HostIP: netip.IPv6Unspecified(), Published: port}
		must(t, f.Apply(t.Context(), pools(redirect.Pool{Port: p, Endpoints: endpoints})))
	}
	publish(a, b)
	client := dialUDP(t, port) // takes answers from there only
	say := func() string { return query(t, client) }
	first := say()
	for range 3 {
		if got := say(); got != first {
			t.Errorf("%q after %q", got, first)
		}
	}
	left, want := b, "b?"
	if first == "b?" {
		left, want = a, "a?"
	}
	publish(left)
	if got := say(); got != want {
		t.Errorf("after the withdrawal: %q, want %q", got, want)
	}
	publish()
	if _, err := client.Write([]byte("?")); err == nil {
		_, err = client.Read(make([]byte, 100))
		if !errors.Is(err, syscall.ECONNREFUSED) {
			t.Errorf("without endpoints: %v", err)
		}
	}
}

// A resolver sends each query from a new port. It is always answered, and a session in use stays.
func TestIdlestSessionYields(t *testing.T) {
	requireIPv6(t)
	f, port := start(t, func(c *Config) { c.Addrs, c.IPv4Redirected = nil, true }), testutil.FreePort(t)
	p := redirect.Port{Proto: "udp", HostIP: netip.IPv6Unspecified(), Published: port}
	must(t, f.Apply(t.Context(), pools(redirect.Pool{Port: p, Endpoints: []netip.AddrPort{echo(t, "a"), echo(t, "b"), echo(t, "c")}})))
	steady := dialUDP(t, port)
	first := query(t, steady)
	for i := range maxSessions + 100 {
		query(t, dialUDP(t, port))
		if got := query(t, steady); got != first {
			t.Fatalf("after %d other clients: %q, want %q", i+1, got, first)
		}
	}
}

func dialUDP(t *testing.T, port uint16) net.Conn {
	t.Helper()
	c, err := net.Dial("udp6", netip.AddrPortFrom(loopback6, port).String())
	must(t, err)
	t.Cleanup(func() { c.Close() })
	return c
}

// query sends a datagram and returns the answer.
func query(t *testing.T, c net.Conn) string {
	t.Helper()
	must(t, c.SetDeadline(time.Now().Add(patience)))
	_, err := c.Write([]byte("?"))
	must(t, err)
	buffer := make([]byte, 100)
	n, err := c.Read(buffer)
	must(t, err)
	return string(buffer[:n])
}

// pf redirects nothing on loopback. A port on every address must not take that of a server on the host.
func TestUDPOnLoopback(t *testing.T) {
	f, local, public := start(t, func(c *Config) { c.Addrs = nil }), testutil.FreePort(t), testutil.FreePort(t)
	endpoints := []netip.AddrPort{echo(t, "a")}
	must(t, f.Apply(t.Context(), pools(
		redirect.Pool{Port: redirect.Port{Proto: "udp", HostIP: loopback, Published: local}, Endpoints: endpoints},
		redirect.Pool{Port: redirect.Port{Proto: "udp", Published: public}, Endpoints: endpoints},
	)))
	client, err := net.Dial("udp", netip.AddrPortFrom(loopback, local).String())
	must(t, err)
	defer client.Close()
	if got := query(t, client); got != "a?" {
		t.Errorf("answered %q", got)
	}
	server, err := net.ListenPacket("udp", netip.AddrPortFrom(loopback, public).String())
	must(t, err)
	server.Close()
}
