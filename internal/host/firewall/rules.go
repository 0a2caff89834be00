// SPDX-License-Identifier: BSD-2-Clause

package firewall

import (
	"net/netip"
	"slices"
	"strconv"
	"strings"
)

// hook is the place in the kernel at which a chain filters.
type hook string

const (
	input   hook = "input"
	forward hook = "forward"
)

// family is an address family, by its name in nft(8).
type family string

const (
	ipv4 family = "ip"
	ipv6 family = "ip6"
	both family = "inet"
)

// protocol returns the name of one family in the conditions of rules.
func (f family) protocol() string { return map[family]string{ipv4: "ipv4", ipv6: "ipv6"}[f] }

// protoNumbers has the protocols as tools print them without /etc/protocols.
var protoNumbers = map[string]string{"tcp": "6", "udp": "17", "sctp": "132"}

// packet is the first packet of a connection. An invalid address and port 0 stand for any.
type packet struct {
	hook       hook
	family     family
	in, out    string // interfaces
	from, to   netip.Addr
	proto      string
	port       int
	redirected bool
	hopeful    bool // a condition that is not known may match
}

// answer says whether a rule matches a packet.
type answer int

const (
	no    answer = iota
	maybe        // for some of the values that the packet leaves open
	yes
)

// field is what a condition looks at.
type field int

const (
	unknownField field = iota // such as a mark: see packet.hopeful
	rateField                 // or another limit
	familyField
	inField
	outField
	fromField
	toField
	toTypeField
	protoField
	portField
	stateField // and status of conntrack
)

// condition compares a field with values in the notation of nft(8): "sb*", "80-89", "10.0.0.0/8", "@set".
type condition struct {
	field   field
	negated bool
	values  []string
}

func (c condition) test(p packet) answer {
	var equals func(value string) bool
	switch c.field {
	case unknownField:
		if p.hopeful {
			return maybe
		}
		return no
	case rateField:
		return maybe
	case familyField:
		equals = named(p.family.protocol())
	case inField:
		equals = named(p.in)
	case outField:
		equals = named(p.out)
	case fromField:
		equals = covers(p.from)
	case toField:
		equals = covers(p.to)
	case toTypeField:
		equals = named(map[hook]string{input: "local", forward: "unicast"}[p.hook])
	case protoField:
		equals = func(v string) bool { return v == p.proto || v == protoNumbers[p.proto] }
	case portField:
		equals = spans(p.port)
	case stateField:
		equals = func(v string) bool { return v == "new" || v == "dnat" && p.redirected }
	}
	// The elements of named sets are not read. Sets of addresses are lists of other hosts.
	inSet := slices.ContainsFunc(c.values, func(v string) bool { return strings.HasPrefix(v, "@") })
	switch {
	case equals == nil, inSet && c.field != fromField && c.field != toField:
		return maybe
	case slices.ContainsFunc(c.values, equals) != c.negated:
		return yes
	}
	return no
}

func named(name string) func(string) bool {
	return func(v string) bool {
		prefix, wild := strings.CutSuffix(v, "*")
		return v == name || wild && strings.HasPrefix(name, prefix)
	}
}

// covers returns nil for any address.
func covers(a netip.Addr) func(string) bool {
	if !a.IsValid() {
		return nil
	}
	return func(v string) bool {
		p, err := netip.ParsePrefix(v)
		return v == a.String() || err == nil && p.Contains(a)
	}
}

// spans returns nil for any port.
func spans(port int) func(string) bool {
	if port == 0 {
		return nil
	}
	return func(v string) bool {
		from, to, _ := strings.Cut(v, "-")
		first, err := strconv.Atoi(from)
		if last, noRange := strconv.Atoi(to); noRange == nil {
			return err == nil && first <= port && port <= last
		}
		return err == nil && first == port
	}
}

// verdict is what a rule does with the packets that it matches.
type verdict int

const (
	proceed verdict = iota
	accept
	drop // or reject
	leave
	jump
	goTo
)

type rule struct {
	conditions []condition
	verdict    verdict
	target     string // of jump and goTo
}

// mayAccept returns a rule whose outcome is not known, as when it passes packets to a program.
func mayAccept(conditions []condition) rule {
	return rule{conditions: append(slices.Clip(conditions), condition{field: unknownField}), verdict: accept}
}

func (r rule) test(p packet) answer {
	a := yes
	for _, c := range r.conditions {
		a = min(a, c.test(p))
	}
	return a
}

// baseChain is a chain that the kernel calls.
type baseChain struct {
	name  string
	hook  hook
	drops bool // its policy
}

// table is a table of another program.
type table struct {
	family family
	name   string
	tool   string // the iptables(8) that writes it, or "" for nft(8)
	bases  []baseChain
	chains map[string][]rule
}

// blocker returns a base chain that drops p, whichever values it takes for those that it leaves open.
func (t table) blocker(p packet) (chain string, found bool) {
	if t.family != both && t.family != p.family {
		return "", false
	}
	for _, b := range t.bases {
		if b.hook != p.hook {
			continue
		}
		if accepts, returns := t.walk(b.name, p); !accepts && (b.drops || !returns) {
			return b.name, true
		}
	}
	return "", false
}

// walk reports whether a chain can accept p, and whether p can return from it. The kernel allows no loops.
func (t table) walk(chain string, p packet) (accepts, returns bool) {
	for _, r := range t.chains[chain] {
		a := r.test(p)
		if a == no {
			continue
		}
		continues := false
		switch r.verdict {
		case proceed:
			continues = true
		case accept:
			accepts = true
		case drop:
		case leave:
			returns = true
		case jump:
			accepts, continues = t.walk(r.target, p)
		case goTo:
			var back bool
			accepts, back = t.walk(r.target, p)
			returns = returns || back
		}
		if accepts || a == yes && !continues {
			return accepts, returns
		}
	}
	return false, true
}
