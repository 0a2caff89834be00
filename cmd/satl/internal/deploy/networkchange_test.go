// SPDX-License-Identifier: BSD-2-Clause

package deploy

import (
	"strings"
	"testing"

	"github.com/docker/docker/api/types/network"
)

func TestChangedSettings(t *testing.T) {
	have := network.Summary{Driver: "macvlan", Options: map[string]string{"parent": "bridge0"}, IPAM: network.IPAM{Config: []network.IPAMConfig{
		{Subnet: "192.0.2.0/24", Gateway: "192.0.2.1"}, {Subnet: "2001:db8::/64", Gateway: "2001:db8::1"},
	}}}
	for _, c := range []struct {
		driver, subnet, option, value, want string
	}{
		{"macvlan", "192.0.2.0/24", "parent", "bridge0", ""},
		{"macvlan", "2001:DB8:0::/64", "gateway", "192.0.2.1,2001:db8:0::1", ""},
		{"macvlan", "192.0.3.0/24", "parent", "bridge1", "subnet parent"},
		{"macvlan", "192.0.2.0/24", "gateway", "192.0.2.254", "gateway"},
		{"macvlan", "192.0.2.0/24", "ip_range", "192.0.2.64/28", "ip_range"},
		{"", "192.0.2.0/24", "parent", "bridge0", "driver"},
	} {
		wanted := network.CreateOptions{Driver: c.driver, Options: map[string]string{c.option: c.value}, IPAM: &network.IPAM{Config: []network.IPAMConfig{{Subnet: c.subnet}}}}
		if got := strings.Join(changedSettings(have, wanted), " "); got != c.want {
			t.Errorf("%+v: %q", c, got)
		}
	}
	if got := changedSettings(network.Summary{Driver: "overlay", IPAM: have.IPAM}, network.CreateOptions{}); len(got) > 0 {
		t.Errorf("a network without settings: %q", got)
	}
}
