// SPDX-License-Identifier: BSD-2-Clause

package firewall

import (
	"net/netip"
	"slices"
	"strings"
)

// This file finds lines of pf.conf that do harm because of their place before or after satld's anchors.

// before returns the rules before the line that evaluates satld's anchors, such as "nat-anchor". Without that line, it returns none.
func (rules PF) before(action string) PF {
	return rules[:max(0, slices.IndexFunc(rules, func(r pfRule) bool { return r.ours && r.action == action }))]
}

// texts returns those of the selected rules.
func (rules PF) texts(selected func(pfRule) bool) (lines []string) {
	for _, r := range rules {
		if selected(r) {
			lines = append(lines, r.text)
		}
	}
	return lines
}

// Narrowed returns the lines that evaluate satld's anchors only for some packets, unless another line does it for all.
func (rules PF) Narrowed() []string {
	forAll := func(r pfRule) bool {
		restricted := r.direction != "" || r.family != "" || r.proto != "" || r.tagged.value != ""
		return !restricted && r.on.value == "" && r.from.isAny() && r.to.isAny()
	}
	return rules.texts(func(r pfRule) bool {
		return r.ours && !slices.ContainsFunc(rules, func(o pfRule) bool { return o.ours && o.action == r.action && forAll(o) })
	})
}

// Retagging returns the rules that can replace the tag of a redirected packet before satld's anchor sees it.
func (rules PF) Retagging(tag string) []string {
	return rules.before("anchor").texts(func(r pfRule) bool {
		return r.tags && r.direction != "out" && r.tagged.test(PFPacket{Tag: tag}.isTagged) == yes
	})
}

// PassedEarly returns the rules that pass a task's TCP or UDP before satld's anchor can drop it. It ignores
// the ports of p, and rules that depend on a table.
func (rules PF) PassedEarly(p PFPacket) []string {
	return rules.before("anchor").texts(func(r pfRule) bool {
		if r.action != "pass" || !r.quick || r.fromPorts != nil {
			return false
		}
		r.ports, r.uncertain = nil, false // as with "keep state"
		return slices.ContainsFunc([]string{"tcp", "udp"}, func(proto string) bool {
			p.Proto = proto
			return r.test(p) == yes
		})
	})
}

// Untranslated returns the rules that exempt a task's packets to all other hosts from satld's nat rules.
func (rules PF) Untranslated(task netip.Addr) []string {
	return rules.before("nat-anchor").texts(func(r pfRule) bool {
		fromTask := r.from.test(PFPacket{From: task}.isFrom) == yes
		return r.action == "no nat" && r.tagged.value == "" && r.on.value != "lo0" && r.family != "inet6" && fromTask && r.to.isAny()
	})
}

// OverruledBans returns the rules that block some hosts, but not at published ports: satld's anchor passes a
// packet unless a quick rule before it has blocked that. own has the host's addresses.
func (rules PF) OverruledBans(own []netip.Addr) []string {
	bans := func(r pfRule) bool {
		// antispoof expands to rules for the host's own addresses and networks.
		antispoof := strings.HasPrefix(r.from.value, "(") || slices.ContainsFunc(own, func(a netip.Addr) bool { return includes(r.from.value, a) == yes })
		spoofed := r.on.negated || antispoof && !r.from.negated
		return r.action == "block" && r.direction != "out" && !r.from.isAny() && !spoofed && r.to.isAny() && !r.hasPorts
	}
	early := rules.before("anchor")
	if !slices.ContainsFunc(rules, func(r pfRule) bool { return r.ours }) {
		return nil
	}
	return append(early.texts(func(r pfRule) bool { return bans(r) && !r.quick }), rules[len(early):].texts(bans)...)
}
