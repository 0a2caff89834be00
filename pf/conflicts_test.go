// SPDX-License-Identifier: BSD-2-Clause

package pf

import (
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"satld/internal/host/finding"
	"satld/internal/host/firewall"
	"satld/internal/model/nodefault"
	"satld/traffic/redirect"
)

const (
	keepState = " flags S/SA keep state\n"
	// bastilleRules are those that hosts with Bastille usually have.
	bastilleRules = "block drop in all\npass out quick all" + keepState +
		"block drop in on ! vtnet0 inet from 192.0.2.0/24 to any\nblock drop in inet from 192.0.2.1 to any\n" +
		"pass in inet proto tcp from any to any port = ssh" + keepState
)

func TestConflictsAreNamed(t *testing.T) {
	for _, c := range []struct {
		skip, nat, before string
		internal          bool
		label             nodefault.Label
		line              string
	}{
		{skip: "bridge satl0", label: nodefault.PFBreaks, line: "set skip on bridge"},
		{skip: "satl0", label: nodefault.PFBreaks, line: "set skip on satl0"},
		{skip: "satl01234567g satl0", label: nodefault.PFBreaks, line: "set skip on satl01234567g"},
		{skip: "vtnet0", label: nodefault.PFBreaks, line: "set skip on vtnet0"},
		{skip: "epair", label: nodefault.PFWeakens, line: "set skip on epair"},
		{nat: "nat-anchor \"satl/*\" all\nrdr-anchor \"satl/*\" on vtnet0 all\n", label: nodefault.PFBreaks, line: `rdr-anchor "satl/*" on vtnet0 all`},
		{nat: "no nat on vtnet0 inet from 10.0.0.0/8 to any\n" + guarded, label: nodefault.PFWeakens, line: "no nat on vtnet0 inet from 10.0.0.0/8 to any"},
		{before: "pass in quick on bridge all" + keepState, label: nodefault.PFWeakens, line: "pass in quick on bridge all"},
		{before: "pass quick inet proto udp from 10.0.0.0/8 to any keep state\n", label: nodefault.PFWeakens, line: "pass quick inet proto udp"},
		{before: bastilleRules, internal: true, label: nodefault.PFWeakens, line: "pass out quick all"},

		{skip: "lo lo0 bridge0 epair0a"},
		{nat: "no nat inet from 10.0.0.0/8 to 172.16.0.0/12\n" + guarded},
		{before: bastilleRules},
		{before: "pass in quick on vtnet0 all" + keepState + "pass quick inet proto icmp all keep state\npass in quick from <office> to any" + keepState},
	} {
		m, rules := newMemory(), rulesOf(web("10.88.0.2:80"))
		for name := range strings.FieldsSeq(c.skip) {
			m.skip += "\n" + name + " (skip)"
		}
		if m.rules = c.before + ourAnchor + "pass all" + keepState; c.nat != "" {
			m.nat = c.nat
		}
		if c.internal {
			rules.Subnets = append(rules.Subnets, internal)
		}
		r, labels := open(t, m), make(map[string]string)
		problemWith(t, r, rules)
		r.AddLabels(labels)
		cfg := configOf(m)
		cfg.Networks = rules.Subnets
		warnings := finding.Warnings(Check(t.Context(), cfg, []netip.Prefix{front.Prefix})...)
		switch {
		case c.line == "" && len(labels)+len(warnings) == 0:
		case c.line != "" && len(labels) == 1 && strings.Contains(labels[string(c.label)], c.line) && len(warnings) == 1 && strings.Contains(warnings[0], c.line):
		default:
			t.Errorf("%+v\nlabels: %v\ndoctor: %q", c, labels, warnings)
		}
	}
}

func TestConflictFollowsNetworks(t *testing.T) {
	m := newMemory()
	m.skip = "\n" + back.Bridge + " (skip)"
	r := open(t, m)
	for i, subnets := range [][]redirect.Subnet{{front}, {front, back}, {front}} {
		labels := make(map[string]string)
		problemWith(t, r, redirect.Rules{Subnets: subnets})
		if r.AddLabels(labels); len(labels) != len(subnets)-1 {
			t.Errorf("step %d: %v", i, labels)
		}
	}
}

func TestBansThatDoNotApply(t *testing.T) {
	const ban, quickBan = "block drop in from <banned> to any\n", "block drop in quick from <banned> to any\n"
	for rules, named := range map[string]bool{
		ban + ourAnchor:           true,
		ourAnchor + quickBan:      true,
		quickBan + ourAnchor:      false,
		bastilleRules + ourAnchor: false,
		closedHost:                false,
		ourAnchor + "block drop in quick proto tcp from <banned> to any port = ssh\n": false,
	} {
		got := checkBans(firewall.ParsePF(rules), []netip.Addr{netip.MustParseAddr("192.0.2.1")})
		if (len(got) > 0) != named || named && !strings.Contains(fmt.Sprint(got), "<banned>") {
			t.Errorf("%v for:\n%s", got, rules)
		}
	}
}

// Our anchor would drop a redirected packet that has lost its tag, so such a host keeps "rdr pass".
func TestRetaggingKeepsPortsOpen(t *testing.T) {
	for rules, skipsFilter := range map[string]bool{
		"pass in on vtnet0 all keep state tag LAN\n" + ourAnchor:               true,
		"pass in on vtnet0 all keep state tag LAN ! tagged satl\n" + ourAnchor: false,
		"pass out all keep state tag OUT\n" + ourAnchor:                        false,
		ourAnchor + "pass in on vtnet0 all keep state tag LAN\n":               false,
	} {
		m := newMemory()
		m.rules = rules
		r, named := open(t, m), make(map[string]string)
		problemWith(t, r, rulesOf(web("10.88.0.2:80")))
		r.AddLabels(named)
		text := m.anchors["satl/rdr"].text
		if strings.Contains(text, "rdr pass") != skipsFilter || (len(named) > 0) != skipsFilter {
			t.Errorf("%sgives %v and:\n%s", rules, named, text)
		}
	}
}
