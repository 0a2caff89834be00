// SPDX-License-Identifier: BSD-2-Clause

package listening

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"satld/internal/host/sockets"
	"satld/traffic/redirect"
)

func TestCompare(t *testing.T) {
	const probed = 9000
	for _, c := range []struct{ name, published, servers, want string }{
		{"open", "tcp/80 udp/53", "tcp/0.0.0.0:80 udp/10.0.0.2:53", ""},
		{"both families", "tcp/80", "tcp/[::]:80", ""},
		{"a socket for each family", "tcp/80", "tcp6/[::]:80 tcp/0.0.0.0:80", ""},
		{"wrong port", "tcp/80", "tcp/127.0.0.1:2019 tcp/0.0.0.0:9000 tcp6/[::]:9000 tcp/0.0.0.0:40000", "[{tcp 80 80 0}] false [9000]"},
		{"wrong protocol", "udp/53", "tcp/0.0.0.0:53 udp/0.0.0.0:20000", "[{udp 53 53 0}] false []"},
		{"loopback", "tcp/80", "tcp/127.0.0.1:80 tcp6/[::1]:80", "[{tcp 80 80 1}] false []"},
		{"IPv6", "udp/53", "udp6/[::]:53 udp/127.0.0.1:53", "[{udp 53 53 2}] false []"},
		{"one is unused", "tcp/80 tcp/443", "tcp/0.0.0.0:80 tcp/0.0.0.0:9000", "[{tcp 443 443 0}] true []"},
		{"one is wrong", "tcp/80 tcp/443", "tcp/0.0.0.0:80 tcp/0.0.0.0:8443", "[{tcp 443 443 0}] true [8443]"},
		{"the mistake comes first", "tcp/80 tcp/443", "tcp/127.0.0.1:443", "[{tcp 443 443 1} {tcp 80 80 0}] false []"},
		{"a range", "tcp/21 tcp/30000 tcp/30001 tcp/30002", "tcp/0.0.0.0:21", ""},
		{"only a range", "udp/5000 udp/5001 udp/5002 udp/5003", "", ""},
		{"a range on loopback", "tcp/1 tcp/2 tcp/3", "tcp/127.0.0.1:2", "[{tcp 2 2 1}] false []"},
		{"SCTP is not listed", "sctp/80", "", ""},
	} {
		var published []redirect.Port
		for _, text := range strings.Fields(c.published) {
			proto, port, _ := strings.Cut(text, "/")
			n := netip.MustParseAddrPort("0.0.0.0:" + port).Port()
			published = append(published, redirect.Port{Proto: proto, Published: n, Target: n})
		}
		var servers []sockets.Server
		for _, text := range strings.Fields(c.servers) {
			proto, addr, _ := strings.Cut(text, "/")
			proto, only := strings.CutSuffix(proto, "6")
			servers = append(servers, sockets.Server{Proto: proto, Addr: netip.MustParseAddrPort(addr), IPv6Only: only})
		}
		var got string
		if r := Compare(published, []uint16{probed}, servers); r != nil {
			got = fmt.Sprint(r.Closed, r.Some, r.Instead)
		}
		if got != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}
