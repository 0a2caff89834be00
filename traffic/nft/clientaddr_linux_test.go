// SPDX-License-Identifier: BSD-2-Clause

package nft

import (
	"errors"
	"net"
	"net/netip"
	"strings"
	"syscall"
	"testing"

	"github.com/vishvananda/netlink"

	"satld/test/nettest"
	"satld/traffic/redirect"
)

// showClient answers each connection with the client's address.
func showClient(t *testing.T, ns *nettest.NS) {
	ns.Handle(t, "0.0.0.0:90", func(c net.Conn) {
		client, _, _ := net.SplitHostPort(c.RemoteAddr().String())
		_, _ = c.Write([]byte(client))
	})
}

// renameLink gives a namespace's interface another name. It keeps its address, but loses the
// default route.
func renameLink(t *testing.T, ns *nettest.NS, from, to string) {
	t.Helper()
	nettest.Must(t, ns.Do(func() error {
		link, err := netlink.LinkByName(from)
		if err != nil {
			return err
		}
		return errors.Join(netlink.LinkSetDown(link), netlink.LinkSetName(link, to), netlink.LinkSetUp(link))
	}))
}

// A task sees the client's address whenever its answers return through this host, and every
// kind of client gets an answer.
func TestClientAddress(t *testing.T) {
	l := newLab(t)
	// This task is in both networks. Its default route leads through the first.
	both, bothAddr := nettest.New(t), netip.MustParseAddr("10.88.0.9")
	both.Join(t, "vd", "nf1", netip.Prefix{}, netip.MustParsePrefix("10.88.16.9/20"), netip.Addr{})
	renameLink(t, both, "eth0", "eth1")
	both.Join(t, "vc", "nf0", netip.Prefix{}, netip.PrefixFrom(bothAddr, 20), l.subnet.Gateway())
	// This one has no way out, like a task whose networks are all internal.
	inner, innerAddr := nettest.New(t), netip.MustParseAddr("10.88.0.8")
	inner.Join(t, "vi", "nf0", netip.Prefix{}, netip.PrefixFrom(innerAddr, 20), netip.Addr{})
	for _, ns := range []*nettest.NS{l.a, both, inner} {
		showClient(t, ns)
	}
	const gateway = "10.88.0.1"
	for name, c := range map[string]struct {
		task     netip.Addr
		remote   bool         // the network reaches other nodes
		local    []netip.Addr // the tasks of this node in it
		internal bool
		egress   string
		client   *nettest.NS
		want     string
	}{
		"a remote client": {task: l.addrA, client: l.remote, want: "192.0.2.9"},
		"a task here, in a network with other nodes": {task: l.addrA, remote: true, local: []netip.Addr{l.addrA, l.addrB}, client: l.remote, want: "192.0.2.9"},
		"a task on another node":                     {task: l.addrA, remote: true, client: l.remote, want: gateway},
		"a task on another node, beside one here":    {task: l.addrA, remote: true, local: []netip.Addr{l.addrB}, client: l.remote, want: gateway},
		"a neighbour": {task: l.addrA, client: l.b, want: gateway},
		"a neighbour, in a network with other nodes": {task: l.addrA, remote: true, local: []netip.Addr{l.addrA, l.addrB}, client: l.b, want: gateway},
		"the task itself":                              {task: l.addrA, remote: true, local: []netip.Addr{l.addrA}, client: l.a, want: gateway},
		"the host":                                     {task: l.addrA, want: "192.0.2.1"},
		"the host, to an internal network":             {task: innerAddr, internal: true, want: gateway},
		"a remote client of a task in two networks":    {task: bothAddr, client: l.remote, want: "192.0.2.9"},
		"a neighbour in the second network":            {task: bothAddr, client: l.other, want: gateway},
		"a neighbour in the second network, by egress": {task: bothAddr, client: l.other, egress: "vr", want: gateway},
		"a neighbour there, with other nodes":          {task: bothAddr, remote: true, local: []netip.Addr{bothAddr}, client: l.other, egress: "vr", want: gateway},
	} {
		rules := l.rules(redirect.Pool{Port: redirect.Port{Proto: "tcp", Published: 18081}, Endpoints: []netip.AddrPort{netip.AddrPortFrom(c.task, 90)}})
		if c.egress != l.r.egress {
			l.r.known = 0 // the fixed rules have it
		}
		rules.Subnets[0].Remote, rules.Subnets[0].Internal, rules.Local, l.r.egress = c.remote, c.internal, c.local, c.egress
		nettest.Must(t, l.r.Apply(t.Context(), rules))
		if got, err := c.client.Ask("tcp4", "192.0.2.1:18081"); got != c.want {
			t.Errorf("%s: the task sees %q, %v, want %s", name, got, err, c.want)
		}
	}
}

// A port with PROXY protocol is not redirected: its clients reach satld, which listens on the
// host. Tasks in internal networks do not, and while no task serves, connections are refused.
func TestProxiedPort(t *testing.T) {
	l := newLab(t)
	satld, err := net.Listen("tcp4", "0.0.0.0:18081")
	nettest.Must(t, err)
	defer satld.Close()
	go func() {
		for {
			c, err := satld.Accept()
			if err != nil {
				return
			}
			_, _ = c.Write([]byte("satld")) // ends with the client
			c.Close()
		}
	}()
	pool := l.pool("tcp", l.addrA)
	pool.ProxyProtocol = true
	l.foreign.Internal = true
	l.apply(t, pool)
	for way, ask := range l.everyWay() {
		got, err := ask("tcp")
		if internal := strings.Contains(way, "another"); (got == "satld") == internal {
			t.Errorf("%s: %q, %v", way, got, err)
		}
	}
	pool.Endpoints = nil
	l.apply(t, pool)
	if got, err := l.everyWay()["remote"]("tcp"); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("no task serves: %q, %v", got, err)
	}
}
