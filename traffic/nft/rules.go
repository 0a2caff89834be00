// SPDX-License-Identifier: BSD-2-Clause

package nft

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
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

// rule is one rule of a chain, or an element of a map. Its comment is a hash of its text: versions of nft(8)
// print rules differently, but the comment can be compared with what was written.
type rule struct{ chain, text string }

func (r rule) element() bool { return slices.Contains(mapNames, r.chain) }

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
}

// Chains that others jump to.
const (
	poolsChain  = "pools"  // the redirects
	remoteChain = "remote" // redirected connections into a network that reaches other nodes
)

// The table always has these chains, beside baseChains, and these maps.
var (
	fixedChains = []string{poolsChain, remoteChain, refuseChain, localChain}
	mapNames    = []string{virtualMap, successorMap}
)

// plan returns all rules of the family's table, in order. egress is that of Config.
//
// No rule uses an anonymous map or set. Although a transaction replaces the rules in one step,
// the elements of an anonymous map disappear at once for packets that are still being
// matched against the old rules (nft_map_deactivate in net/netfilter/nf_tables_api.c;
// a lookup reads the generation again). With `dnat to numgen ... map`, a few
// connections in ten thousand were not redirected while rules were rewritten.
func plan(r redirect.Rules, egress string, f family) []rule {
	p := planner{Rules: r.Normalise().Family(f == ipv6), egress: egress, family: f}
	p.pools()
	p.virtual()
	p.prerouting()
	p.postrouting()
	p.remote()
	p.input()
	p.forward()
	return p.out
}

// planner collects the rules of each chain.
type planner struct {
	redirect.Rules
	family family
	egress string
	out    []rule
}

func (p *planner) add(chain, format string, args ...any) {
	p.out = append(p.out, rule{chain, fmt.Sprintf(format, args...)})
}

// pools redirects connections to the endpoints of each pool, in turn.
func (p *planner) pools() {
	for _, pool := range p.SpecificFirst() {
		if len(pool.Endpoints) == 0 || pool.Proxied() {
			if !pool.Key().AnyHost() {
				// Do not fall through to the pool for every address.
				p.add(poolsChain, `%saccept`, p.match(pool))
			}
			continue
		}
		for i, e := range pool.Endpoints {
			p.add(poolsChain, `%s%sdnat to %s`, p.match(pool), nth(len(pool.Endpoints)-i), e)
		}
	}
}

// nth selects the share of the first of the endpoints that are left. Of 3 endpoints, the first
// gets 1/3, the second 1/2 of the rest, and the third what is left.
func nth(left int) string {
	if left == 1 {
		return ""
	}
	return fmt.Sprintf("numgen inc mod %d 0 ", left)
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
}

// acceptDNS lets DNS queries of tasks to their gateway reach our server, even if a
// service publishes port 53 on every address. Our server has no IPv6 address.
func (p *planner) acceptDNS(chain string) {
	if p.family == ipv6 {
		return
	}
	for _, s := range p.Subnets {
		p.add(chain, `iifname %q ip daddr %s udp dport 53 accept`, s.Bridge, s.Gateway())
		p.add(chain, `iifname %q ip daddr %s tcp dport 53 accept`, s.Bridge, s.Gateway())
	}
}

// postrouting translates the source of outgoing connections, and of redirected ones
// whose answers would otherwise not return through the host.
func (p *planner) postrouting() {
	if len(p.Subnets) > 0 {
		// The host talks to itself, for example to the resolver on a bridge.
		p.add("postrouting", `oifname "lo" accept`)
	}
	for _, s := range p.Subnets {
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
		for _, ports := range serverPorts(p.Pools) {
			p.add("postrouting", `%s saddr %s %s udp sport %s masquerade to :32768-60999 fully-random`, p.family, s.Prefix, out, ports)
		}
		p.add("postrouting", `%s saddr %s %s masquerade`, p.family, s.Prefix, out)
	}
}

// redirected translates the source of redirected connections into a network if the answers
// would not return through the host. All others keep the client's address: a task's default
// route leads through the network in which it gets them.
func (p *planner) redirected(s redirect.Subnet) {
	if p.family == ipv4 {
		// Connections from the host's 127.0.0.1.
		p.add("postrouting", `ip saddr 127.0.0.0/8 oifname %q masquerade`, s.Bridge)
	}
	local := p.LocalIn(s)
	if s.Internal || s.Remote && len(local) == 0 {
		// Tasks in an internal network have no default route. Those on other nodes
		// would answer through their node.
		p.add("postrouting", `oifname %q ct status dnat masquerade`, s.Bridge)
		return
	}
	// A task that reaches a neighbour, or itself, through a published port.
	p.add("postrouting", `%s saddr %s oifname %q ct status dnat masquerade`, p.family, s.Prefix, s.Bridge)
	if s.Remote {
		p.add("postrouting", `oifname %q ct status dnat jump %s`, s.Bridge, remoteChain)
	}
}

// remote translates the source of connections to tasks on other nodes, in networks where
// this node has tasks, too. In IPv4 these are only tasks whose own networks are all
// internal. The packet continues in postrouting if it is for one of them.
func (p *planner) remote() {
	for _, a := range p.Local {
		p.add(remoteChain, `%s daddr %s return`, p.family, a)
	}
	if len(p.Local) > 0 {
		p.add(remoteChain, `masquerade`)
	}
}

// input protects the host's loopback and refuses connections to empty pools.
func (p *planner) input() {
	p.acceptEstablished("input")
	p.refuseTaken()
	// The bridges have route_localnet, so that connections to 127.0.0.1 can be
	// redirected into them. Tasks must not reach the host's loopback through it.
	for _, s := range p.Subnets {
		if p.family == ipv6 {
			break // the kernel drops such packets for ::1
		}
		p.add("input", `iifname %q ip saddr 127.0.0.0/8 drop`, s.Bridge)
		p.add("input", `iifname %q ip daddr 127.0.0.0/8 ct state invalid,new,untracked drop`, s.Bridge)
	}
	p.acceptDNS("input")
	for _, pool := range p.SpecificFirst() {
		if pool.Proxied() {
			p.isolateProxied(pool)
		} else if len(pool.Endpoints) > 0 && pool.Proto == "tcp" {
			// Packets that conntrack finds invalid, such as a TCP segment outside the
			// window, are not redirected. The host would answer with a reset, which
			// ends a connection to a task.
			p.add("input", `ct state invalid %sdrop`, p.match(pool))
		}
		if len(pool.Endpoints) == 0 {
			p.add("input", `ct state new %s%s`, p.match(pool), p.refusal(pool.Proto))
		} else if !pool.Key().AnyHost() {
			// The pool for every address may be empty, and would refuse it.
			p.add("input", `%saccept`, p.match(pool))
		}
	}
}

// isolateProxied keeps tasks in internal networks from a port that is served on the host.
// If it were redirected, the rules in forward would do that.
func (p *planner) isolateProxied(pool redirect.Pool) {
	for _, s := range p.Subnets {
		if s.Internal {
			p.add("input", `iifname %q %sdrop`, s.Bridge, p.match(pool))
		}
	}
}

// forward separates the networks from each other and from other hosts.
func (p *planner) forward() {
	for _, s := range p.Subnets {
		if s.Internal {
			p.add("forward", `iifname %q oifname != %q drop`, s.Bridge, s.Bridge)
			p.add("forward", `iifname != %q oifname %q drop`, s.Bridge, s.Bridge)
		}
	}
	p.acceptEstablished("forward")
	for _, s := range p.Subnets {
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
	if len(p.Subnets) > 0 {
		p.add(chain, `ct state established accept`)
	}
}

// serverPorts returns the UDP source ports that masquerading must change: those of
// servers. When a backend is withdrawn and its connections are cut, an answer that it
// has just sent looks like a new connection from inside. Masqueraded from the
// published port, it would claim the client's next datagrams for the withdrawn backend
// as long as the client continues (seen in one of five withdrawals). Ports of clients
// are kept.
func serverPorts(pools []redirect.Pool) []string {
	ports := []string{"< 32768"}
	for _, p := range pools {
		if p.Proto == "udp" && p.Published >= 32768 {
			ports = append(ports, fmt.Sprint(p.Published))
		}
	}
	return slices.Compact(ports)
}

// match returns the start of a rule for the packets to a published port.
func (p *planner) match(pool redirect.Pool) string {
	if pool.Key().AnyHost() {
		return fmt.Sprintf("%s dport %d ", pool.Proto, pool.Published)
	}
	return fmt.Sprintf("%s daddr %s %s dport %d ", p.family, pool.HostIP, pool.Proto, pool.Published)
}

func (p *planner) refusal(proto string) string {
	switch {
	case proto == "tcp":
		return "reject with tcp reset"
	case p.family == ipv6:
		return "reject with icmpv6 type port-unreachable"
	}
	return "reject with icmp type port-unreachable"
}

// script returns the input of nft(8) that makes the table hold exactly the rules, in
// one transaction: it declares the chains, which does nothing if they exist, flushes
// all rules and adds the new ones.
func script(f family, table string, rules []rule) string {
	var b strings.Builder
	fmt.Fprintf(&b, "table %s %s {\n", f, table)
	addr := map[family]string{ipv4: "ipv4_addr", ipv6: "ipv6_addr"}[f]
	values := map[string]string{virtualMap: "verdict", successorMap: addr}
	for _, name := range mapNames {
		fmt.Fprintf(&b, "\tmap %s {\n\t\ttype %s : %s\n\t}\n", name, addr, values[name])
	}
	for _, chain := range slices.Concat(fixedChains, virtualChains(rules)) {
		fmt.Fprintf(&b, "\tchain %s {\n\t}\n", chain)
	}
	chains := slices.Clone(fixedChains)
	for _, c := range baseChains {
		chains = append(chains, c.name)
		fmt.Fprintf(&b, "\tchain %s {\n\t\ttype %s hook %s priority %d; policy accept;\n\t}\n", c.name, c.kind, c.hook, c.priority)
	}
	fmt.Fprintf(&b, "}\nflush table %s %s\n", f, table)
	for _, name := range mapNames {
		fmt.Fprintf(&b, "flush map %s %s %s\n", f, table, name)
	}
	fmt.Fprintf(&b, "table %s %s {\n", f, table)
	lines := make(map[string][]string)
	for _, r := range rules {
		if r.element() {
			lines[r.chain] = append(lines[r.chain], r.text)
		} else {
			lines[r.chain] = append(lines[r.chain], fmt.Sprintf("\t\t%s comment %q\n", r.text, r.comment()))
		}
	}
	for _, chain := range append(chains, virtualChains(rules)...) {
		fmt.Fprintf(&b, "\tchain %s {\n%s\t}\n", chain, strings.Join(lines[chain], ""))
	}
	b.WriteString("}\n")
	for _, name := range mapNames {
		if elements := lines[name]; len(elements) > 0 {
			fmt.Fprintf(&b, "add element %s %s %s { %s }\n", f, table, name, strings.Join(elements, ", "))
		}
	}
	return b.String()
}

// removal returns the input of nft(8) that deletes the table if it exists.
func removal(f family, table string) string {
	return fmt.Sprintf("table %s %s {\n}\ndelete table %s %s\n", f, table, f, table)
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
