// SPDX-License-Identifier: BSD-2-Clause

package nft

import (
	"net"
	"testing"
	"time"

	"satld/test/nettest"
	"satld/traffic/redirect"
)

// tunnelEnd stands in for the kernel's VXLAN socket.
type tunnelEnd struct {
	net.PacketConn
	in *nettest.NS // nil: the host
	at string
}

func inNamespace(ns *nettest.NS, f func() error) error {
	if ns == nil {
		return f()
	}
	return ns.Do(f)
}

func listenTunnel(t *testing.T, in *nettest.NS, at string) tunnelEnd {
	e := tunnelEnd{in: in, at: at}
	nettest.Must(t, inNamespace(in, func() (err error) { e.PacketConn, err = net.ListenPacket("udp4", at); return err }))
	t.Cleanup(func() { e.Close() })
	return e
}

// gets reports whether a datagram with a VNI arrives. One with the VNI 1, which no rule names, follows it from
// the end's own namespace. Links of the lab deliver within the write.
func (e tunnelEnd) gets(t *testing.T, from *nettest.NS, vni int) bool {
	t.Helper()
	send := func(from *nettest.NS, vni int) {
		c, err := from.Dial("udp4", e.at)
		nettest.Must(t, err)
		defer c.Close()
		_, err = c.Write([]byte{8, 0, 0, 0, byte(vni >> 16), byte(vni >> 8), byte(vni), 0})
		nettest.Must(t, err)
	}
	send(from, vni)
	send(e.in, 1)
	nettest.Must(t, e.SetReadDeadline(time.Now().Add(patience)))
	for arrived, header := false, make([]byte, 8); ; arrived = true {
		_, _, err := e.ReadFrom(header)
		nettest.Must(t, err)
		if header[5] == 0 && header[6] == 1 {
			return arrived
		}
	}
}

func TestOnlyNodesSendToTunnels(t *testing.T) {
	l := newLab(t)
	here, there := listenTunnel(t, nil, "192.0.2.1:4789"), listenTunnel(t, l.remote, "192.0.2.9:4789")
	const ours, others = 4096, 5000
	apply := func(senders ...string) {
		rules := l.rules()
		rules.Tunnels = redirect.Tunnels{Port: 4789, VNIs: []uint32{ours}, Senders: addrs(senders...)}
		nettest.Must(t, l.r.Apply(t.Context(), rules))
	}
	expect := func(what string, e tunnelEnd, from *nettest.NS, vni int, want bool) {
		t.Helper()
		if got := e.gets(t, from, vni); got != want {
			t.Errorf("%s: arrives is %t", what, got)
		}
	}
	l.apply(t)
	expect("without rules", here, l.remote, ours, true)
	expect("a container without rules", there, l.a, ours, true)

	apply("192.0.2.7", "2001:db8::7")
	expect("a stranger", here, l.remote, ours, false)
	expect("another program's tunnel", here, l.remote, others, true)
	expect("a user of the host", here, nil, ours, false)
	expect("a container", here, l.a, ours, false)
	expect("a container, to an unknown address of a node", there, l.a, ours, false)
	expect("a container's own tunnel", there, l.a, others, true)

	apply("192.0.2.9", l.addrA.String())
	expect("a node that has joined", here, l.remote, ours, true)
	expect("a container with a node's address", here, l.a, ours, false)
	expect("a container, to a network of another node", there, l.a, others, false)
	expect("this node", there, nil, ours, true)

	apply()
	expect("a node that has left", here, l.remote, ours, false)
	nft(t, "table ip other {\n}\ndelete table ip other\n") // or the audit would not look
	if same, err := l.r.Audit(t.Context()); !same || err != nil {
		t.Errorf("audit: %t, %v", same, err)
	}
	if nft(t, "flush ruleset"); !l.r.standby.unsupported {
		expect("a stranger after a flush", here, l.remote, ours, false)
	}
}
