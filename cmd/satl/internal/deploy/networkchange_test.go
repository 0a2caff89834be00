// SPDX-License-Identifier: BSD-2-Clause

package deploy

import (
	"fmt"
	"strings"
	"testing"

	"github.com/docker/docker/api/types/network"
)

type options = map[string]string

func inSubnet(subnet string) *network.IPAM {
	return &network.IPAM{Config: []network.IPAMConfig{{Subnet: subnet}}}
}

func TestChangedSettings(t *testing.T) {
	const mtu = "com.docker.network.driver.mtu"
	plain := network.Summary{Driver: "overlay", IPAM: *inSubnet("10.1.0.0/24")}
	rich := network.Summary{Driver: "overlay", Internal: true, Attachable: true, EnableIPv6: true, Options: options{"encrypted": "", mtu: "1400"}}
	bridge := network.Summary{Driver: "bridge", Options: options{"com.docker.network.bridge.name": "br0"}}
	lan := network.Summary{Driver: "macvlan", EnableIPv6: true, Options: options{"parent": "bridge0"}, IPAM: network.IPAM{Config: []network.IPAMConfig{
		{Subnet: "192.0.2.0/24", Gateway: "192.0.2.1", AuxAddress: options{"nas": "192.0.2.9"}}, {Subnet: "2001:db8::/64", Gateway: "2001:db8::1"},
	}}}
	onLAN := func(option, value string) network.CreateOptions {
		o := options{"parent": "bridge0"}
		o[option] = value
		return network.CreateOptions{Driver: "macvlan", Options: o, IPAM: inSubnet("2001:DB8:0::/64")}
	}
	for name, c := range map[string]struct {
		have    network.Summary
		wanted  network.CreateOptions
		inStack bool
		want    string
	}{
		"unchanged":           {have: plain},
		"unchanged settings":  {have: rich, wanted: network.CreateOptions{Internal: true, Attachable: true, Options: options{"encrypted": "true", mtu: "1400", optionIPv6: "true"}}},
		"its subnet is named": {have: plain, wanted: network.CreateOptions{IPAM: inSubnet("10.1.0.0/24"), Options: options{optionIPv6: "false", optionAux: "a=10.1.0.9"}}},
		"a project's bridge":  {have: bridge, wanted: network.CreateOptions{Attachable: true}},
		"a stack's bridge":    {have: bridge, wanted: network.CreateOptions{Driver: "bridge", Options: bridge.Options}, inStack: true},
		"no longer a bridge":  {have: network.Summary{Driver: "overlay", Attachable: true}},
		"unchanged LAN":       {have: lan, wanted: onLAN(optionGateway, "192.0.2.1,2001:db8:0::1")},
		"a fixed address":     {have: lan, wanted: onLAN(optionAux, "nas=192.0.2.9,services.web=192.0.2.7")},

		"added":             {have: plain, wanted: network.CreateOptions{Internal: true, Attachable: true, Options: options{"encrypted": "", optionIPv6: "true"}}, want: "internal attachable enable_ipv6 driver_opts.encrypted"},
		"removed":           {have: rich, inStack: true, want: "internal attachable enable_ipv6 driver_opts." + mtu + " driver_opts.encrypted"},
		"encrypted bridge":  {have: bridge, wanted: network.CreateOptions{Attachable: true, Options: options{"encrypted": ""}}, want: "driver_opts.encrypted"},
		"driver":            {have: lan, want: "driver"},
		"bridge to overlay": {have: bridge, wanted: network.CreateOptions{Attachable: true}, inStack: true, want: "driver"},
		"subnet":            {have: plain, wanted: network.CreateOptions{IPAM: inSubnet("10.2.0.0/24")}, want: "ipam.config.*.subnet"},
		"IPAM driver":       {have: plain, wanted: network.CreateOptions{IPAM: &network.IPAM{Driver: "dhcp"}}, want: "ipam.driver"},
		"parent":            {have: lan, wanted: onLAN("parent", "bridge1"), want: "driver_opts.parent"},
		"gateway":           {have: lan, wanted: onLAN(optionGateway, "192.0.2.254"), want: "ipam.config.*.gateway"},
		"range":             {have: lan, wanted: onLAN(optionRange, "192.0.2.64/28"), want: "ipam.config.*.ip_range"},
		"another machine":   {have: lan, wanted: onLAN(optionAux, "printer=192.0.2.8"), want: "ipam.config.*.aux_addresses"},
	} {
		if c.wanted.Driver == "" {
			c.wanted.Driver = "overlay"
		}
		if got := strings.Join(changedSettings(c.have, c.wanted, !c.inStack), " "); got != c.want {
			t.Errorf("%s: %q, want %q", name, got, c.want)
		}
	}
}

func TestAdviceForAChangedNetwork(t *testing.T) {
	var said strings.Builder
	p := &Plan{name: "shop", compose: true, daemon: Daemon{Err: &said}}
	have := network.Summary{Name: "shop_back", Driver: "overlay", IPAM: *inSubnet("10.1.0.0/24")}
	for subnet, step := range map[string]string{"": "'name: shop_back-2'", "10.2.0.0/24": "'name: shop_back-2'", "10.1.0.0/16": "`satl compose -p shop down`"} {
		err := p.checkOwnNetwork("back", have, network.CreateOptions{Driver: "overlay", Internal: true, IPAM: inSubnet(subnet)})
		if text := fmt.Sprint(err); !strings.HasPrefix(text, "networks.back.internal: ") || !strings.Contains(text, step) {
			t.Errorf("subnet %q: %v", subnet, err)
		}
	}
	err := p.checkOwnNetwork("back", have, network.CreateOptions{Driver: "overlay", Labels: options{"team": "a"}})
	if err != nil || !strings.Contains(said.String(), "label team") {
		t.Errorf("a new label: %v, and %q", err, &said)
	}
}
