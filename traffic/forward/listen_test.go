// SPDX-License-Identifier: BSD-2-Clause

package forward

import (
	"net/netip"
	"slices"
	"testing"

	"satld/traffic/redirect"
)

// A failed attempt there would be reported as another process of the host.
func TestPort53OfGatewaysIsLeftToTheResolver(t *testing.T) {
	gateway, lan := netip.MustParseAddr("10.88.0.1"), netip.MustParseAddr("192.0.2.10")
	f := &Forwarder{addrs: []netip.Addr{gateway, lan}, rules: redirect.Rules{Subnets: []redirect.Subnet{{Prefix: netip.MustParsePrefix("10.88.0.0/20")}}}}
	for port, want := range map[uint16][]netip.Addr{53: {loopback, lan}, 80: {loopback, gateway, lan}} {
		p := &pool{key: redirect.Key{Proto: "tcp", HostIP: netip.IPv4Unspecified(), Published: port}}
		if got := f.addrsOf(p); !slices.Equal(got, want) {
			t.Errorf("port %d is served on %v, want %v", port, got, want)
		}
	}
}
