// SPDX-License-Identifier: BSD-2-Clause

package pf

import (
	"fmt"
	"slices"
	"strings"

	"satld/network"
	"satld/traffic/redirect"
)

// entrances returns the interfaces on which packets of a network's tasks arrive.
func entrances(bridge string) []string { return []string{bridge, network.PortGroup(bridge)} }

// internalBridges returns the bridges of the internal networks. subnets are sorted by bridge.
func internalBridges(subnets []redirect.Subnet) (bridges []string) {
	for _, s := range subnets {
		if s.Internal {
			bridges = append(bridges, s.Bridge)
		}
	}
	return slices.Compact(bridges)
}

// isolate adds the rules that separate networks, as package nft does. Only answers and
// redirected connections may enter a network. Packets from our other networks, and from
// neighbours of the host that have added a route, are dropped. Nothing may leave an
// internal network.
//
// Redirected packets pass before the inbound rules, so outbound rules keep them in an internal network.
// Packets arrive on a bridge's ports if they are addressed to one, or if
// net.link.bridge.pfil_member is set. The tables have addresses of both families.
func isolate(tables, filter *strings.Builder, subnets []redirect.Subnet, host hostConfig) {
	if len(subnets) == 0 {
		return
	}
	var inside, internal []string
	for _, s := range subnets {
		inside = append(inside, tasksOf(s)...)
		if s.Internal {
			internal = append(internal, tasksOf(s)...)
		}
	}
	fmt.Fprintf(tables, "table <satl_inside> const { %s }\n", strings.Join(inside, ", "))
	fmt.Fprintf(filter, "block drop in quick on ! %s from any to <satl_inside>\n", host.group)
	if i := slices.IndexFunc(subnets, func(s redirect.Subnet) bool { return s.Underlay.IsValid() }); i >= 0 {
		for _, group := range []string{host.group, "wg"} { // only our WireGuard interfaces are in both
			fmt.Fprintf(filter, "block drop in quick on ! %s inet from any to %s\n", group, subnets[i].Underlay)
		}
		fmt.Fprintf(filter, "pass quick on wg inet proto udp from %s to %[1]s no state\n", subnets[i].Underlay)
	}
	for first, end := 0, 0; first < len(subnets); first = end {
		bridge := subnets[first].Bridge
		for end < len(subnets) && subnets[end].Bridge == bridge {
			end++
		}
		if others := slices.Concat(inside[:2*first], inside[2*end:]); len(others) > 0 {
			fmt.Fprintf(tables, "table <satl_x_%s> const { %s }\n", bridge, strings.Join(others, ", "))
			for _, on := range entrances(bridge) {
				fmt.Fprintf(filter, "block drop in quick on %s from any to <satl_x_%s>\n", on, bridge)
			}
		}
		if subnets[first].Internal {
			fmt.Fprintf(tables, "table <satl_i_%s> const { %s }\n", bridge, strings.Join(inside[2*first:2*end], ", "))
			fmt.Fprintf(tables, "table <satl_l_%s> const { %s }\n", bridge, strings.Join(onLink(subnets[first:end]), ", "))
		} else if len(internal) > 0 {
			fmt.Fprintf(filter, "block drop out quick on %s from <satl_internal> to any\n", bridge)
		}
	}
	if len(internal) > 0 {
		fmt.Fprintf(tables, "table <satl_internal> const { %s }\n", strings.Join(internal, ", "))
		fmt.Fprintf(filter, "block drop out quick on ! %s from <satl_internal> to any\n", host.group)
	}
	if hasIPv6(subnets) {
		// Unlike ARP, neighbour discovery passes through pf. It may use link-local addresses, which
		// the next rules would block. The rules above keep it from crossing networks.
		fmt.Fprintf(filter, "pass quick on %s inet6 proto ipv6-icmp from any to any icmp6-type { neighbrsol, neighbradv } no state\n", host.group)
	}
	for _, bridge := range internalBridges(subnets) {
		for _, on := range entrances(bridge) { // a forged source would pass the outbound rules
			fmt.Fprintf(filter, "block drop in quick on %s from ! <satl_i_%s> to ! <satl_i_%[2]s>\n", on, bridge)
			// So would a source that a nat rule of the host has translated.
			fmt.Fprintf(filter, "block drop in quick on %s from any to ! <satl_l_%s>\n", on, bridge)
		}
	}
	for _, s := range subnets {
		if s.Internal {
			fmt.Fprintf(filter, "block drop out quick on %s %s from ! %s to any\n", s.Bridge, family(s.Prefix.Addr()), s.Prefix)
		}
	}
}

// onLink returns the table entries for what a network's tasks reach without a router.
func onLink(subnets []redirect.Subnet) (entries []string) {
	for _, s := range subnets {
		if entries = append(entries, s.Prefix.String()); s.Prefix.Addr().Is4() {
			entries = append(entries, "224.0.0.0/4", "255.255.255.255")
		} else {
			entries = append(entries, "ff00::/8", "fe80::/10")
		}
	}
	return entries
}

// tasksOf returns the table entries for a subnet without the bridge's own address.
func tasksOf(s redirect.Subnet) []string {
	return []string{s.Prefix.String(), "!" + s.Gateway().String()}
}
