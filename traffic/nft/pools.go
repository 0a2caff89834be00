// SPDX-License-Identifier: BSD-2-Clause

package nft

import (
	"fmt"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"satld/traffic/redirect"
)

const (
	// virtualMap leads from each virtual address to the chain of its pool. A network collects
	// hundreds of them, and elements are written much faster than rules. Unlike an anonymous
	// map (see plan), it outlives the rules, so a packet meets its old elements or the new ones.
	virtualMap = "virtual"
	// successorMap leads from the addresses of a slot to its task. Other addresses get a task in turn.
	successorMap = "successor"
	// virtualPrefix begins the names of the pools' chains.
	virtualPrefix = "virtual_"
	refuseChain   = "refuse"
	// localChain accepts the packets of other nodes' containers as they are.
	localChain = "local"
)

// virtual redirects connections to virtual addresses, to the endpoints of each pool in turn.
func (p *planner) virtual() {
	verdicts := make(map[netip.Addr]string)
	for _, a := range p.Virtual.Taken {
		verdicts[a] = "accept" // not to a published port
	}
	for _, pool := range p.Virtual.Pools {
		if pool.Slot != "" {
			p.successor(pool)
			continue
		}
		chain := virtualPrefix + pool.ID()
		for _, a := range pool.Addrs {
			verdicts[a] = "goto " + chain
		}
		// Conntrack may first see a connection to a shared address in its middle.
		p.add(chain, `tcp flags & (syn | ack) != syn accept`)
		if slices.ContainsFunc(p.Virtual.Shared, func(a netip.Addr) bool { return slices.Contains(pool.Addrs, a) }) {
			p.add(chain, `udp dport >= 32768 fib daddr type != local accept`) // answers to the stopping task
		}
		p.add(chain, `dnat to %s daddr map @%s`, p.family, successorMap)
		for i, e := range pool.Endpoints {
			p.add(chain, `%sdnat to %s`, nth(len(pool.Endpoints)-i), e)
		}
	}
	for _, a := range slices.Concat(p.Virtual.Taken, p.Virtual.Shared) {
		p.add(virtualMap, `%s : %s`, a, verdicts[a])
	}
	p.spareOtherNodes()
	for _, s := range p.Subnets {
		if slices.ContainsFunc(p.Virtual.Taken, s.Prefix.Contains) || slices.ContainsFunc(p.Virtual.Shared, s.Prefix.Contains) {
			p.add("prerouting", `iifname %q %s daddr %s %[2]s daddr vmap @%[4]s`, s.Bridge, p.family, s.Prefix, virtualMap)
		}
	}
	if len(verdicts) > 0 {
		p.add("output", `%s daddr vmap @%s`, p.family, virtualMap)
	}
}

func (p *planner) successor(slot redirect.VirtualPool) {
	if len(slot.Endpoints) == 0 {
		return
	}
	for _, a := range slot.Addrs {
		p.add(successorMap, `%s : %s`, a, slot.Endpoints[0])
	}
}

// spareOtherNodes lets connections from nodes that have not taken a shared address yet reach its task.
// With br_netfilter they would be redirected here, and the bridge sends no frame back into its tunnel.
func (p *planner) spareOtherNodes() {
	for _, a := range p.Virtual.Local {
		p.add(localChain, `%s saddr %s return`, p.family, a)
		if slices.Contains(p.Virtual.Shared, a) {
			p.add("prerouting", `%s daddr %s jump %s`, p.family, a, localChain)
		}
	}
	if len(p.Virtual.Local) > 0 {
		p.add(localChain, `accept`)
	}
}

// refuseTaken keeps the host's own servers from getting the connections to virtual addresses
// that were not redirected.
func (p *planner) refuseTaken() {
	for _, s := range p.Subnets {
		if slices.ContainsFunc(p.Virtual.Taken, s.Prefix.Contains) {
			p.add("input", `%s daddr %s %[1]s daddr != %[3]s fib daddr type local goto %s`, p.family, s.Prefix, s.Gateway(), refuseChain)
		}
	}
	if len(p.Virtual.Taken) > 0 {
		p.add(refuseChain, `meta l4proto icmpv6 accept`) // neighbour discovery; nft knows this name without /etc/protocols
		p.add(refuseChain, `ct state invalid drop`)      // see input
		p.add(refuseChain, `meta l4proto tcp %s`, p.refusal("tcp"))
		p.add(refuseChain, `%s`, p.refusal("udp"))
	}
}

// virtualChains returns the chains of the pools in rules.
func virtualChains(rules []rule) (names []string) {
	for _, r := range rules {
		if strings.HasPrefix(r.chain, virtualPrefix) {
			names = append(names, r.chain)
		}
	}
	return slices.Compact(names)
}

var virtualChain = regexp.MustCompile(virtualPrefix + `[0-9a-f]{16}`)

// strayChains returns the chains of pools that a listing has, and the rules do not.
func strayChains(listing string, rules []rule) []string {
	keep := virtualChains(rules)
	found := slices.DeleteFunc(virtualChain.FindAllString(listing, -1), func(chain string) bool { return slices.Contains(keep, chain) })
	slices.Sort(found)
	return slices.Compact(found)
}

// chainRemoval returns the input of nft(8) that deletes the chains of pools that the rules no longer
// have. It must follow the script of the rules, which empties them.
func chainRemoval(f family, table string, had []string, rules []rule) (text string) {
	keep := virtualChains(rules)
	for _, chain := range had {
		if !slices.Contains(keep, chain) {
			text += fmt.Sprintf("add chain %s %s %s\ndelete chain %[1]s %[2]s %[3]s\n", f, table, chain)
		}
	}
	return text
}
