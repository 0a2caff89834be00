// SPDX-License-Identifier: BSD-2-Clause

package nft

import (
	"net/netip"
	"strings"
	"testing"

	"satld/internal/host/command"
	"satld/internal/host/finding"
	"satld/internal/host/firewall"
	"satld/test/nettest"
	"satld/traffic/redirect"
)

// Cases pool-5 and pool-10 for nftables.
func TestForeignTableUntouched(t *testing.T) {
	l := newLab(t)
	nft(t, `table ip foreign {
	set blocked {
		type ipv4_addr
		elements = { 203.0.113.1, 203.0.113.2 }
	}
	chain input {
		type filter hook input priority 0; policy accept;
		ip saddr @blocked counter drop
		tcp dport 18081 accept
	}
	chain pools {
	}
}
`)
	t.Cleanup(func() { nft(t, "delete table ip foreign\n") })
	before := ruleset(t, "foreign")
	for i := range 100 {
		if i%2 == 0 {
			l.apply(t, l.pool("tcp", l.addrA))
		} else {
			l.apply(t, l.pool("udp", l.addrB))
		}
	}
	nettest.Must(t, l.r.Clear(t.Context()))
	if after := ruleset(t, "foreign"); after != before || before == "" {
		t.Errorf("before:\n%s\nafter:\n%s", before, after)
	}
}

func TestAuditSeesDrift(t *testing.T) {
	l := newLab(t)
	audit := func(what string, want bool) {
		t.Helper()
		if same, err := l.r.Audit(t.Context()); same != want || err != nil {
			t.Errorf("%s: %t, %v", what, same, err)
		}
	}
	audit("before any Apply", true)
	p := []redirect.Pool{l.pool("tcp", l.addrA, l.addrB), l.pool("udp")}
	p[1].HostIP = netip.MustParseAddr("192.0.2.1")
	table := l.r.table
	l.apply(t, p...)
	audit("after Apply", true)
	whole := ruleset(t, table)
	for what, change := range map[string]string{
		"everything flushed": "flush ruleset\n",
		"table flushed":      "flush table ip " + table + "\n",
		"table deleted":      "delete table ip " + table + "\n",
		"a rule added":       "add rule ip " + table + " forward drop\n",
		"a rule inserted":    "insert rule ip " + table + " pools tcp dport 18081 accept\n",
		"a chain added":      "add chain ip " + table + " x\nadd rule ip " + table + " x drop\n",
		"a pool flushed":     "flush chain ip " + table + " port_tcp_18081\n",
		"a map flushed":      "flush map ip " + table + " port_pools\n",
		"an element added":   "add element ip " + table + " taken_addrs { 192.0.2.1 }\n",
		"an element changed": "flush map ip " + table + " port_pools\nadd element ip " + table + " port_pools { 6 . 18081 : accept }\n",
		"the policy changed": "add chain ip " + table + " forward { policy drop; }\n",
	} {
		nft(t, change)
		audit(what, false)
		nettest.Must(t, l.r.Apply(t.Context(), l.rules(p...)))
		if what == "a chain added" {
			// Apply empties the unknown chain, and does not delete it.
			nft(t, "delete chain ip "+table+" x\n")
		}
		audit(what+", repaired", true)
		if now := ruleset(t, table); stripHandles(now) != stripHandles(whole) {
			t.Errorf("%s: repaired to\n%s", what, now)
		}
	}
	// A chain with another priority, as an older version might have left it.
	nft(t, "delete table ip "+table+"\n")
	nft(t, "table ip "+table+" {\n chain forward { type filter hook forward priority 10; policy drop;\n }\n}\n")
	audit("elsewhere", false)
	nettest.Must(t, l.r.Apply(t.Context(), l.rules(p...)))
	audit("elsewhere, repaired", true)
	// The table of another daemon does not matter.
	other, err := New(Config{Table: table + "b"})
	nettest.Must(t, err)
	nettest.Must(t, other.Apply(t.Context(), l.rules()))
	audit("another daemon's table", true)
	nettest.Must(t, other.Clear(t.Context()))
	nettest.Must(t, other.Clear(t.Context())) // twice is fine
	audit("another daemon left", true)
}

// The table is listed only after another program has changed any nftables rules.
func TestAuditListsOnlyChanges(t *testing.T) {
	l := newLab(t)
	l.apply(t, l.pool("tcp", l.addrA))
	calls := countCalls(l.r)
	audit := func(what string, wantCalls int, want bool) {
		t.Helper()
		*calls = 0
		if same, err := l.r.Audit(t.Context()); same != want || err != nil || *calls != wantCalls {
			t.Errorf("%s: %t, %v, %d calls; want %t, %d calls", what, same, err, *calls, want, wantCalls)
		}
	}
	all := len(l.r.families)
	audit("after Apply", 0, true)
	l.apply(t, l.pool("tcp", l.addrB))
	audit("after a change of ours", 0, true)
	nft(t, "table ip foreign {\n}\n")
	t.Cleanup(func() { nft(t, "delete table ip foreign\n") })
	audit("another table added", all, true)
	audit("unchanged since", 0, true)
	nft(t, "flush table ip "+l.r.table+"\n")
	audit("flushed", 1, false)
	audit("still flushed", 1, false)
	l.apply(t, l.pool("tcp", l.addrA))
	audit("repaired", 0, true)
}

func stripHandles(s string) string {
	var out []string
	for line := range strings.Lines(s) {
		text, _, _ := strings.Cut(line, " # handle")
		out = append(out, strings.TrimRight(text, "\n"))
	}
	return strings.Join(out, "\n")
}

func TestForwardDropIsReported(t *testing.T) {
	l := newLab(t)
	l.apply(t)
	warnings := func(bridges ...string) []string {
		needs := firewall.Needs{Bridges: bridges}
		for _, s := range l.rules().Subnets {
			needs.Subnets = append(needs.Subnets, s.Prefix)
		}
		return finding.Warnings(append(firewall.Check(t.Context(), command.Run, needs), l.r.Finding())...)
	}
	if w := warnings("nf0"); len(w) > 0 {
		t.Errorf("on a clean host: %v", w)
	}
	nft(t, "table ip filter {\n chain DOCKER-USER {\n }\n chain FORWARD { type filter hook forward priority 0; policy drop;\n jump DOCKER-USER\n }\n}\n")
	t.Cleanup(func() { nft(t, "delete table ip filter\n") })
	w := warnings("nf0", "nf1")
	if len(w) != 1 || !strings.Contains(w[0], "for b in nf0 nf1; do iptables -I DOCKER-USER -i $b -j ACCEPT") {
		t.Errorf("%v", w)
	}
	if got, err := l.b.Ask("tcp4", "192.0.2.9:80"); err == nil {
		t.Errorf("the reported rule does not drop: %q", got)
	}
	nft(t, "add rule ip filter DOCKER-USER iifname \"nf0\" counter accept\nadd rule ip filter DOCKER-USER oifname \"nf0\" counter accept\n")
	if w := warnings("nf0"); len(w) > 0 {
		t.Errorf("after the operator let it pass: %v", w)
	}
	if got, err := l.b.Ask("tcp4", "192.0.2.9:80"); got != "r" {
		t.Errorf("after the operator let it pass: %q, %v", got, err)
	}
}
