// SPDX-License-Identifier: BSD-2-Clause

package admit

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	dockernet "github.com/docker/docker/api/types/network"

	"satld/cluster/networkops"
	"satld/network"
)

func TestFixedIPv6InOverlay(t *testing.T) {
	n := networkops.Joinable{Network: network.Network{VNI: 4097, Subnet: netip.MustParsePrefix("10.89.1.0/24"), Subnet6: netip.MustParsePrefix("fd00::/64")}}
	for _, c := range []struct{ ip, ip6, want string }{
		{"", "fd00::10", "10.89.1.16 <nil>"},
		{"10.89.1.16", "fd00::10", "10.89.1.16 <nil>"},
		{"10.89.1.10", "fd00::10", "goes with 10.89.1.16"},
		{"", "fd00::110", "uses only fd00::/120"},
		{"", "fd00::1:0:0:10", "uses only fd00::/120"},
	} {
		e, err := Endpoint(n, &dockernet.EndpointSettings{IPAMConfig: &dockernet.EndpointIPAMConfig{IPv4Address: c.ip, IPv6Address: c.ip6}})
		if got := fmt.Sprint(e.Wanted, err); !strings.Contains(got, c.want) {
			t.Errorf("%q and %q: got %s, want %s", c.ip, c.ip6, got, c.want)
		}
	}
}
