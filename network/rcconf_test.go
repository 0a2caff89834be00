// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"context"
	"net/netip"
	"strings"
	"testing"
	"testing/fstest"

	"satld/internal/host/bsdsys"
	"satld/internal/host/command"
)

func addressed(name string) bsdsys.Interface {
	return bsdsys.Interface{Name: name, Ether: "58:9c:fc:00:00:01", Inet: []netip.Prefix{netip.MustParsePrefix("192.0.2.5/24")}}
}

func TestBridgeKeepsTheCardsSettings(t *testing.T) {
	for _, c := range []struct{ card, conf, kept, moved string }{
		{"em0", "ifconfig_em0: inet 192.0.2.5 netmask 255.255.255.0\ndefaultrouter: 192.0.2.1\nifconfig_em01: DHCP", "", "inet 192.0.2.5 netmask 255.255.255.0"},
		{"em0", "ifconfig_em0: DHCP -tso mtu 9000", "-tso mtu 9000 ", "SYNCDHCP"},
		{"wan", "ifconfig_em0_name: wan\nifconfig_wan: syncdhcp", "", "SYNCDHCP"},
		{"lagg0", "cloned_interfaces: lagg0\nifconfig_em0: up\nifconfig_lagg0: laggproto lacp laggport em0\n  laggport em1 192.0.2.5/24 up", "laggproto lacp laggport em0 laggport em1 ", "inet 192.0.2.5/24"},
		{"vlan20", "cloned_interfaces: vlan20\nifconfig_vlan20: inet 192.0.2.5/24 vlan 20 vlandev em0", "vlan 20 vlandev em0 ", "inet 192.0.2.5/24"},
		{"em0.20", "vlans_em0: 20\nifconfig_em0_20: DHCP\ncreate_args_em0_20: mtu 1400", "", "SYNCDHCP"},
	} {
		want := "sysrc cloned_interfaces+=bridge0 create_args_bridge0='ether 58:9c:fc:00:00:01' " +
			"ifconfig_" + rcName(c.card) + "='" + c.kept + portSettings + "' ifconfig_bridge0='" + c.moved + " addm " + c.card + " up'"
		if got, err := parseRCConf(c.conf).bridgeLines("bridge0", addressed(c.card)); got != want || err != nil {
			t.Errorf("%s:\n got %s, %v\nwant %s", c.conf, got, err, want)
		}
	}
}

func TestNoLinesForSettingsThatWouldBeLost(t *testing.T) {
	const plain = "ifconfig_em0: inet 192.0.2.5/24\n"
	for conf, obstacle := range map[string]string{
		"":                       "do not come from ifconfig_em0",
		"ifconfig_DEFAULT: DHCP": "ifconfig_DEFAULT",
		"ifconfig_em0: WPA DHCP": `"WPA"`,
		"ifconfig_em0: inet 192.0.2.5/24 vhid 1 pass x":      `"vhid"`,
		"ifconfig_em0: DHCP media a';reboot":                 `"media"`,
		plain + "ifconfig_em0_alias0: inet 192.0.2.6/32":     "ifconfig_em0_alias0",
		plain + "ifconfig_em0_ipv6: inet6 accept_rtadv":      "ifconfig_em0_ipv6",
		plain + "vlans_em0: 20":                              "vlans_em0",
		plain + "ifconfig_vlan5: vlan 5 vlandev em0":         "ifconfig_vlan5",
		plain + "route_gw: -host 198.51.100.1 -iface em0":    "route_gw",
		plain + "ipv6_defaultrouter: fe80::1%em0":            "ipv6_defaultrouter",
		plain + "ifconfig_bridge0: inet 203.0.113.1/24 up\n": "ifconfig_bridge0",
	} {
		if got, err := parseRCConf(conf).bridgeLines("bridge0", addressed("em0")); got != "" || err == nil || !strings.Contains(err.Error(), obstacle) {
			t.Errorf("%s: got %q and %v, want an error about %s", conf, got, err, obstacle)
		}
	}
	if got, err := parseRCConf("ifconfig_em0_20: DHCP").vlanLines("bridge20", "em0", 20); err == nil {
		t.Errorf("the settings of a VLAN are replaced: %s", got)
	}
	sysrc := func(context.Context, command.Command) (string, error) { return plain, nil }
	for _, file := range []string{"etc/rc.conf.d/netif", "etc/start_if.em0", "etc/dhclient.conf"} {
		root := fstest.MapFS{file: {Data: []byte(`interface "em0" { }`)}}
		if _, err := readRCConf(t.Context(), sysrc, root, "em0"); err == nil || !strings.Contains(err.Error(), file) {
			t.Errorf("%s: %v", file, err)
		}
	}
}

// Whatever rc.conf has, it cannot end the quotes of the command.
func FuzzRCConf(f *testing.F) {
	f.Add("ifconfig_em0: laggport em1 inet 192.0.2.5/24\n up\nhostname: a'b")
	f.Fuzz(func(t *testing.T, listing string) {
		lines, err := parseRCConf(listing).bridgeLines("bridge0", addressed("em0"))
		if err == nil && (strings.Count(lines, "'") != 6 || strings.ContainsAny(lines, "\n$`\"\\;")) {
			t.Errorf("unsafe command: %s", lines)
		}
	})
}
