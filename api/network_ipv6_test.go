// SPDX-License-Identifier: BSD-2-Clause

package api

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	dockernet "github.com/docker/docker/api/types/network"

	"satld/network"
)

func TestOverlayAsksForIPv6(t *testing.T) {
	f := newNetworkFixture(t)
	for name, setting := range map[string]string{
		"flag":   `"EnableIPv6":true`,
		"option": `"Options":{"com.docker.network.enable_ipv6":"true"}`,
		"subnet": `"IPAM":{"Config":[{"Subnet":"fd00::/64","Gateway":"fd00::1"}]}`,
	} {
		f.must(t, 201, "POST", "/networks/create", fmt.Sprintf(`{"Name":%q,"Driver":"overlay",%s}`, name, setting))
		if !f.network(t, "/networks/"+name).EnableIPv6 {
			t.Errorf("%s does not enable IPv6", setting)
		}
	}
}

func TestFixedIPv6InOverlay(t *testing.T) {
	n := joinable{Network: network.Network{VNI: 4097, Subnet: netip.MustParsePrefix("10.89.1.0/24"), Subnet6: netip.MustParsePrefix("fd00::/64")}}
	for _, c := range []struct{ ip, ip6, want string }{
		{"", "fd00::10", "10.89.1.16 <nil>"},
		{"10.89.1.16", "fd00::10", "10.89.1.16 <nil>"},
		{"10.89.1.10", "fd00::10", "goes with 10.89.1.16"},
		{"", "fd00::110", "uses only fd00::/120"},
		{"", "fd00::1:0:0:10", "uses only fd00::/120"},
	} {
		e, err := n.endpoint(&dockernet.EndpointSettings{IPAMConfig: &dockernet.EndpointIPAMConfig{IPv4Address: c.ip, IPv6Address: c.ip6}})
		if got := fmt.Sprint(e.Wanted, err); !strings.Contains(got, c.want) {
			t.Errorf("%q and %q: got %s, want %s", c.ip, c.ip6, got, c.want)
		}
	}
}
