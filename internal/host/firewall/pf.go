// SPDX-License-Identifier: BSD-2-Clause

package firewall

import (
	"net/netip"
	"slices"
	"strings"
)

// PFPacket is the first packet of a connection, as pf's filter rules see it.
type PFPacket struct {
	Out       bool   // it leaves through the interface
	Tag       string // set if it was redirected
	Interface string
	Groups    []string // of the interface; nil: unknown
	Proto     string
	From      netip.Addr     // invalid: any other host
	Tasks     []netip.Prefix // no other host has these addresses
	To        netip.AddrPort
}

// PFBlock is a rule that drops a packet.
type PFBlock struct {
	Rule  string
	Early bool // it does so before pf reaches satld's anchor
}

// Blocker returns the rule that drops p, whichever host has sent it. Tables and other anchors are not read: if
// they could pass p, it counts as passing. satld's anchor passes p when it arrives.
func (rules PF) Blocker(p PFPacket) (last PFBlock, found bool) {
	early := true
	for _, r := range rules {
		a := r.test(p)
		switch {
		case a == no:
		case r.ours && !p.Out:
			return PFBlock{}, false
		case r.ours:
			early = false
		case r.action == "anchor", r.tags: // a new tag changes which rules match
			return PFBlock{}, false
		case r.action == "pass" && r.quick:
			return PFBlock{}, false
		case r.action == "pass":
			last, found = PFBlock{}, false
		case r.action == "block" && a == yes:
			if r.quick {
				return PFBlock{r.text, early}, true
			}
			last, found = PFBlock{Rule: r.text}, true
		}
	}
	return last, found
}

func (r pfRule) test(p PFPacket) answer {
	direction, af, port := "in", "inet", int(p.To.Port())
	if p.Out {
		direction = "out"
	}
	if p.To.Addr().Is6() {
		af = "inet6"
	}
	switch {
	case r.direction != "" && r.direction != direction, r.family != "" && r.family != af:
		return no
	case r.proto != "" && r.proto != p.Proto && r.proto != protoNumbers[p.Proto]:
		return no
	case r.fromPorts.privileged(): // the rule is for the answers of a server
		return no
	case r.ports != nil && (r.ports.first <= port && port <= r.ports.last) == r.ports.negated:
		return no
	}
	a := min(r.on.test(p.isOn), r.from.test(p.isFrom), r.to.test(p.isTo), r.tagged.test(p.isTagged))
	if r.uncertain {
		return min(a, maybe)
	}
	return a
}

func (o operand) test(matches func(value string) answer) answer {
	if o.value == "" {
		return yes
	}
	a := matches(o.value)
	if o.negated && a != maybe {
		return certain(a == no)
	}
	return a
}

func certain(matches bool) answer {
	if matches {
		return yes
	}
	return no
}

func (p PFPacket) isOn(name string) answer {
	if name == p.Interface {
		return yes
	}
	mayBeGroup := strings.TrimRight(name, "0123456789") == name
	if mayBeGroup && p.Groups == nil {
		return maybe
	}
	return certain(slices.Contains(p.Groups, name))
}

func (p PFPacket) isFrom(hosts string) answer {
	if p.From.IsValid() || hosts == "any" {
		return includes(hosts, p.From)
	}
	prefix, err := netip.ParsePrefix(hosts)
	onlyTasks := err == nil && slices.ContainsFunc(p.Tasks, func(t netip.Prefix) bool { return t.Bits() <= prefix.Bits() && t.Overlaps(prefix) })
	if onlyTasks || hosts == "(self)" {
		return no
	}
	return maybe
}

func (p PFPacket) isTo(hosts string) answer { return includes(hosts, p.To.Addr()) }

func (p PFPacket) isTagged(tag string) answer { return certain(tag == p.Tag) }

// includes says whether the source or destination of a rule has an address.
func includes(hosts string, a netip.Addr) answer {
	if hosts == "any" {
		return yes
	}
	if prefix, err := netip.ParsePrefix(hosts); err == nil {
		return certain(prefix.Contains(a))
	}
	if one, err := netip.ParseAddr(hosts); err == nil {
		return certain(one == a)
	}
	return maybe // a table, a range, or the addresses of an interface
}
