// SPDX-License-Identifier: BSD-2-Clause

package nft

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"

	"satld/traffic/redirect"
)

// family is an address family. Each has a table of its own, so that no packet passes the rules of
// the other one.
type family string

const (
	ipv4 family = "ip"
	ipv6 family = "ip6"
)

func familyOf(a netip.Addr) family {
	if a.Is6() {
		return ipv6
	}
	return ipv4
}

func (f family) addrType() string {
	if f == ipv6 {
		return "ipv6_addr"
	}
	return "ipv4_addr"
}

// rule is one rule of a chain. Its comment is a hash of its text: versions of nft(8)
// print rules differently, but the comment can be compared with what was written.
type rule struct{ chain, text string }

func (r rule) comment() string {
	sum := sha256.Sum256([]byte(r.chain + "\x00" + r.text))
	return "satl:" + hex.EncodeToString(sum[:6])
}

// baseChain is a chain that the kernel calls.
type baseChain struct {
	name, kind, hook string
	priority         int
}

var baseChains = []baseChain{
	{"prerouting", "nat", "prerouting", -100},
	{"output", "nat", "output", -100},
	{"postrouting", "nat", "postrouting", 100},
	{"input", "filter", "input", 0},
	{"forward", "filter", "forward", 0},
	{"one_way", "filter", "forward", -10}, // before other firewalls
}

// Chains that others jump to.
const (
	poolsChain    = "pools"     // connections to addresses of the host
	virtualChain  = "virtual"   // connections to virtual addresses
	handOverChain = "hand_over" // what precedes the turns in each of their pools
	refuseChain   = "refuse"
	// Packets that were not redirected, by the state of their published port.
	redirectedChain = "guard_redirected"
	proxiedChain    = "guard_proxied"
	emptyChain      = "guard_empty"
	// Datagrams to the tunnels' port that are not from other nodes.
	closedTunnelsChain = "closed_tunnels"
)

// The table always has these chains, beside baseChains.
var fixedChains = []string{poolsChain, virtualChain, handOverChain, refuseChain, redirectedChain, proxiedChain, emptyChain, closedTunnelsChain}

// firstClientPort is where Linux begins to choose source ports.
const firstClientPort = 32768

// fixedRules returns the rules that do not depend on single ports or on endpoints, for the rules and ranges of a family.
//
// No rule uses an anonymous map or set. Although a transaction replaces the rules in one step,
// the elements of an anonymous map disappear at once for packets that are still being
// matched against the old rules (nft_map_deactivate in net/netfilter/nf_tables_api.c;
// a lookup reads the generation again). With `dnat to numgen ... map`, a few
// connections in ten thousand were not redirected while rules were rewritten. A named
// map outlives the rules, so a packet meets its old elements or the new ones.
func fixedRules(r redirect.Rules, ranges []portRange, egress string, f family) []rule {
	p := planner{subnets: r.Subnets, tunnels: r.Tunnels, ranges: ranges, egress: egress, family: f}
	p.guardTunnels()
	p.virtual()
	p.prerouting()
	p.postrouting()
	p.input()
	p.forward()
	return p.out
}

// sameFixedRules reports whether two lists of subnets need the same fixedRules.
func sameFixedRules(a, b []redirect.Subnet) bool {
	return slices.EqualFunc(a, b, func(a, b redirect.Subnet) bool {
		a.Remote = b.Remote // in remoteBridges
		return a == b
	})
}

// planner collects the rules of each chain.
type planner struct {
	subnets []redirect.Subnet
	tunnels redirect.Tunnels
	ranges  []portRange
	family  family
	egress  string
	out     []rule
}

func (p *planner) add(chain, format string, args ...any) {
	p.out = append(p.out, rule{chain, fmt.Sprintf(format, args...)})
}

// byPort looks a packet up by its published port: on its address first, and then on every address.
// verdict returns for a range what the maps have for a port.
func (p *planner) byPort(chain string, onHost, onAny *set, verdict func(portRange) string) {
	addRanges := func(anyHost bool) {
		for _, r := range p.ranges {
			if r.first.Key().AnyHost() == anyHost {
				p.add(chain, `%s %s`, r.match(), verdict(r))
			}
		}
	}
	p.add(chain, `%s daddr . meta l4proto . th dport vmap @%s`, p.family, onHost.name)
	addRanges(false)
	p.add(chain, `meta l4proto . th dport vmap @%s`, onAny.name)
	addRanges(true)
}

// virtual leads connections to virtual addresses to their pools.
func (p *planner) virtual() {
	// Connections from nodes that have not taken a shared address yet must reach its task. With
	// br_netfilter they would be redirected here, and the bridge sends no frame back into its tunnel.
	p.add("prerouting", `%s daddr @%s %[1]s daddr @%[3]s %[1]s saddr != @%[3]s accept`, p.family, sharedAddrs.name, overlayAddrs.name)
	// One rule for all networks: at each transaction, the kernel checks each path to each pool.
	p.add("prerouting", `iifname . %s daddr @%s jump %s`, p.family, claimed.name, virtualChain)
	p.add("output", `%s daddr != @%s jump %s`, p.family, divertedAddrs.name, virtualChain)
	// A task answers its neighbours directly, so conntrack sees only one half of what the host forwards to it.
	// It finds those packets invalid, and many firewalls would drop them.
	for _, forwarded := range []*set{sharedAddrs, watchedAddrs} {
		p.add("one_way", `ct state invalid %s daddr @%s notrack`, p.family, forwarded.name)
	}
	p.add(virtualChain, `%s daddr vmap @%s`, p.family, virtualPools.name)
	p.add(virtualChain, `%s daddr @%s accept`, p.family, takenAddrs.name) // not to a published port
	// Conntrack may first see a connection to a shared address in its middle.
	p.add(handOverChain, `tcp flags & (syn | ack) != syn accept`)
	// Answers to the stopping task.
	p.add(handOverChain, `%s daddr @%s udp dport >= %d fib daddr type != local accept`, p.family, sharedAddrs.name, firstClientPort)
	p.add(handOverChain, `dnat to %s daddr map @%s`, p.family, successors.name)
}

// prerouting selects what is redirected: connections to addresses of the host.
func (p *planner) prerouting() {
	p.acceptDNS("prerouting")
	if p.family == ipv4 {
		// Packets for 127.0.0.1 that arrive from outside are never redirected.
		p.add("prerouting", `ip daddr 127.0.0.0/8 accept`)
	} else {
		// The kernel cannot route answers to ::1 that arrive from a bridge. Package forward
		// serves connections to it.
		p.add("output", `ip6 daddr ::1 accept`)
	}
	p.add("prerouting", `fib daddr type local jump %s`, poolsChain)
	p.add("output", `fib daddr type local jump %s`, poolsChain)
	p.byPort(poolsChain, hostPortPools, portPools, func(r portRange) string { return "goto " + r.poolChain() })
}

// acceptDNS lets DNS queries of tasks to their gateway reach our server, even if a
// service publishes port 53 on every address. Our server has no IPv6 address.
func (p *planner) acceptDNS(chain string) {
	if p.family == ipv6 {
		return
	}
	for _, s := range p.subnets {
		p.add(chain, `iifname %q ip daddr %s udp dport 53 accept`, s.Bridge, s.Gateway())
		p.add(chain, `iifname %q ip daddr %s tcp dport 53 accept`, s.Bridge, s.Gateway())
	}
}

// postrouting translates the source of outgoing connections, and of redirected ones
// whose answers would otherwise not return through the host.
func (p *planner) postrouting() {
	if len(p.subnets) > 0 {
		// The host talks to itself, for example to the resolver on a bridge.
		p.add("postrouting", `oifname "lo" accept`)
	}
	// Tasks on other nodes would answer through their node. In IPv4, tasks of this node are
	// in such networks only if their own networks are all internal.
	p.add("postrouting", `oifname @%s ct status dnat %s daddr != @%s masquerade`, remoteBridges.name, p.family, localEndpoints.name)
	for _, s := range p.subnets {
		p.redirected(s)
		if s.Internal {
			continue
		}
		out := fmt.Sprintf("oifname != %q", s.Bridge)
		if p.egress != "" {
			// A task that is in both networks would answer directly.
			p.add("postrouting", `%s saddr %s %s ct status dnat masquerade`, p.family, s.Prefix, out)
			out = fmt.Sprintf("oifname %q", p.egress)
		}
		// Masquerading must change the UDP source ports of servers. When a backend is withdrawn and
		// its connections are cut, an answer that it has just sent looks like a new connection from
		// inside. Masqueraded from the published port, it would claim the client's next datagrams for
		// the withdrawn backend as long as the client continues (seen in one of five withdrawals).
		// Ports of clients are kept.
		for _, ports := range p.portsOfServers() {
			p.add("postrouting", `%s saddr %s %s udp sport %s masquerade to :32768-60999 fully-random`, p.family, s.Prefix, out, ports)
		}
		p.add("postrouting", `%s saddr %s %s masquerade`, p.family, s.Prefix, out)
	}
}

// portsOfServers returns expressions that together match the UDP ports from which servers answer.
func (p *planner) portsOfServers() []string {
	ports := []string{fmt.Sprint("< ", firstClientPort), "@" + serverPorts.name}
	for _, r := range p.ranges {
		if r.first.Proto == "udp" && r.last >= firstClientPort {
			ports = append(ports, fmt.Sprintf("%d-%d", r.first.Published, r.last))
		}
	}
	return ports
}

// redirected translates the source of redirected connections into a network if the answers
// would not return through the host. All others keep the client's address: a task's default
// route leads through the network in which it gets them.
func (p *planner) redirected(s redirect.Subnet) {
	if p.family == ipv4 {
		// Connections from the host's 127.0.0.1.
		p.add("postrouting", `ip saddr 127.0.0.0/8 oifname %q masquerade`, s.Bridge)
	}
	if s.Internal {
		// Tasks in an internal network have no default route.
		p.add("postrouting", `oifname %q ct status dnat masquerade`, s.Bridge)
		return
	}
	// A task that reaches a neighbour, or itself, through a published port.
	p.add("postrouting", `%s saddr %s oifname %q ct status dnat masquerade`, p.family, s.Prefix, s.Bridge)
}

// input protects the host's loopback and refuses connections to empty pools.
func (p *planner) input() {
	p.acceptEstablished("input")
	p.refuseTaken()
	// The bridges have route_localnet, so that connections to 127.0.0.1 can be
	// redirected into them. Tasks must not reach the host's loopback through it.
	for _, s := range p.subnets {
		if p.family == ipv6 {
			break // the kernel drops such packets for ::1
		}
		p.add("input", `iifname %q ip saddr 127.0.0.0/8 drop`, s.Bridge)
		p.add("input", `iifname %q ip daddr 127.0.0.0/8 ct state invalid,new,untracked drop`, s.Bridge)
	}
	p.acceptDNS("input")
	p.byPort("input", hostPortGuards, portGuards, func(r portRange) string { return "jump " + r.guardChain() })
	p.guards()
}

// guards treats the packets to published ports that were not redirected. Those that a pool for
// one address lets pass are accepted: the pool for every address may be empty, and would refuse them.
func (p *planner) guards() {
	// Packets that conntrack finds invalid, such as a TCP segment outside the window, are not
	// redirected. The host would answer with a reset, which ends a connection to a task.
	p.add(redirectedChain, `meta l4proto tcp ct state invalid drop`)
	p.add(redirectedChain, `accept`)
	// Tasks in internal networks must not reach a port that is served on the host. If it were
	// redirected, the rules in forward would see to that.
	for _, s := range p.subnets {
		if s.Internal {
			p.add(proxiedChain, `iifname %q drop`, s.Bridge)
		}
	}
	p.add(proxiedChain, `accept`)
	p.refuse(emptyChain, `ct state new `)
}

// refuseTaken keeps the host's own servers from getting the connections to virtual addresses
// that were not redirected. That includes addresses which the host is about to give up.
func (p *planner) refuseTaken() {
	for _, s := range p.subnets {
		mask, _ := netip.AddrFromSlice(net.CIDRMask(s.Prefix.Bits(), s.Prefix.Addr().BitLen()))
		p.add("input", `%s daddr %s %[1]s daddr != %[3]s %[1]s daddr & %[4]s @%[5]s fib daddr type local goto %[6]s`,
			p.family, s.Prefix, s.Gateway(), mask, takenSubnets.name, refuseChain)
	}
	p.add(refuseChain, `meta l4proto icmpv6 accept`) // neighbour discovery; nft knows this name without /etc/protocols
	p.add(refuseChain, `ct state invalid drop`)      // see guards
	p.refuse(refuseChain, "")
}

// refuse tells the senders of the packets that match that nothing listens.
func (p *planner) refuse(chain, match string) {
	icmp := "icmp"
	if p.family == ipv6 {
		icmp = "icmpv6"
	}
	p.add(chain, `%smeta l4proto tcp reject with tcp reset`, match)
	p.add(chain, `%sreject with %s type port-unreachable`, match, icmp)
}

// forward separates the networks from each other and from other hosts.
func (p *planner) forward() {
	for _, s := range p.subnets {
		if s.Internal {
			p.add("forward", `iifname %q oifname != %q drop`, s.Bridge, s.Bridge)
			p.add("forward", `iifname != %q oifname %q drop`, s.Bridge, s.Bridge)
		}
	}
	p.acceptEstablished("forward")
	for _, s := range p.subnets {
		if p.family == ipv4 {
			p.add("forward", `iifname %q ip saddr 127.0.0.0/8 drop`, s.Bridge)
		}
		if s.Internal {
			continue
		}
		// An invalid segment would leave with the task's own address, and the client
		// would answer with a reset.
		p.add("forward", `iifname %q oifname != %q ct state invalid drop`, s.Bridge, s.Bridge)
		// Only answers and redirected connections may enter a network: nothing from
		// our other networks, or from neighbours of the host that add a route.
		p.add("forward", `iifname != %q oifname %q ct state invalid,untracked drop`, s.Bridge, s.Bridge)
		p.add("forward", `iifname != %q oifname %q ct state new ct status ! dnat drop`, s.Bridge, s.Bridge)
	}
}

// acceptEstablished skips the rules of each network for packets of known connections, whose
// first packet has passed them. With 200 networks, they would add 30 µs to each packet.
func (p *planner) acceptEstablished(chain string) {
	if len(p.subnets) > 0 {
		p.add(chain, `ct state established accept`)
	}
}

// check returns an error if the table cannot express the rules. Names that would need
// quoting are refused.
func check(r redirect.Rules) error {
	for _, p := range r.Pools {
		if err := p.Check(); err != nil {
			return err
		}
	}
	for _, s := range r.Subnets {
		if !s.Prefix.IsValid() || s.Bridge == "" || strings.ContainsAny(s.Bridge, "\"\\*\n\t ") {
			return fmt.Errorf("network on bridge %q with subnet %s: needs a subnet and a bridge name without special characters", s.Bridge, s.Prefix)
		}
	}
	return nil
}
