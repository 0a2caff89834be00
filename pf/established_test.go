// SPDX-License-Identifier: BSD-2-Clause

package pf

import (
	"net/netip"
	"testing"

	"satld/traffic/redirect"
)

func TestEstablished(t *testing.T) {
	listing := ""
	for _, state := range []string{
		"10.89.0.2:80 (192.0.2.1:8080) <- 192.0.2.9:1 ESTABLISHED:ESTABLISHED",
		"10.89.0.1:5000 (192.0.2.9:1) -> 10.89.0.2:80 ESTABLISHED:ESTABLISHED", // the same connection
		"10.89.0.2:80 (192.0.2.1:8080) <- 192.0.2.9:2 FIN_WAIT_2:FIN_WAIT_2",
		"10.89.0.2:80 (192.0.2.1:8080) <- 192.0.2.9:3 CLOSED:SYN_SENT",
		"192.0.2.1:22 <- 192.0.2.9:4 ESTABLISHED:ESTABLISHED",
		"198.51.100.1:8080 <- 10.89.0.2:5 ESTABLISHED:ESTABLISHED", // to another host
	} {
		listing += "all tcp " + state + "\n   id: 01 creatorid: 8\n"
	}
	pools, local := []redirect.Pool{{Port: redirect.Port{Proto: "tcp", Published: 8080, Target: 80}}}, []netip.Addr{netip.MustParseAddr("192.0.2.1")}
	if n := established(parseStates(listing), func(c redirect.Connection) bool { return c.Through(pools, local) }); n != 1 {
		t.Errorf("%d connections through the port, want 1", n)
	}
}
