// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"context"
	"fmt"
	"io/fs"
	"maps"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"satld/internal/host/bsdsys"
	"satld/internal/host/command"
)

// portSettings are those of the interface that becomes a bridge's member. The bridge would otherwise switch these
// offloads off and on as jails come and go, and many cards drop their link for that.
const portSettings = "up -txcsum -txcsum6 -rxcsum -rxcsum6 -tso -lro"

// rcConf has the variables that rc.conf(5) sets. A wrong change takes the host off the network at its next boot,
// so its methods return commands only for settings that they understand completely. Their errors name the obstacle.
type rcConf map[string]string

// readRCConf reads the settings of a host with that root directory. It fails if files that sysrc(8) does not edit
// may configure the card too.
func readRCConf(ctx context.Context, run command.Runner, root fs.FS, card string) (rcConf, error) {
	others := []string{"etc/start_if." + card}
	for _, service := range []string{"network", "netif", "routing", "dhclient"} {
		others = append(others, "etc/rc.conf.d/"+service, "usr/local/etc/rc.conf.d/"+service)
	}
	for _, file := range others {
		if _, err := fs.Stat(root, file); err == nil {
			return nil, fmt.Errorf("/%s may configure %s too", file, card)
		}
	}
	if text, err := fs.ReadFile(root, "etc/dhclient.conf"); err == nil && mentions(string(text), card) {
		return nil, fmt.Errorf("/etc/dhclient.conf names %s", card)
	}
	listing, err := run(ctx, command.New("sysrc", "-a"))
	if err != nil {
		return nil, fmt.Errorf("rc.conf is unreadable: %w", err)
	}
	return parseRCConf(listing), nil
}

var rcVariable = regexp.MustCompile(`^(\w+):(?: (.*))?$`)

// parseRCConf parses the output of `sysrc -a`. A value may have several lines.
func parseRCConf(listing string) rcConf {
	conf, name := rcConf{}, ""
	for line := range strings.SplitSeq(listing, "\n") {
		if m := rcVariable.FindStringSubmatch(line); m != nil {
			name, conf[m[1]] = m[1], m[2]
		} else if name != "" && line != "" {
			conf[name] += " " + line
		}
	}
	return conf
}

// bridgeLines returns the command that writes a bridge around an interface into rc.conf. The bridge takes the card's
// addresses, and its MAC address, which the router and the DHCP server may know the host by. The card keeps the rest.
func (c rcConf) bridgeLines(bridge string, card bsdsys.Interface) (string, error) {
	own := "ifconfig_" + rcName(card.Name)
	if err := c.checkUnused(bridge); err != nil {
		return "", err
	}
	if err := c.checkUnused(card.Name, own, own+"_descr", "create_args_"+rcName(card.Name)); err != nil {
		return "", err
	}
	if _, set := c[own]; !set && c["ifconfig_DEFAULT"] != "" {
		return "", fmt.Errorf("ifconfig_DEFAULT configures %s", card.Name)
	}
	kept, moved, err := splitAddresses(strings.Fields(c[own]))
	if err != nil {
		return "", fmt.Errorf("%s %w", own, err)
	}
	if len(moved) == 0 && len(card.Inet)+len(card.Inet6) > 0 {
		return "", fmt.Errorf("the addresses of %s do not come from %s", card.Name, own)
	}
	return fmt.Sprintf("sysrc cloned_interfaces+=%s create_args_%[1]s='ether %s' %s='%s' ifconfig_%[1]s='%[5]s'", bridge, card.Ether,
		own, strings.Join(append(kept, portSettings), " "), strings.Join(append(moved, "addm", card.Name, "up"), " ")), nil
}

// vlanLines returns the command that writes a new VLAN of a card, and a bridge around it, into rc.conf.
func (c rcConf) vlanLines(bridge, card string, tag int) (string, error) {
	if err := c.checkUnused(bridge); err != nil {
		return "", err
	}
	if err := c.checkUnused(fmt.Sprintf("%s.%d", card, tag)); err != nil {
		return "", err
	}
	return fmt.Sprintf("sysrc vlans_%s+=%d ifconfig_%[1]s_%[2]d=up cloned_interfaces+=%s ifconfig_%[3]s='addm %s.%[2]d up'", rcName(card), tag, bridge, card), nil
}

// checkUnused returns an error if a variable other than the given ones is about an interface: an alias, IPv6, a route,
// or a VLAN on top of it, whose frames a bridge would take. Variables that only create the interface do not count.
func (c rcConf) checkUnused(iface string, except ...string) error {
	for _, name := range slices.Sorted(maps.Keys(c)) {
		if slices.Contains(except, name) {
			continue
		}
		creates := name == "cloned_interfaces" || strings.HasPrefix(name, "vlans_") || strings.HasSuffix(name, "_name")
		if strings.Contains(name+"_", "_"+rcName(iface)+"_") || !creates && mentions(c[name], iface) {
			return fmt.Errorf("%s is about %s too", name, iface)
		}
	}
	return nil
}

// mentions reports whether a text has the name of an interface, or of one of its VLANs.
func mentions(text, iface string) bool {
	return regexp.MustCompile(`\b` + regexp.QuoteMeta(iface) + `\b`).MatchString(text)
}

// Words of ifconfig(8), and of /etc/network.subr.
var (
	addressOption = regexp.MustCompile(`^(inet|netmask|broadcast)$`)
	linkOption    = regexp.MustCompile(`^(laggproto|laggport|lagghash|vlan|vlandev|vlanproto|vlanpcp|mtu|media|mediaopt|ether)$`)
	linkFlag      = regexp.MustCompile(`^(-(rxcsum6?|txcsum6?|tso[46]?|lro)|-?(vlanhw[a-z]+|wol[a-z_]*|lacp_[a-z_]+|use_flowid|promisc))$`)
	dhcpWord      = regexp.MustCompile(`(?i)^(sync|nosync)?dhcp$`)
	plainArgument = regexp.MustCompile(`^[\w.:/,-]+$`)
)

// splitAddresses divides the words of a variable ifconfig_CARD into those for the card, and those that give it its IPv4 address.
func splitAddresses(words []string) (kept, moved []string, err error) {
	dhcp := false
	for i := 0; i < len(words); i++ {
		word := words[i]
		hasArgument := i+1 < len(words) && plainArgument.MatchString(words[i+1])
		switch {
		case word == "up":
		case dhcpWord.MatchString(word):
			dhcp = true
		case linkFlag.MatchString(word):
			kept = append(kept, word)
		case isIPv4(word):
			moved = append(moved, "inet", word)
		case addressOption.MatchString(word) && hasArgument:
			moved = append(moved, word, words[i+1])
			i++
		case linkOption.MatchString(word) && hasArgument:
			kept = append(kept, word, words[i+1])
			i++
		default:
			return nil, nil, fmt.Errorf("has %q", word)
		}
	}
	if dhcp {
		// With DHCP, dhclient(8) starts only when devd(8) sees the link of an Ethernet card. It also sets the default route.
		moved = append(moved, "SYNCDHCP")
	}
	return kept, moved, nil
}

// isIPv4 reports whether a word is an IPv4 address, with or without the length of its prefix.
func isIPv4(word string) bool {
	if prefix, err := netip.ParsePrefix(word); err == nil {
		return prefix.Addr().Is4()
	}
	addr, err := netip.ParseAddr(word)
	return err == nil && addr.Is4()
}

// rcName returns an interface's name as it appears in the variables of rc.conf.
func rcName(name string) string {
	return strings.NewReplacer(".", "_", "-", "_", "/", "_", "+", "_").Replace(name)
}
