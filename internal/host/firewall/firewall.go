// SPDX-License-Identifier: BSD-2-Clause

// Package firewall finds out whether other firewalls of a Linux host drop what satld needs, and which
// command lets it pass: an accept in satld's own table does not override a drop in another one.
//
// It reads the rules of nftables and iptables, and follows the first packet of each kind of connection through
// them. It sends no packet and changes nothing. A rule with a condition that it does not know, such
// as a mark, counts as not matching. A connection that some rule accepts for some hosts or ports
// counts as passing, because the operator has restricted it on purpose.
//
// Check names whatever is probably dropped. Drops, on which the status of services depends, names only what is
// certainly dropped.
//
// PF follows packets through the rules of FreeBSD's pf.conf.
package firewall

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"satld/internal/host/command"
	"satld/internal/host/finding"
)

// Topic is that of all findings about firewalls.
const Topic finding.Topic = "firewall"

// Port is a range of ports of this host.
type Port struct {
	Proto       string // tcp or udp
	First, Last int    // Last is 0 for one port
}

// span returns the range in the notation of a firewall.
func (p Port) span(to string) string {
	if p.Last == 0 {
		return strconv.Itoa(p.First)
	}
	return fmt.Sprint(p.First, to, p.Last)
}

func (p Port) String() string { return p.span("-") + "/" + p.Proto }

// Needs is what must pass.
type Needs struct {
	Bridges []string // names; one that ends in * stands for all that begin like it
	// Subnets has a subnet of the containers for each address family in use. Its first address is the gateway.
	Subnets   []netip.Prefix
	Served    []Port // published ports that the host serves itself over IPv4
	Served6   []Port // and over IPv6
	Nodes     []Port // ports for other nodes
	Clustered bool   // there are other nodes

	bridged bool // see filtersBridges
}

// Check returns what the host's firewalls drop. It needs root.
func Check(ctx context.Context, run command.Runner, n Needs) []finding.Finding {
	tables, err := readTables(ctx, run)
	var out []finding.Finding
	if len(tables) > 0 {
		links, linksErr := uplinks(n.Bridges)
		n.bridged = filtersBridges()
		out, err = n.judge(tables, links), errors.Join(err, linksErr)
	}
	switch {
	case err != nil:
		return append(out, Topic.Unchecked(err))
	case len(tables) == 0:
		return []finding.Finding{Topic.OK("no other program filters incoming or forwarded packets")}
	case len(out) == 0:
		return []finding.Finding{Topic.OK("the rules of other programs let the traffic of containers and nodes pass")}
	}
	return out
}

// uplink is an interface through which other hosts may be reached.
type uplink struct {
	name    string
	private netip.Prefix // its private IPv4 network, if it has one
	ipv6    bool         // it has an IPv6 address that other hosts can reach
	assumed bool         // the host has none yet
}

// otherBridges are those of Docker, Podman, CNI and libvirt, whose rules accept only their own guests.
var otherBridges = regexp.MustCompile(`^(docker|br-[0-9a-f]{12}$|podman|cni|virbr)`)

// uplinks returns the host's uplinks, or an imagined one if it has none yet.
func uplinks(bridges []string) (out []uplink, err error) {
	all, err := net.Interfaces()
	if err != nil {
		return nil, err
	}
	for _, i := range all {
		// The links of containers have no address, and each look at addresses lists those of all interfaces.
		if i.Flags&net.FlagUp == 0 || named(i.Name)("sv*") || otherBridges.MatchString(i.Name) || slices.ContainsFunc(bridges, named(i.Name)) {
			continue
		}
		addrs, err := i.Addrs()
		if err != nil {
			return nil, err
		}
		for _, a := range addrs {
			if p, err := netip.ParsePrefix(a.String()); err == nil && p.Addr().IsGlobalUnicast() {
				l := uplink{name: i.Name, ipv6: p.Addr().Is6()}
				if p.Addr().Is4() && p.Addr().IsPrivate() && !p.IsSingleIP() {
					l.private = p.Masked()
				}
				out = append(out, l)
			}
		}
	}
	if len(out) == 0 {
		out = []uplink{{name: "eth0", assumed: true}}
	}
	return out, nil
}

// judge returns the findings for all tables. ufw has one for each family, and one remedy for both.
func (n Needs) judge(tables []table, links []uplink) (out []finding.Finding) {
	for _, t := range tables {
		for _, f := range slices.Concat(n.judgeContainers(t, links), n.judgePorts(t, links)) {
			if !slices.ContainsFunc(out, func(have finding.Finding) bool { return have.Fix == f.Fix }) {
				out = append(out, f)
			}
		}
	}
	return out
}

// sampleBridge returns a name that matches one of Needs.Bridges.
func sampleBridge(pattern string) string { return strings.Replace(pattern, "*", "0123456789", 1) }

// elsewhere has an address of another host for each family (RFC 5737, RFC 3849).
var elsewhere = map[family]netip.Addr{ipv4: netip.MustParseAddr("198.51.100.1"), ipv6: netip.MustParseAddr("2001:db8:ffff::1")}

func (n Needs) judgeContainers(t table, links []uplink) []finding.Finding {
	var dropped []string
	chains := make(map[hook]string)
	try := func(what string, p packet) {
		if chain, blocked := t.blocksAll(p, links); blocked {
			if chains[p.hook] = chain; !slices.Contains(dropped, what) {
				dropped = append(dropped, what)
			}
		}
	}
	for _, s := range n.Subnets {
		f, gateway := ipv4, s.Addr().Next()
		if s.Addr().Is6() {
			f = ipv6
		}
		for _, b := range n.Bridges {
			b = sampleBridge(b)
			try("connections of containers to other hosts", packet{hook: forward, family: f, in: b, from: gateway.Next(), to: elsewhere[f], proto: "tcp"})
			try("connections to published ports", packet{hook: forward, family: f, out: b, to: gateway.Next(), proto: "tcp", redirected: true})
			if f == ipv4 {
				between := packet{hook: forward, family: f, in: b, out: b, from: gateway.Next(), to: gateway.Next().Next(), proto: "tcp"}
				if n.bridged {
					try("connections between containers", between)
				}
				between.redirected = true
				try("connections to virtual IPs", between)
				try("DNS queries of builds", packet{hook: input, family: f, in: b, from: gateway.Next(), to: gateway, proto: "udp", port: 53})
			}
		}
	}
	if len(dropped) == 0 {
		return nil
	}
	o := ownerOf(t)
	return []finding.Finding{Topic.Warning(o.name+" drops "+strings.Join(dropped, ", ")+o.caveat, o.passBridges(n.Bridges, chains))}
}

func (n Needs) judgePorts(t table, links []uplink) (out []finding.Finding) {
	o := ownerOf(t)
	closed := func(ports []Port, f family, from string) (names, fix string) {
		var list, commands []string
		for _, p := range ports {
			if chain, blocked := t.blocksAll(packet{hook: input, family: f, proto: p.Proto, port: p.First}, links); blocked {
				list, commands = append(list, p.String()), append(commands, o.passPort(p, f, from, chain))
			}
		}
		return strings.Join(list, ", "), strings.Join(commands, " && ") + o.commit
	}
	if names, fix := closed(n.Served, ipv4, "0.0.0.0/0"); names != "" {
		out = append(out, Topic.Warning(o.name+" drops connections to "+names+", published with the PROXY protocol"+o.caveat, fix))
	}
	// Each port is published over IPv6 too, so closing that may be intended.
	if names, fix := closed(n.Served6, ipv6, "::/0"); names != "" && slices.ContainsFunc(links, func(l uplink) bool { return l.ipv6 }) {
		out = append(out, Topic.Note(o.name+" drops connections over IPv6 to "+names+o.caveat, fix))
	}
	// Tunnels have no authentication, so the command must not open them to all hosts.
	if names, fix := closed(n.Nodes, ipv4, "$NODES"); names != "" {
		nodes := "NETWORK"
		if i := slices.IndexFunc(links, func(l uplink) bool { return l.private.IsValid() }); i >= 0 {
			nodes = links[i].private.String()
		}
		f := Topic.Note(o.name+" drops what other nodes of a cluster send to "+names+"; NODES must be their network"+o.caveat, "NODES="+nodes+"; "+fix)
		if n.Clustered {
			f.Severity = finding.Warning
		}
		out = append(out, f)
	}
	return out
}

// blocksAll returns a chain that drops p, if it is dropped on all uplinks. These replace the interface that p lacks.
func (t table) blocksAll(p packet, links []uplink) (chain string, blocked bool) {
	for _, l := range links {
		via := p
		if via.in = cmp.Or(p.in, l.name); p.hook == forward {
			via.out = cmp.Or(p.out, l.name)
		}
		if chain, blocked = t.blocker(via); !blocked {
			break
		}
	}
	return chain, blocked
}
