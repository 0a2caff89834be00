// SPDX-License-Identifier: BSD-2-Clause

package redirect

import (
	"net/netip"
	"testing"

	"satld/test/fieldcase"
)

// hostView is that of a host with the address 192.0.2.1 and one container network.
var hostView = HostView{
	Local:   func(a netip.Addr) bool { return a.IsLoopback() || a == netip.MustParseAddr("192.0.2.1") },
	Subnets: []Subnet{{Prefix: netip.MustParsePrefix("10.88.0.0/20")}},
}

// cutRow is a connection to port 53 of the host. It says whether the connection is
// cut after a change of that port's pool.
type cutRow struct {
	Proto string `yaml:"proto"`
	// Pool has the endpoints after the change: a, b or both.
	Pool []string `yaml:"pool"`
	// Ended is the endpoint whose process has ended, if that is the change.
	Ended string `yaml:"ended"`
	// To is the endpoint that the connection leads to. It is "host" for one that was
	// made before the port was published, and not redirected.
	To       string `yaml:"to"`
	HalfOpen bool   `yaml:"half-open"` // the endpoint has not answered yet
	Aborted  bool   `yaml:"aborted"`   // a reset has ended it
	Port     uint16 `yaml:"port"`      // the connection's, if it is not 53
	Cut      bool   `yaml:"cut"`
}

func TestCut(t *testing.T) {
	host := netip.MustParseAddrPort("192.0.2.1:53")
	ends := map[string]netip.AddrPort{
		"a": netip.MustParseAddrPort("10.88.0.2:53"), "b": netip.MustParseAddrPort("10.88.0.3:53"), "host": host,
	}
	fieldcase.Run(t, "cut", func(t *testing.T, row cutRow) {
		flow := Flow{Key: Key{Proto: row.Proto, Published: 53}, Endpoint: ends[row.Ended], All: row.Ended != ""}
		for _, name := range row.Pool {
			flow.Keep = append(flow.Keep, ends[name])
		}
		conn := Connection{Proto: row.Proto, Dialled: host, Answers: ends[row.To], HalfOpen: row.HalfOpen, Aborted: row.Aborted}
		if row.Port != 0 {
			conn.Dialled = netip.AddrPortFrom(host.Addr(), row.Port)
			conn.Answers = conn.Dialled
		}
		if got := flow.Selects(conn, hostView); got != row.Cut {
			t.Errorf("%+v: cut is %t", row, got)
		}
	})
}

// TestSelects checks connections that only look like those of a changed pool.
// TestCut checks the usual ones.
func TestSelects(t *testing.T) {
	a, b := netip.MustParseAddrPort("10.88.0.2:53"), netip.MustParseAddrPort("10.88.0.3:53")
	flow := func(proto string, keep ...netip.AddrPort) Flow {
		return Flow{Key: Key{Proto: proto, Published: 53}, Keep: keep}
	}
	e := func(proto, dialled string, answers netip.AddrPort) Connection {
		return Connection{Proto: proto, Dialled: netip.MustParseAddrPort(dialled), Answers: answers}
	}
	for i, c := range []struct {
		flow Flow
		conn Connection
		want bool
	}{
		// Every address of the host counts.
		{flow("udp", b), e("udp", "127.0.0.1:53", a), true},
		// Another port, another protocol, and a connection that only passes through.
		{flow("udp", b), e("udp", "192.0.2.1:54", a), false},
		{flow("udp", b), e("tcp", "192.0.2.1:53", a), false},
		{flow("udp", b), e("udp", "198.51.100.1:53", netip.MustParseAddrPort("198.51.100.1:53")), false},
		{flow("udp", b), e("udp", "192.0.2.1:53", netip.MustParseAddrPort("172.17.0.2:53")), false},
		// Established TCP is left alone until the process ends.
		{Flow{Key: Key{Proto: "tcp", Published: 53}, Endpoint: a}, e("tcp", "192.0.2.1:53", a), false},
		// A server of the host on the same port.
		{flow("tcp", b), e("tcp", "192.0.2.1:53", netip.MustParseAddrPort("192.0.2.1:53")), false},
		// A port that is published on one address.
		{Flow{Key: Key{Proto: "udp", HostIP: netip.MustParseAddr("192.0.2.1"), Published: 53}}, e("udp", "127.0.0.1:53", netip.MustParseAddrPort("127.0.0.1:53")), false},
		{Flow{Key: Key{Proto: "udp", HostIP: netip.MustParseAddr("192.0.2.1"), Published: 53}}, e("udp", "192.0.2.1:53", a), true},
	} {
		if got := c.flow.Selects(c.conn, hostView); got != c.want {
			t.Errorf("row %d: %+v, %+v: %t", i, c.flow, c.conn, got)
		}
	}
}

func TestFlowSetSkipsOtherPorts(t *testing.T) {
	lost := netip.MustParseAddrPort("10.88.0.9:80")
	flows := []Flow{{Lost: lost.Addr()}}
	for port := uint16(1); port <= 1000; port++ {
		flows = append(flows, Flow{Key: Key{Proto: "udp", Published: port}})
	}
	set, compared := NewFlowSet(flows), 0
	set.containsFunc(500, func(Flow) bool { compared++; return false })
	if compared != 2 {
		t.Errorf("a connection is compared with %d flows, want 2", compared)
	}
	at := netip.MustParseAddrPort
	for c, want := range map[Connection]bool{
		{Proto: "udp", Dialled: at("192.0.2.1:500"), Answers: at("10.88.0.2:80")}:  true,
		{Proto: "udp", Dialled: at("192.0.2.1:5000"), Answers: at("10.88.0.2:80")}: false,
		{Proto: "tcp", Dialled: at("192.0.2.1:5000"), Answers: lost}:               true,
	} {
		if got := set.Selects(c, hostView); got != want {
			t.Errorf("%+v: selected is %t", c, got)
		}
	}
}
