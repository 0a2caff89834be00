// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"maps"
	"net"
	"net/netip"
	"slices"
	"strings"

	"satld/internal/host/bsdsys"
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
	for line := range strings.Lines(text) {
		f := strings.Fields(line)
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

// bridgeAddrs returns the settings that make want the bridge's static
// addresses at the tunnel. A static address at another port must be removed first;
// a learned one is replaced.
func bridgeAddrs(has map[string]bsdsys.BridgeAddr, want map[string]netip.Addr, tunnel string) (out []bsdsys.Setting) {
	for _, mac := range slices.Sorted(maps.Keys(has)) {
		_, wanted := want[mac]
		if p := has[mac]; p.Static && (p.Port == tunnel) != wanted {
			out = append(out, bsdsys.Setting{Op: bsdsys.DeleteStatic, MAC: mac})
		}
	}
	for _, mac := range slices.Sorted(maps.Keys(want)) {
		if has[mac] != (bsdsys.BridgeAddr{Port: tunnel, Static: true}) {
			out = append(out, bsdsys.Setting{Op: bsdsys.AddStatic, Name: tunnel, MAC: mac})
		}
	}
	return out
}

// proxyChanges returns what turns the proxy entries in has into want.
func proxyChanges(has, want map[netip.Addr]string) map[netip.Addr]string {
	changes := maps.Clone(want)
	for addr, mac := range has {
		if changes[addr] = want[addr]; mac == want[addr] {
			delete(changes, addr)
		}
	}
	return changes
}
