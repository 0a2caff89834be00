// SPDX-License-Identifier: BSD-2-Clause

package pf

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"satld/traffic/redirect"
)

// The tables of all virtual addresses, by their kind in redirect.Virtual.
const (
	takenTable     = "satl_v_taken"
	forwardedTable = "satl_v_forwarded" // shared and watched ones
)

// clientPorts returns the ranges of ports from which a jail makes connections, without the sorted ports of servers.
func clientPorts(servers []uint16) (ranges []string) {
	first := redirect.FirstClientPort
	endBefore := func(port int) {
		if port > first {
			ranges = append(ranges, fmt.Sprintf("%d:%d", first, port-1))
		}
		first = max(first, port+1)
	}
	for _, port := range servers {
		endBefore(int(port))
	}
	endBefore(1 << 16)
	return ranges
}

// virtualTables returns the tables of a virtual pool: that of its endpoints and that of its
// addresses. The second is empty while the first is, which turns the rule off (see type pool).
func virtualTables(p redirect.VirtualPool) []table {
	if len(p.Endpoints) == 0 {
		p.Addrs = nil
	}
	return []table{{"satl_ve_" + p.ID(), texts(p.Endpoints)}, {"satl_va_" + p.ID(), texts(p.Addrs)}}
}

// kindTables returns the tables that the filter rules for virtual addresses use.
func kindTables(v redirect.Virtual) []table {
	if len(v.Taken)+len(v.Shared)+len(v.Watched) == 0 {
		return nil
	}
	return []table{{forwardedTable, texts(slices.Concat(v.Shared, v.Watched))}, {takenTable, texts(v.Taken)}}
}

func texts[T fmt.Stringer](values []T) (out []string) {
	for _, v := range values {
		out = append(out, v.String())
	}
	return out
}

// redirectVirtual adds the rules that redirect virtual addresses.
func redirectVirtual(translation *strings.Builder, v redirect.Virtual, host hostConfig) {
	if kindTables(v) != nil {
		// A stopping task still makes connections of its own, whose answers look like new ones here.
		for _, proto := range []string{"tcp", "udp"} {
			for _, ports := range clientPorts(v.ServerPorts) {
				fmt.Fprintf(translation, "no rdr on %s proto %s from any to <%s> port %s\n", host.group, proto, forwardedTable, ports)
			}
		}
	}
	for _, p := range v.Pools {
		t := virtualTables(p)
		from := []string{p.Bridge}
		if slices.ContainsFunc(v.Relayed, func(a netip.Addr) bool { return slices.Contains(p.Addrs, a) }) {
			from = entrances(p.Bridge) // the relay's interface is in the group of the ports
		}
		for _, on := range from {
			if p.Prefix.Addr().Is6() { // neighbour discovery
				fmt.Fprintf(translation, "no rdr on %s inet6 proto ipv6-icmp from %s to <%s>\n", on, p.Prefix, t[1].name)
			}
			fmt.Fprintf(translation, "rdr pass on %s %s from %s to <%s> tag %s -> <%s> round-robin\n", on, family(p.Prefix.Addr()), p.Prefix, t[1].name, tag, t[0].name)
		}
	}
}

// filterVirtual adds the rules for packets to virtual addresses that were not redirected. They
// must follow those that isolate the networks.
//
// A container answers a forwarded packet directly, so pf sees one half of the connection, which
// needs a sloppy state. It is kept briefly after the connection's end: until then, it would lead
// a new connection from the same port to the same container.
func filterVirtual(filter *strings.Builder, v redirect.Virtual, host hostConfig) {
	if kindTables(v) == nil {
		return
	}
	for _, direction := range []string{"in", "out"} {
		fmt.Fprintf(filter, "block return %s quick from any to <%s>\n", direction, takenTable)
	}
	fmt.Fprintf(filter, "pass quick on %s from <satl_inside> to <%s> flags any keep state (sloppy, tcp.closing 2, tcp.finwait 2, tcp.closed 2)\n", host.group, forwardedTable)
}
