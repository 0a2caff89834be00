// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"bufio"
	"fmt"
	"maps"
	"net"
	"net/netip"
	"slices"
	"strings"
)

// frame is a forwarding entry of a tunnel on FreeBSD: frames for a hardware address
// go to a node. If to is invalid, the entry is to be removed.
type frame struct {
	mac string
	to  netip.Addr
}

// framer sets or removes an entry of a tunnel, which ifconfig(8) cannot do. It
// replaces an existing entry, and ignores that one to remove is missing.
type framer func(tunnel string, f frame) error

// parseFrames parses net.link.vxlan.N.ftable.dump, one entry a line:
//
//	S 0x02 02:42:0A:59:01:08       192.0.2.2 00001213
func parseFrames(text string) map[string]netip.Addr {
	out := make(map[string]netip.Addr)
	for lines := bufio.NewScanner(strings.NewReader(text)); lines.Scan(); {
		f := strings.Fields(lines.Text())
		if len(f) < 4 {
			continue
		}
		mac, err := net.ParseMAC(f[2])
		to, addrErr := netip.ParseAddr(f[3])
		if err == nil && addrErr == nil {
			out[mac.String()] = to
		}
	}
	return out
}

// frameChanges returns what turns the entries in has into want, removals first.
func frameChanges(has, want map[string]netip.Addr) (out []frame) {
	for _, mac := range slices.Sorted(maps.Keys(has)) {
		if _, wanted := want[mac]; !wanted {
			out = append(out, frame{mac: mac})
		}
	}
	for _, mac := range slices.Sorted(maps.Keys(want)) {
		if has[mac] != want[mac] {
			out = append(out, frame{mac, want[mac]})
		}
	}
	return out
}

// port is where a bridge sends frames for a hardware address.
type port struct {
	name   string
	static bool
}

// parseBridgeAddrs parses `ifconfig BRIDGE addr`, one address a line:
//
//	02:42:0a:59:01:08 Vlan1 sx0123456789 0 flags=1<STATIC>
func parseBridgeAddrs(text string) map[string]port {
	out := make(map[string]port)
	for lines := bufio.NewScanner(strings.NewReader(text)); lines.Scan(); {
		f := strings.Fields(lines.Text())
		if len(f) < 3 {
			continue
		}
		if mac, err := net.ParseMAC(f[0]); err == nil {
			out[mac.String()] = port{f[2], slices.Contains(flagsIn(lines.Text()), "STATIC")}
		}
	}
	return out
}

// bridgeAddrs returns the arguments of ifconfig that make want the bridge's static
// addresses at the tunnel. A static address at another port must be removed first;
// a learned one is replaced.
func bridgeAddrs(has map[string]port, want map[string]netip.Addr, tunnel string) (out [][]string) {
	for _, mac := range slices.Sorted(maps.Keys(has)) {
		_, wanted := want[mac]
		if p := has[mac]; p.static && (p.name == tunnel) != wanted {
			out = append(out, []string{"deladdr", mac})
		}
	}
	for _, mac := range slices.Sorted(maps.Keys(want)) {
		if has[mac] != (port{tunnel, true}) {
			out = append(out, []string{"static", tunnel, mac})
		}
	}
	return out
}

// parseARP parses `arp -an` and returns the published entries, for which the host
// answers ARP requests.
//
//	? (10.89.1.8) at 02:42:0a:59:01:08 on sb0123456789 permanent published [bridge]
func parseARP(text string) map[netip.Addr]string {
	out := make(map[netip.Addr]string)
	for lines := bufio.NewScanner(strings.NewReader(text)); lines.Scan(); {
		f := strings.Fields(lines.Text())
		if len(f) < 4 || f[2] != "at" || !slices.Contains(f, "published") {
			continue
		}
		if addr, err := netip.ParseAddr(strings.Trim(f[1], "()")); err == nil {
			out[addr] = f[3]
		}
	}
	return out
}

// parseNDP parses `ndp -an` and returns the proxy entries of a bridge, for which the
// host answers neighbour solicitations.
//
//	fd00:1::8    02:42:0a:59:01:08 sb0123456789 permanent R p
func parseNDP(text, bridge string) map[netip.Addr]string {
	out := make(map[netip.Addr]string)
	for line := range strings.Lines(text) {
		f := strings.Fields(line)
		if len(f) < 6 || f[2] != bridge || !strings.Contains(f[5], "p") {
			continue
		}
		if addr, err := netip.ParseAddr(f[0]); err == nil {
			out[addr] = f[1]
		}
	}
	return out
}

// neighbourChanges returns the addresses whose entries must be deleted, and the input
// of arp(8) or ndp(8) that adds the missing ones with a flag.
func neighbourChanges(has, want map[netip.Addr]string, flag string) (gone []string, lines string) {
	for _, addr := range slices.SortedFunc(maps.Keys(want), netip.Addr.Compare) {
		if has[addr] != want[addr] {
			lines += fmt.Sprintf("%s %s %s\n", addr, want[addr], flag)
		}
	}
	for addr := range has {
		if want[addr] == "" {
			gone = append(gone, addr.String())
		}
	}
	slices.Sort(gone)
	return gone, lines
}
