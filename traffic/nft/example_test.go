// SPDX-License-Identifier: BSD-2-Clause

package nft

import (
	"fmt"
	"net/netip"

	"satld/traffic/redirect"
)

// The rules for a pool with two endpoints: they take turns.
func Example_plan() {
	table := plan(redirect.Rules{Pools: []redirect.Pool{{
		Port:      redirect.Port{Proto: "tcp", Published: 8080, Target: 80},
		Endpoints: []netip.AddrPort{netip.MustParseAddrPort("10.88.0.2:80"), netip.MustParseAddrPort("10.88.0.3:80")},
	}}}, "", ipv4)
	for e := range table.elements {
		fmt.Println(e.set.name+":", e)
	}
	for _, r := range table.rules() {
		fmt.Println(r.chain+":", r.text)
	}
	// Unordered output:
	// port_pools: 6 . 8080 : goto port_tcp_8080
	// port_guards: 6 . 8080 : jump guard_redirected
	// port_tcp_8080: meta l4proto 6 numgen inc mod 2 < 1 dnat to 10.88.0.2:80
	// port_tcp_8080: meta l4proto 6 dnat to 10.88.0.3:80
}
