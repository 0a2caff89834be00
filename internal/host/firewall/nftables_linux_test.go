// SPDX-License-Identifier: BSD-2-Clause

package firewall

import (
	"os/exec"
	"slices"
	"strings"
	"testing"

	"satld/internal/host/command"
	"satld/internal/host/finding"
	"satld/test/nettest"
)

func TestMain(m *testing.M) { nettest.Main(m) }

// zones has the structure of the rules of firewalld 1.3.
const zones = `table inet firewalld {
	chain public { tcp dport 22 accept; ip6 daddr fe80::/64 udp dport 4790 accept; meta l4proto { icmp, icmpv6 } accept; reject with icmpx admin-prohibited; }
	chain trusted { accept; }
	chain ZONES { TRUSTED goto public; }
	chain filter_INPUT { type filter hook input priority 10; ct state { established, related } accept; ct status dnat accept; iifname "lo" accept; ct state invalid drop; jump ZONES; reject; }
	chain closed { reject; }
	chain FORWARD_ZONES { TRUSTED goto closed; }
	chain filter_FORWARD { type filter hook forward priority 10; ct status dnat accept; ip6 daddr { ::/96, 2002::/24 } reject; jump FORWARD_ZONES; reject; }
}
`

// load replaces the ruleset, and returns the tables that Check reads.
func load(t *testing.T, rules string) []table {
	t.Helper()
	nettest.Require(t)
	if _, err := exec.LookPath("nft"); err != nil {
		t.Skip("SKIPPED: nft is not installed")
	}
	_, err := command.Run(t.Context(), command.Command{Argv: []string{"nft", "-f", "-"}, Stdin: "flush ruleset\n" + rules})
	nettest.Must(t, err)
	tables, err := readTables(t.Context(), command.Run)
	nettest.Must(t, err)
	return tables
}

func TestNftables(t *testing.T) {
	in := func(rules string) string {
		return "table inet filter {\nset open { type inet_service; }\nset bad { type ipv4_addr; }\nchain lan { udp dport 4000-4999 accept; }\n" +
			"chain in { type filter hook input priority 0; " + rules + "; }\n}\n"
	}
	nettest.WithoutProtocolNames(t)
	for name, c := range map[string]struct {
		rules   string
		dropped []string
	}{
		"firewalld":                 {strings.ReplaceAll(zones, "TRUSTED", ""), []string{outgoing, names, served, cluster, tunnels}},
		"firewalld with the remedy": {strings.ReplaceAll(zones, "TRUSTED", `iifname "satl0" goto trusted; iifname "sb*" goto trusted;`), []string{served, cluster, tunnels}},
		"Debian's default":          {in("policy accept"), nil},
		"banned hosts":              {in("ip saddr @bad drop; meta mark 1 drop; tcp flags & (fin|syn) == fin|syn drop"), nil},
		"verdict maps":              {in(`policy drop; ct state vmap { established : accept, invalid : drop }; iifname vmap { "lo" : accept, "eth1" : jump lan }`), []string{names, served, cluster}},
		"sets and limits":           {in("policy drop; tcp dport { 22, 2000-3000 } limit rate 5/second counter accept; udp dport @open accept"), []string{served}},
		"protocols":                 {in("policy drop; meta l4proto { tcp, udp } accept"), nil},
		"negation":                  {in(`iifname != "eth*" fib daddr type local return; meta nfproto ipv4 drop`), []string{served, cluster, tunnels}},
		"the containers' addresses": {in("policy drop; ip saddr 10.88.0.0/16 udp dport 53 accept; ip6 saddr fd00::/8 accept"), []string{served, cluster, tunnels}},
	} {
		t.Run(name, func(t *testing.T) { expect(t, load(t, c.rules)[0], c.dropped...) })
	}
}

// The commands for a table of the operator's own end all findings.
func TestNftablesRemedy(t *testing.T) {
	load(t, "table inet filter {\nchain in { type filter hook input priority 0; drop; }\nchain through { type filter hook forward priority 0; policy drop; }\n}\n")
	found := Check(t.Context(), command.Run, needs)
	if len(found) != 3 {
		t.Fatalf("want findings about containers, published ports and nodes, got %v", found)
	}
	for _, f := range found {
		_, err := command.Run(t.Context(), command.New("sh", "-c", strings.Replace(f.Fix, "NODES=NETWORK", "NODES=192.0.2.0/24", 1)))
		nettest.Must(t, err)
	}
	if found = Check(t.Context(), command.Run, needs); slices.ContainsFunc(found, func(f finding.Finding) bool { return f.Severity != finding.OK }) {
		t.Errorf("after the commands: %v", found)
	}
}

func TestDropsOfNftables(t *testing.T) {
	through := func(rules string) string {
		return "table inet filter {\nset tasks { type ipv4_addr; }\nset flood { type ipv4_addr; flags dynamic; }\nmap zones { type ifname : verdict; }\n" +
			"chain through { type filter hook forward priority 0; " + rules + "; }\n}\n"
	}
	dormant := strings.Replace(through("policy drop"), "{\n", "{\nflags dormant\n", 1)
	for rules, want := range map[string]string{
		through("policy drop; ct state established,related accept"):      everything,
		through("counter reject"):                                        everything,
		strings.ReplaceAll(zones, "TRUSTED", ""):                         "direct",
		through("policy accept"):                                         "",
		through("policy drop; ip daddr @tasks accept"):                   "",
		through("policy drop; meta mark 1 accept"):                       "",
		through("policy drop; tcp dport < 1024 accept"):                  "",
		through("policy drop; iifname vmap @zones"):                      "",
		through("add @flood { ip saddr limit rate over 9/second } drop"): "",
		dormant: "",
	} {
		if got := droppedBy(load(t, rules)...); got != want {
			t.Errorf("drops %q, want %q, with\n%s", got, want, rules)
		}
	}
}

func TestGenerationChanges(t *testing.T) {
	load(t, "")
	before, err := generation()
	nettest.Must(t, err)
	same, err := generation()
	nettest.Must(t, err)
	load(t, "table ip other {}\n")
	if after, err := generation(); err != nil || same != before || after == before {
		t.Errorf("generation %d, %d, and %d after a change: %v", before, same, after, err)
	}
}
