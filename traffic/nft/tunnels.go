// SPDX-License-Identifier: BSD-2-Clause

package nft

import (
	"slices"

	"satld/traffic/redirect"
)

// vniField is the VNI of a datagram: 24 bits, after the UDP header and 4 bytes of flags (RFC 7348).
const vniField = "@th,96,24"

// guardTunnels lets only other nodes send to the tunnels. Datagrams with the VNIs of other programs pass.
// The rules precede those for established connections, so a removed node cannot continue.
func (p *planner) guardTunnels() {
	t := p.tunnels
	if t.Port == 0 {
		return
	}
	for _, vni := range t.VNIs {
		p.add(closedTunnelsChain, `udp dport %d %s %d drop`, t.Port, vniField, vni)
	}
	p.add("input", `udp dport %d %s saddr != @%s jump %s`, t.Port, p.family, tunnelSenders.name, closedTunnelsChain)
	// A container may forge a node's address.
	p.add("input", `udp dport %d iifname @%s jump %s`, t.Port, ownBridges.name, closedTunnelsChain)
	// Other nodes have further VNIs, and further addresses, so neither rule is enough alone.
	p.add("forward", `udp dport %d iifname @%s %s daddr @%s drop`, t.Port, ownBridges.name, p.family, tunnelSenders.name)
	p.add("forward", `udp dport %d iifname @%s oifname != @%[2]s jump %s`, t.Port, ownBridges.name, closedTunnelsChain)
}

// sameTunnelRules reports whether both need the same fixedRules.
func sameTunnelRules(a, b redirect.Tunnels) bool {
	return a.Port == b.Port && slices.Equal(a.VNIs, b.VNIs)
}

// tunnelElements returns what the rules of guardTunnels look up in a family.
func tunnelElements(r redirect.Rules, f family) (out []element) {
	if r.Tunnels.Port == 0 {
		return nil
	}
	for _, a := range r.Tunnels.Senders {
		if familyOf(a) == f {
			out = append(out, element{set: tunnelSenders, addr: a})
		}
	}
	for _, s := range r.Subnets {
		if familyOf(s.Prefix.Addr()) == f {
			out = append(out, element{set: ownBridges, bridge: s.Bridge})
		}
	}
	return out
}
