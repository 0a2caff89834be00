// SPDX-License-Identifier: BSD-2-Clause

package pf

import (
	"net/netip"
	"strings"
	"testing"

	"satld/internal/host/finding"
)

func TestCheckFindsADefaultBlock(t *testing.T) {
	for rules, blocked := range map[string]bool{
		"": false,
		"block drop all\npass in from <office> to any flags S/SA keep state": true,
		"block drop all\npass in from <tasks> to any flags S/SA keep state":  false,
		"block drop all":           true,
		"block return in log all":  true,
		"block drop out all":       false,
		"block drop in on em0 all": false,
		"block drop all\npass out all flags S/SA keep state\npass in proto tcp from any to any port = ssh flags S/SA keep state": true,
		"block drop all\npass in inet proto icmp all keep state":                                                                 true,
		"block drop all\npass all flags S/SA keep state":                                                                         false,
		"pass all flags S/SA keep state\nblock drop all":                                                                         true,
		"block drop all\npass on satl01234567g all flags S/SA keep state":                                                        false,
		"pass in quick inet from 10.88.0.0/16 to any flags S/SA keep state\nblock drop all":                                      false,
		"block drop all\npass in inet from 192.168.0.0/16 to any flags S/SA keep state":                                          true,
	} {
		m := newMemory()
		m.anchors[""] = &anchor{tables: map[string][]string{"office": {"192.0.2.0/24"}, "tasks": {"10.0.0.0/8"}}}
		m.rules = "anchor \"satl/*\" all\n" + rules + "\n"
		got := Check(t.Context(), configOf(m), []netip.Prefix{front.Prefix})
		if len(got) != 1 || (got[0].Severity == finding.OK) == blocked || blocked && !strings.Contains(got[0].Fix, "pass on satl01234567g") {
			t.Errorf("%q: %v", rules, got)
		}
	}
}
