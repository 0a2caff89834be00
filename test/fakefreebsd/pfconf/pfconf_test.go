// SPDX-License-Identifier: BSD-2-Clause

package pfconf

import (
	"net/netip"
	"strings"
	"testing"
)

// The fake refuses what pfctl refuses, and whatever it does not support.
func TestParseRefuses(t *testing.T) {
	for text, want := range map[string]string{
		"rdr pass inet proto tcp from any to any port 80 -> <t> port 80 round-robin\nset skip on lo0": "stdin:2: Rules must be in order",
		"block drop in quick from any to any\nnat on vtnet0 inet from 10.0.0.0/8 to any -> (vtnet0)":  "stdin:2: Rules must be in order",
		"no rdr inet from any to any port 80":                                                                          "port only applies to tcp/udp/sctp",
		"table <" + strings.Repeat("x", 32) + "> persist":                                                              "syntax error",
		"rdr pass inet proto tcp from any to any port 80":                                                              "syntax error",
		"no rdr inet proto tcp from any to any port 80 -> <t>":                                                         "syntax error",
		"rdr pass inet proto tcp from any to any port 80 -> <t> port 80 random":                                        "syntax error",
		"rdr pass inet proto tcp from any to any port 80 -> <t> port 99999 round-robin":                                "unknown port",
		"nat on a-name-of-sixteen inet from 10.0.0.0/8 to any -> (vtnet0)":                                             "syntax error",
		"rdr pass inet proto tcp from any to 10.0.0.300 port 80 -> <t> port 80 round-robin":                            "could not parse host",
		"table <t> persist { 10.0.0.1, what? }":                                                                        "could not parse host",
		"no rdr inet from any to fd00::1":                                                                              "no valid combination",
		"pass inn all":                                                                                                 "syntax error",
		"block return in quick on vtnet0 inet proto tcp from any to any port 80\nblock drop in quick fromm any to any": "stdin:2: syntax error",
	} {
		if _, err := Parse(text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", text, err, want)
		}
	}
}

func TestMatches(t *testing.T) {
	p := Packet{
		Proto: "tcp", From: netip.MustParseAddrPort("10.88.0.2:1000"), To: netip.MustParseAddrPort("192.0.2.10:80"), On: []string{"satl0", "satlg"},
		Self:   []netip.Addr{netip.MustParseAddr("192.0.2.10")},
		Tables: func(string) []string { return []string{"10.88.0.0/20", "!10.88.0.1"} },
	}
	for text, want := range map[string]bool{
		"from any to any": true,
		"on satlg inet proto tcp from <inside> to (self) port 80":   true,
		"on ! satlg inet from any to any":                           false,
		"on ! lo0 inet from any to any":                             true,
		"inet6 from any to any":                                     false,
		"proto udp from any to any":                                 false,
		"proto tcp from any to any port 81":                         false,
		"from ! 10.88.0.0/20 to any":                                false,
		"from any to ! (self)":                                      false,
		"from any to <inside>":                                      false,
		"inet proto tcp from 10.88.0.2 to 192.0.2.0/24 port 80":     true,
		"inet proto tcp from 10.88.0.2 to 127.0.0.0/8 port 80":      false,
		"on satl0 inet proto tcp from 10.88.0.0/20 to any":          true,
		"on satl0 inet proto tcp from 10.88.0.0/20 to ! 10.88.0.1":  true,
		"on vtnet0 inet proto tcp from 10.88.0.0/20 to any port 80": false,
	} {
		rules, err := Parse("block drop in quick " + text)
		if err != nil || rules.Rules[0].Matches(p) != want {
			t.Errorf("%s: %v, want a match: %t", text, err, want)
		}
	}
	p.From = netip.MustParseAddrPort("10.88.0.1:1000") // the exception of the table
	if rules, err := Parse("block drop in quick from <inside> to any"); err != nil || rules.Rules[0].Matches(p) {
		t.Errorf("an exception of a table matches (%v)", err)
	}
}
