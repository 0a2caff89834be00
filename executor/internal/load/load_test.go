// SPDX-License-Identifier: BSD-2-Clause

package load

import (
	"net/netip"
	"testing"
	"time"

	"satld/internal/host/sockets"
)

var start = time.Unix(1000, 0)

type (
	conn   = sockets.Conn
	sample = sockets.Sample
)

// with adds connections to a sample. The same position means the same connection.
func with(s sample, conns ...conn) sample {
	for i, c := range conns {
		c.Remote = netip.AddrPortFrom(netip.IPv6Loopback(), uint16(i+1))
		s.Conns = append(s.Conns, c)
	}
	return s
}

func reading(s sample, after time.Duration) Reading {
	return Reading{Sample: s, At: start.Add(after), IsClient: func(c conn) bool { return c.Inbound && !c.Closed }}
}

func TestPinned(t *testing.T) {
	used := conn{Inbound: true}
	before := reading(with(sample{}, used), 0)
	if !Pinned(before, reading(with(sample{}, used), time.Minute)) {
		t.Error("a connection in use is not pinned")
	}
	for name, after := range map[string]sample{
		"new connections": with(sample{Accepted: 1}, used),
		"idle":            with(sample{}, conn{Inbound: true, Idle: time.Minute}),
		"gone":            {},
	} {
		if Pinned(before, reading(after, time.Minute)) {
			t.Errorf("%s: pinned", name)
		}
	}
}
