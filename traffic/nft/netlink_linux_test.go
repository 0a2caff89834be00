// SPDX-License-Identifier: BSD-2-Clause

package nft

import (
	"slices"
	"testing"

	"golang.org/x/sys/unix"

	"satld/test/nettest"
	"satld/traffic/redirect"
)

var ruleMessage = slices.Concat(attributes{unix.NFPROTO_IPV4, 0, 0, 0},
	textAttribute(unix.NFTA_RULE_CHAIN, "input"), textAttribute(unix.NFTA_RULE_USERDATA, "\x01\x01x\x00\x03ab"))

func TestParseMessage(t *testing.T) {
	if m, ok := parseMessage(ruleMessage); !ok || parseRule(m) != (listedRule{"input", "ab"}) {
		t.Errorf("%v, %t", parseRule(m), ok)
	}
	for _, size := range []int{3, 6, len(ruleMessage) - 1} {
		if _, ok := parseMessage(ruleMessage[:size]); ok {
			t.Errorf("a message that is truncated to %d bytes is accepted", size)
		}
	}
}

func FuzzHolds(f *testing.F) {
	f.Add([]byte(ruleMessage))
	f.Fuzz(func(t *testing.T, data []byte) {
		m, _ := parseMessage(data)
		l := listing{chains: []listedChain{parseChain(m)}, rules: []listedRule{parseRule(m)}}
		if l.holds(plan(redirect.Rules{Subnets: []redirect.Subnet{front}}, "", ipv4)) || (flowFilter{}).selects(m) {
			t.Error("accepted")
		}
	})
}

func TestCutDumpsOnce(t *testing.T) {
	l := newLab(t)
	var sent []int
	l.r.sent = func(kind int) { sent = append(sent, kind) }
	nettest.Must(t, l.r.Cut(t.Context(), []redirect.Flow{{Key: l.pool("tcp").Key()}}))
	if !slices.Equal(sent, []int{getEntries}) {
		t.Errorf("requests %v", sent)
	}
}
