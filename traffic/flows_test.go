// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"net/netip"
	"slices"
	"testing"

	"satld/traffic/redirect"
)

// A look-up reads the pools of one port, however many ports have changed.
func TestLookupReadsOnePort(t *testing.T) {
	var rules redirect.Rules
	for port := uint16(1); port <= 300; port++ {
		for _, proto := range []string{"tcp", "udp"} {
			to := netip.AddrPortFrom(netip.MustParseAddr("10.88.0.2"), port)
			rules.Pools = append(rules.Pools, redirect.Pool{Port: redirect.Port{Proto: proto, Published: port}, Endpoints: []netip.AddrPort{to}})
		}
	}
	pools := indexPools(rules, rules.Pools)
	for _, p := range rules.Pools {
		if got, read := pools.endpoints(p.Key()), len(pools[p.Published]); read != 2 || !slices.Equal(got, p.Endpoints) {
			t.Fatalf("%s: %v from %d pools, want %v from 2", p.Key(), got, read, p.Endpoints)
		}
	}
	if n := len(indexPools(rules, rules.Pools[:1])); n != 1 {
		t.Errorf("a change of one port indexes %d", n)
	}
}
