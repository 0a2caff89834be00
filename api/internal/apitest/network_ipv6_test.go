// SPDX-License-Identifier: BSD-2-Clause

package apitest

import (
	"fmt"
	"testing"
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
