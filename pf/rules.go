// SPDX-License-Identifier: BSD-2-Clause

package pf

import (
	"cmp"
	"crypto/sha256"
	"encoding/base32"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"satld/internal/model/portclaims"
	"satld/traffic/redirect"
)

// maxTableName is the maximum length of a table's name (pf.conf(5), TABLES).
const maxTableName = 31

// tag marks redirected packets until they leave the host.
const tag = "satl"

// natPorts are the source ports of translated connections. pf keeps the port of a closed connection for 90 s, so its
// default range of 15,535 allows only 170 new connections a second to one destination. A shorter timeout is no remedy:
// the destination may still have the port in TIME_WAIT.
const natPorts = "1024:65535"

// family returns pf's name for the family of an address.
func family(a netip.Addr) string {
	if a.Is6() {
		return "inet6"
	}
	return "inet"
}

// hasIPv6 reports whether one of the subnets is one of IPv6.
func hasIPv6(subnets []redirect.Subnet) bool {
	return slices.ContainsFunc(subnets, func(s redirect.Subnet) bool { return s.Prefix.Addr().Is6() })
}

// pool is a published port, or a range of them, in pf: a rule and two tables. The first table has the addresses
// of the endpoints. The second one, the closed table, turns the rule off while there are
// no endpoints: it then matches every address.
//
// Without the closed table, connections to an empty pool would not be refused. Up to
// FreeBSD 14 a packet that matches an rdr rule with an empty table goes to the host's own
// ports, and from FreeBSD 15 on it is silently dropped (sys/netpfil/pf/pf_lb.c). If the
// rule is off, the packet reaches the filter rules, which refuse it.
//
// pf redirects to a single target port. While an update changes the target port,
// endpoints differ in it. newPool then uses those with the most common port, or with the
// smallest one on a tie.
type pool struct {
	redirect.Pool // that of the first port, which names the tables

	target      uint16 // of the first port
	shifts      bool   // each further port has the next target
	addrs       []string
	first, last uint16         // the ports that its rules match, see hostConfig.placed
	to          string         // the destination that they match
	except      []netip.Prefix // the clients that another redirect keeps there
}

// newPool returns the pool of one of the runs.
func newPool(run []redirect.Pool) pool {
	p, last := run[0], run[len(run)-1]
	count := make(map[uint16]int)
	for _, e := range p.Endpoints {
		count[e.Port()]++
	}
	out := pool{Pool: p, first: p.Published, last: last.Published, shifts: last.Target != p.Target}
	for port, n := range count {
		if d := cmp.Or(cmp.Compare(n, count[out.target]), -cmp.Compare(port, out.target)); out.target == 0 || d > 0 {
			out.target = port
		}
	}
	for _, e := range p.Endpoints {
		if e.Port() == out.target {
			out.addrs = append(out.addrs, e.Addr().String())
		}
	}
	out.target = cmp.Or(out.target, p.Target, p.Published)
	return out
}

// forwarded reports whether package forward serves the pool instead of an rdr rule. For IPv6
// this depends on the endpoints: pf cannot redirect to those that have only an IPv4 address.
func (p pool) forwarded() bool { return p.ProxyProtocol || p.Proxied() }

// match returns the part of a rule that selects packets from a source to the published ports.
func (p pool) match(from string) string {
	return fmt.Sprintf("%s proto %s from %s to %s port %s", family(p.HostIP), p.Proto, from, p.to, p.published())
}

// table returns the name of the table with the addresses, such as satl_p8080_tcp_80.
func (p pool) table() string {
	return fmt.Sprintf("satl_%s_%s_%d", p.tableInfix("p"), p.Proto, p.target)
}

// closedTable returns the name of the table that turns the rule off.
func (p pool) closedTable() string { return fmt.Sprintf("satl_%s_%s", p.tableInfix("c"), p.Proto) }

// tableInfix returns the published port for a table's name. It includes the host address
// in hexadecimal if the port is published on a single one. Of an IPv6 address, only a hash fits.
func (p pool) tableInfix(kind string) string {
	switch k := p.Key(); {
	case k.AnyHost() && k.IPv6():
		return fmt.Sprintf("%sv6_%d", kind, p.Published)
	case k.AnyHost():
		return fmt.Sprintf("%s%d", kind, p.Published)
	case k.IPv6():
		sum := sha256.Sum256(p.HostIP.AsSlice())
		return fmt.Sprintf("%sv%.7s_%d", kind, base32.StdEncoding.EncodeToString(sum[:]), p.Published)
	}
	return fmt.Sprintf("%s%x_%d", kind, p.HostIP.As4(), p.Published)
}

// closedEntries returns the entries of the closed table.
func (p pool) closedEntries() []string {
	switch {
	case len(p.addrs) > 0:
		return nil
	case p.Key().IPv6():
		return []string{"::/0"}
	}
	return []string{"0.0.0.0/0"}
}

// poolsOf returns the pools in the order of their rules: the first translation rule that
// matches wins. It omits ports that are published on a loopback address: packets from
// outside must not reach them, and pf redirects no others.
func poolsOf(r redirect.Rules) []pool {
	var specific, others []pool
	for run := range runs(r.Normalise().Pools) {
		switch k := run[0].Key(); {
		case k.AnyHost():
			others = append(others, newPool(run))
		case !k.HostIP.IsLoopback():
			specific = append(specific, newPool(run))
		}
	}
	return append(specific, others...)
}

// table is a table with its entries.
type table struct {
	name    string
	entries []string
}

// tables returns the pool's tables: that of the addresses and the closed table.
func (p pool) tables() []table {
	closed := table{p.closedTable(), p.closedEntries()}
	if p.forwarded() { // package forward has the addresses
		return []table{closed}
	}
	return []table{{p.table(), p.addrs}, closed}
}

// tablesOf returns the tables of all pools.
func tablesOf(r redirect.Rules) (out []table) {
	for _, p := range poolsOf(r) {
		out = append(out, p.tables()...)
	}
	for _, p := range r.Virtual.Pools {
		out = append(out, virtualTables(p)...)
	}
	return append(out, kindTables(r.Virtual)...)
}

// hostConfig is the part of the host's configuration that the rules depend on.
type hostConfig struct {
	group   string   // interface group of our bridges and their ports
	uplinks []string // interfaces that lead out of the host, sorted
	local   bool     // pf redirects the host's own connections, see FiltersLocal
	retags  bool     // a rule before our anchor may replace our tag
	ports   portclaims.Report
}

func (h hostConfig) equal(o hostConfig) bool {
	samePorts := slices.Equal(h.ports.Addrs, o.ports.Addrs) && slices.EqualFunc(h.ports.Claims, o.ports.Claims, portclaims.Claim.Equal)
	return h.group == o.group && h.local == o.local && h.retags == o.retags && slices.Equal(h.uplinks, o.uplinks) && samePorts
}

// extent selects what rdrText returns.
type extent int

const (
	withEndpoints extent = iota // all, to load the anchor
	rulesOnly                   // without the endpoints, to find out whether it must be loaded again
)

// rdrText returns the text of the anchor satl/rdr, in the order that pf.conf(5) requires:
// tables, translation, filter. The endpoints are entries of the pools' tables.
func rdrText(r redirect.Rules, host hostConfig, what extent) string {
	r = r.Normalise()
	var tables, translation, filter strings.Builder
	for _, t := range tablesOf(r) {
		list := "{ }" // without a list, an existing table would keep its entries (pf.conf(5), TABLES)
		if what == withEndpoints && len(t.entries) > 0 {
			list = "{ " + strings.Join(t.entries, ", ") + " }"
		}
		fmt.Fprintf(&tables, "table <%s> persist %s\n", t.name, list)
	}
	ipv4 := r.Family(false)
	for _, s := range ipv4.Subnets {
		// DNS queries of tasks to their gateway are for our server, which has no IPv6 address.
		for _, proto := range []string{"tcp", "udp"} {
			fmt.Fprintf(&translation, "no rdr on %s inet proto %s from any to %s port 53\n", s.Bridge, proto, s.Gateway())
		}
	}
	for _, bridge := range internalBridges(r.Subnets) {
		for _, on := range entrances(bridge) { // the filter rules must see a forged source
			fmt.Fprintf(&translation, "no rdr on %s from ! <satl_i_%s> to any\n", on, bridge)
		}
	}
	redirectVirtual(&translation, r.Virtual, host)
	// Connections of the host to itself arrive on lo0. Redirecting them there breaks them
	// unless pf filters local connections. Those to 127.0.0.1 and ::1 are never redirected, even
	// if they arrive from outside.
	on := "on ! lo0 "
	if host.local {
		on = ""
	}
	if len(ipv4.Pools) > 0 {
		translation.WriteString("no rdr inet from any to 127.0.0.0/8\n")
	}
	if len(r.Pools) > len(ipv4.Pools) {
		translation.WriteString("no rdr inet6 from any to ::1\n")
	}
	dns := func(p pool) {
		for _, s := range ipv4.Subnets {
			if p.covers(53) && !p.Key().IPv6() && (p.Key().AnyHost() || p.HostIP == s.Gateway()) {
				fmt.Fprintf(&filter, "pass in quick on %s inet proto %s from %s to %s port 53\n", s.Bridge, p.Proto, s.Prefix, s.Gateway())
			}
		}
	}
	// Unlike "rdr pass", this lets the operator's quick rules before our anchor block clients. It needs the tag.
	action := "rdr"
	if host.retags {
		action = "rdr pass"
	} else if len(r.Pools) > 0 {
		fmt.Fprintf(&filter, "pass in quick from any to any tagged %s flags any keep state\n", tag)
	}
	for _, whole := range poolsOf(r) {
		dns(whole)
		for _, p := range host.placed(whole) {
			if p.forwarded() {
				p.filterProxied(&filter, r.Subnets)
				continue
			}
			clients := p.clients(&tables)
			fmt.Fprintf(&translation, "no rdr %s\n", p.match("<"+p.closedTable()+">"))
			fmt.Fprintf(&translation, "%s %s%s tag %s -> <%s> port %s round-robin\n", action, on, p.match(clients), tag, p.table(), p.targets())
			// Packets that were not redirected are refused.
			fmt.Fprintf(&filter, "block return in quick on ! lo0 %s\n", p.match(clients))
		}
	}
	isolate(&tables, &filter, r.Subnets, host)
	filterVirtual(&filter, r.Virtual, host)
	for _, s := range r.Subnets { // if pf.conf blocked probes, healthy tasks would be replaced
		fmt.Fprintf(&filter, "pass out quick on %s %s proto tcp from %s to %s ! tagged %s\n", s.Bridge, family(s.Prefix.Addr()), s.Gateway(), s.Prefix, tag)
	}
	return tables.String() + translation.String() + filter.String()
}

// filterProxied adds the filter rules of a port that package forward serves on the host. Tasks
// in internal networks may not use it: it leads out of them.
func (p pool) filterProxied(filter *strings.Builder, subnets []redirect.Subnet) {
	fmt.Fprintf(filter, "block return in quick on ! lo0 %s\n", p.match("<"+p.closedTable()+">"))
	for _, s := range subnets {
		if s.Internal && s.Prefix.Addr().Is6() == p.Key().IPv6() {
			for _, on := range entrances(s.Bridge) {
				fmt.Fprintf(filter, "block drop in quick on %s %s\n", on, p.match("any"))
			}
		}
	}
	fmt.Fprintf(filter, "pass in quick on ! lo0 %s\n", p.match("any"))
}

// natText returns the text of the anchor satl/nat. It translates outgoing connections, and
// redirected ones whose answers would otherwise not return through this host:
//
//   - those of tasks on this host. An endpoint that is in a network of the client would
//     answer directly, from an address that the client did not connect to.
//   - those to endpoints on other nodes, which would answer through their node's uplink.
//
// In all others, the task sees the client's address. Only connections from inside are
// redirected into an internal network.
func natText(r redirect.Rules, host hostConfig) string {
	r.Pools = nil // they are not needed, and may be thousands
	r = r.Normalise()
	var b strings.Builder
	if len(r.Subnets) > 0 {
		var all []string
		for _, s := range r.Subnets {
			all = append(all, s.Prefix.String())
		}
		fmt.Fprintf(&b, "table <satl_networks> const { %s }\n", strings.Join(all, ", "))
	}
	for _, s := range r.Subnets {
		if s.Internal { // the filter rules see translated packets, and must recognise the source
			fmt.Fprintf(&b, "no nat on ! %s %s from %s to any\n", s.Bridge, family(s.Prefix.Addr()), s.Prefix)
		}
	}
	for _, s := range r.Subnets {
		af, from := family(s.Prefix.Addr()), "<satl_networks>"
		if s.Remote && !s.Internal {
			from = "any"
			for _, a := range r.LocalIn(s) {
				fmt.Fprintf(&b, "no nat on %s %s from ! <satl_networks> to %s tagged %s\n", s.Bridge, af, a, tag)
			}
		}
		fmt.Fprintf(&b, "nat on %s %s from %s to %s tagged %s -> %s port %s\n", s.Bridge, af, from, s.Prefix, tag, s.Gateway(), natPorts)
		if s.Internal {
			continue
		}
		for _, up := range host.uplinks {
			// Without :0, pf would also use aliases and the link-local address (sys/netpfil/pf/pf_if.c).
			fmt.Fprintf(&b, "nat on %s %s from %s to any -> (%[1]s:0) port %[4]s\n", up, af, s.Prefix, natPorts)
		}
	}
	return b.String() + tunnelText(r.Tunnels, host)
}

// check returns an error if the anchors cannot express the rules.
func check(r redirect.Rules) error {
	for _, p := range poolsOf(r) {
		if err := p.Check(); err != nil {
			return err
		}
		if len(p.table()) > maxTableName {
			return fmt.Errorf("pool %s: table name %s is longer than %d characters", p.Key(), p.table(), maxTableName)
		}
	}
	for _, s := range r.Subnets {
		if !plainName(s.Bridge) || !s.Prefix.IsValid() {
			return fmt.Errorf("network on bridge %q with subnet %s: needs a subnet and a bridge name without special characters", s.Bridge, s.Prefix)
		}
	}
	return nil
}

// plainName reports whether an interface's name can be used in a rule without quotes.
func plainName(name string) bool {
	for i, c := range []byte(name) {
		letter := c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c == '_'
		if !letter && (i == 0 || c != '.' && c != '-' && (c < '0' || c > '9')) {
			return false
		}
	}
	return name != ""
}
