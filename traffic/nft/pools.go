// SPDX-License-Identifier: BSD-2-Clause

package nft

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"satld/traffic/redirect"
)

// set is a named set or map. In its type, ADDR stands for that of the family's addresses.
type set struct {
	name, key, value string
	// leaves is set if a packet does not come back from the chain that an element leads to.
	leaves bool
}

// The sets and maps of each table. The fixed rules (rules.go) look packets up in them.
var (
	// These lead from a published port to the chain of its pool, even if that is empty: a pool for
	// one address must not fall through to that for every address.
	portPools     = &set{name: "port_pools", key: "inet_proto . inet_service", value: "verdict", leaves: true}
	hostPortPools = &set{name: "host_port_pools", key: "ADDR . inet_proto . inet_service", value: "verdict", leaves: true}
	// These lead to the chain for those packets to a published port that were not redirected.
	portGuards     = &set{name: "port_guards", key: portPools.key, value: "verdict"}
	hostPortGuards = &set{name: "host_port_guards", key: hostPortPools.key, value: "verdict"}
	// serverPorts has the published UDP ports among those of clients.
	serverPorts = &set{name: "server_ports", key: "inet_service"}

	// virtualPools leads from a virtual address to the chain of its pool.
	virtualPools = &set{name: "virtual", key: "ADDR", value: "verdict"}
	// successors leads from the addresses of a slot to its task. Other addresses get a task in turn.
	successors = &set{name: "successor", key: "ADDR", value: "ADDR"}
	// claimed has the addresses that are Taken or Shared, with the bridge from which they can be reached.
	claimed = &set{name: "claimed_addrs", key: "ifname . ADDR"}
	// These have the lists of redirect.Virtual.
	takenAddrs    = &set{name: "taken_addrs", key: "ADDR"}
	sharedAddrs   = &set{name: "shared_addrs", key: "ADDR"}
	divertedAddrs = &set{name: "diverted_addrs", key: "ADDR"}
	watchedAddrs  = &set{name: "watched_addrs", key: "ADDR"}
	overlayAddrs  = &set{name: "local_overlay_addrs", key: "ADDR"}
	// takenSubnets has the first address of each subnet in which one is Taken.
	takenSubnets = &set{name: "taken_subnets", key: "ADDR"}

	// These have the bridges of the subnets that are Remote, and Rules.Local.
	remoteBridges  = &set{name: "remote_bridges", key: "ifname"}
	localEndpoints = &set{name: "local_endpoints", key: "ADDR"}

	// These have Tunnels.Senders, and the bridges of all subnets.
	tunnelSenders = &set{name: "tunnel_senders", key: "ADDR"}
	ownBridges    = &set{name: "bridges", key: "ifname"}

	sets = []*set{
		portPools, hostPortPools, portGuards, hostPortGuards, serverPorts, virtualPools, successors, claimed,
		takenAddrs, sharedAddrs, divertedAddrs, watchedAddrs, overlayAddrs, takenSubnets, remoteBridges, localEndpoints,
		tunnelSenders, ownBridges,
	}
)

func (s *set) kind() string {
	if s.value == "" {
		return "set"
	}
	return "map"
}

// protocolNumbers spare nft(8) /etc/protocols, which a minimal Debian lacks.
var protocolNumbers = map[string]uint8{"tcp": 6, "udp": 17, "sctp": 132}

// element is one of a set or map. Its key consists of the fields that are set, in their order.
type element struct {
	set    *set
	bridge string
	addr   netip.Addr
	proto  uint8
	port   uint16

	chain string     // the value in a map of verdicts
	to    netip.Addr // that in a map of addresses
}

// hasPort tells the port 0 from none.
func (e element) hasPort() bool { return e.proto != 0 || e.set == serverPorts }

func (e element) keyText() string {
	var key []string
	if e.bridge != "" {
		key = append(key, fmt.Sprintf("%q", e.bridge))
	}
	if e.addr.IsValid() {
		key = append(key, e.addr.String())
	}
	if e.proto != 0 {
		key = append(key, fmt.Sprint(e.proto))
	}
	if e.hasPort() {
		key = append(key, fmt.Sprint(e.port))
	}
	return strings.Join(key, " . ")
}

func (e element) String() string {
	text := e.keyText()
	switch {
	case e.to.IsValid():
		return text + " : " + e.to.String()
	case e.set.leaves:
		return text + " : goto " + e.chain
	case e.chain != "":
		return text + " : jump " + e.chain
	}
	return text
}

// turn is a rule of a pool's chain. Of each total connections that reach it, it takes share.
//
// Endpoints are in rules and not in a map, because a packet meets all rules of one generation, but
// each lookup reads the generation again: a counter of the old size would miss in the new map.
type turn struct {
	share, total int
	chain        string // the chain that it jumps to; else it redirects
	proto        uint8  // 0: any, and the port stays as it is
	to           netip.AddrPort
}

func (t turn) String() (text string) {
	if t.proto != 0 {
		text = fmt.Sprintf("meta l4proto %d ", t.proto)
	}
	if t.share < t.total {
		text += fmt.Sprintf("numgen inc mod %d < %d ", t.total, t.share)
	}
	switch {
	case t.chain != "":
		return text + "jump " + t.chain
	case t.proto == 0:
		return text + "dnat to " + t.to.Addr().String()
	}
	return text + "dnat to " + t.to.String()
}

// Prefixes of the names of the pools' chains.
const (
	portPrefix    = "port_"
	virtualPrefix = "virtual_"
)

// contents is the part of a table that depends on services and tasks.
type contents struct {
	chains   map[string][]turn
	elements map[element]bool
}

// contentsOf returns the chains and elements for normalised rules of one family, except those of summary. Each
// of them stems from one pool or address alone, so a change of the rules needs only the contents of what differs.
func contentsOf(r redirect.Rules) contents {
	c := contents{make(map[string][]turn), make(map[element]bool)}
	for _, p := range r.Pools {
		c.addPort(p)
	}
	for _, p := range r.Virtual.Pools {
		c.addVirtual(p)
	}
	for s, addrs := range map[*set][]netip.Addr{
		takenAddrs: r.Virtual.Taken, sharedAddrs: r.Virtual.Shared, divertedAddrs: r.Virtual.Diverted, watchedAddrs: r.Virtual.Watched,
		overlayAddrs: r.Virtual.Local, localEndpoints: r.Local,
	} {
		for _, a := range addrs {
			c.add(element{set: s, addr: a})
		}
	}
	for _, a := range slices.Concat(r.Virtual.Taken, r.Virtual.Shared) {
		for _, s := range r.Subnets {
			if s.Prefix.Contains(a) {
				c.add(element{set: claimed, bridge: s.Bridge, addr: a})
			}
		}
	}
	return c
}

// summary returns the elements of a family for which several pools or addresses can be the reason.
func summary(r redirect.Rules, f family) (out []element) {
	for _, p := range r.Pools {
		if p.Published >= firstClientPort && p.Proto == "udp" && familyOf(p.HostIP) == f {
			out = append(out, element{set: serverPorts, port: p.Published})
		}
	}
	for _, s := range r.Subnets {
		first := s.Prefix.Masked().Addr()
		if familyOf(first) != f {
			continue
		}
		if s.Remote {
			out = append(out, element{set: remoteBridges, bridge: s.Bridge})
		}
		if i, _ := slices.BinarySearchFunc(r.Virtual.Taken, first, netip.Addr.Compare); i < len(r.Virtual.Taken) && s.Prefix.Contains(r.Virtual.Taken[i]) {
			out = append(out, element{set: takenSubnets, addr: first})
		}
	}
	return append(out, tunnelElements(r, f)...)
}

func (c contents) add(elements ...element) {
	for _, e := range elements {
		c.elements[e] = true
	}
}

func (c contents) addPort(p redirect.Pool) {
	guardChain, endpoints := treatment(p)
	pool := element{set: portPools, proto: protocolNumbers[p.Proto], port: p.Published, chain: portChain(p.Key())}
	guard := element{set: portGuards, proto: pool.proto, port: pool.port, chain: guardChain}
	if !p.Key().AnyHost() {
		pool.set, pool.addr = hostPortPools, p.HostIP
		guard.set, guard.addr = hostPortGuards, p.HostIP
	}
	c.chains[pool.chain] = c.turns(pool.chain, pool.proto, endpoints)
	c.add(pool, guard)
}

// portChain returns the name of the chain for a published port.
func portChain(k redirect.Key) string {
	name := fmt.Sprintf("%s%s_%d", portPrefix, k.Proto, k.Published)
	if k.AnyHost() {
		return name
	}
	return name + "_on_" + inName(k.HostIP)
}

// treatment returns the chain for a pool's packets that are not redirected, and the endpoints for the others.
func treatment(p redirect.Pool) (guard string, endpoints []netip.AddrPort) {
	switch {
	case p.Proxied():
		return proxiedChain, nil
	case len(p.Endpoints) == 0:
		return emptyChain, nil
	}
	return redirectedChain, p.Endpoints
}

func (c contents) addVirtual(p redirect.VirtualPool) {
	if p.Slot != "" {
		for _, a := range p.Addrs {
			if len(p.Endpoints) > 0 {
				c.add(element{set: successors, addr: a, to: p.Endpoints[0]})
			}
		}
		return
	}
	chain := virtualPrefix + p.ID()
	for _, a := range p.Addrs {
		c.add(element{set: virtualPools, addr: a, chain: chain})
	}
	endpoints := make([]netip.AddrPort, len(p.Endpoints))
	for i, a := range p.Endpoints {
		endpoints[i] = netip.AddrPortFrom(a, 0)
	}
	c.chains[chain] = append([]turn{{chain: handOverChain}}, c.turns(chain, 0, endpoints)...)
}

// blockBits is the number of bits in which the addresses of a block differ.
const blockBits = 5

// turns returns the rules of a chain that gives each of the sorted endpoints a connection in turn. In a large pool,
// each block of addresses gets a chain of its own, so that a packet passes few rules, and a change replaces few.
func (c contents) turns(chain string, proto uint8, endpoints []netip.AddrPort) (out []turn) {
	if len(endpoints) <= 1<<blockBits {
		return oneEach(proto, endpoints)
	}
	for len(endpoints) > 0 {
		first := endpoints[0].Addr()
		block := netip.PrefixFrom(first, first.BitLen()-blockBits).Masked()
		n := 1
		for n < len(endpoints) && block.Contains(endpoints[n].Addr()) {
			n++
		}
		name := chain + "_to_" + inName(block.Addr())
		c.chains[name] = oneEach(proto, endpoints[:n])
		out, endpoints = append(out, turn{share: n, total: len(endpoints), chain: name}), endpoints[n:]
	}
	return out
}

// oneEach returns a rule for each endpoint. Of 3 endpoints, the first gets 1/3, the second 1/2 of the rest,
// and the third what is left.
func oneEach(proto uint8, endpoints []netip.AddrPort) []turn {
	out := make([]turn, len(endpoints))
	for i, e := range endpoints {
		out[i] = turn{share: 1, total: len(endpoints) - i, proto: proto, to: e}
	}
	return out
}

// inName returns an address as a part of a chain's name, which cannot have colons.
func inName(a netip.Addr) string { return strings.ReplaceAll(a.String(), ":", ".") }
