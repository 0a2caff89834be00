// SPDX-License-Identifier: BSD-2-Clause

package firewall

import (
	"context"
	"errors"
	"net/netip"
	"os"
	"strings"
	"testing"

	"satld/internal/host/command"
	"satld/internal/host/finding"
)

var needs = Needs{
	Bridges: []string{"satl0", "sb*"}, Subnets: []netip.Prefix{netip.MustParsePrefix("10.88.0.0/20")},
	Served: []Port{{Proto: "tcp", First: 8080}}, Nodes: []Port{{Proto: "tcp", First: 2377}, {"udp", 4790, 4792}}, Clustered: true,
}

// Parts of the findings.
const (
	outgoing  = "containers to other hosts"
	published = "to published ports"
	names     = "DNS queries"
	served    = "8080/tcp"
	cluster   = "2377/tcp"
	tunnels   = "4790-4792/udp"
)

// expect fails unless a table drops exactly the given kinds of traffic. It returns the findings.
func expect(t *testing.T, of table, dropped ...string) string {
	t.Helper()
	got := strings.Join(finding.Warnings(needs.judge([]table{of}, []uplink{{name: "eth0"}, {name: "eth1", private: netip.MustParsePrefix("192.168.1.0/24")}})...), "\n")
	for _, kind := range []string{outgoing, published, names, served, cluster, tunnels} {
		if want := strings.Contains(strings.Join(dropped, "|"), kind); strings.Contains(got, kind) != want {
			t.Errorf("drops %q: want %t, got:\n%s", kind, want, got)
		}
	}
	return got
}

func TestIptables(t *testing.T) {
	recorded, err := os.ReadFile("testdata/ufw.rules") // of ufw 0.36.2, without rules of the user
	if err != nil {
		t.Fatal(err)
	}
	ufw := string(recorded)
	const docker = `-P INPUT ACCEPT
-P FORWARD DROP
-A FORWARD -j DOCKER-USER
-A FORWARD -o docker0 -m conntrack --ctstate RELATED,ESTABLISHED -j ACCEPT
-A FORWARD -i docker0 ! -o docker0 -j ACCEPT
-A FORWARD -d 172.17.0.2/32 ! -i docker0 -p tcp -m tcp --dport 80 -j ACCEPT
-A FORWARD -m mark --mark 0x40000/0xff0000 -j ACCEPT
`
	pass := func(chain, bridge string) string {
		return "-A " + chain + " -i " + bridge + " -j ACCEPT\n-A " + chain + " -o " + bridge + " -j ACCEPT\n"
	}
	for name, c := range map[string]struct {
		rules, fix string
		dropped    []string
	}{
		"ufw": {ufw, "for b in satl0 sb+; do ufw allow in on $b to any port 53 && ufw route allow in on $b && ufw route allow out on $b; done",
			[]string{outgoing, published, names, served, cluster, tunnels}},
		"ufw with the remedy": {ufw + pass("ufw-user-forward", "satl0") + pass("ufw-user-forward", "sb+") +
			"-A ufw-user-input -i satl0 -p udp -m udp --dport 53 -j ACCEPT\n-A ufw-user-input -i sb+ -p udp -m udp --dport 53 -j ACCEPT\n" +
			"-A ufw-user-input -p tcp -m multiport --dports 80,8000:8100 -m comment --comment \"-j DROP; a 'b'\" -j ACCEPT\n" +
			"-A ufw-user-input -s 192.168.1.0/24 -p tcp -m tcp --dport 2377 -j ACCEPT\n",
			"NODES=192.168.1.0/24; ufw allow from $NODES to any port 4790:4792 proto udp", []string{tunnels}},
		"ufw with a trusted interface":        {ufw + "-A ufw-user-input -i eth1 -j ACCEPT\n", "", []string{outgoing, published, names}},
		"ufw with a trusted host":             {ufw + "-A ufw-user-input -s 203.0.113.5/32 -j ACCEPT\n", "", []string{outgoing, published, names}},
		"Docker":                              {docker, "iptables -I DOCKER-USER -i $b -j ACCEPT && iptables -I DOCKER-USER -o $b -j ACCEPT; done", []string{outgoing, published}},
		"Docker with the remedy":              {docker + pass("DOCKER-USER", "satl0") + pass("DOCKER-USER", "sb+"), "", nil},
		"Docker with one bridge":              {docker + pass("DOCKER-USER", "satl0"), "", []string{outgoing, published}},
		"Docker with a remedy after a return": {docker + "-A DOCKER-USER -j RETURN\n" + pass("DOCKER-USER", "s+"), "", []string{outgoing, published}},
		"a list of banned hosts":              {"-P INPUT ACCEPT\n-A INPUT -s 203.0.113.5/32 -j DROP\n-A INPUT -m set --match-set bad src -j DROP\n", "", nil},
		"a final reject": {"-P INPUT ACCEPT\n-A INPUT -j LOG --log-prefix \"x \"\n-A INPUT ! -p tcp -j REJECT --reject-with icmp-host-prohibited\n",
			"iptables -I INPUT -i $b -p udp --dport 53 -j ACCEPT", []string{names, tunnels}},
	} {
		t.Run(name, func(t *testing.T) {
			read, err := readIptables(t.Context(), func(context.Context, command.Command) (string, error) { return c.rules, nil }, ipv4, "iptables")
			if err != nil {
				t.Fatal(err)
			}
			if got := expect(t, read, c.dropped...); !strings.Contains(got, c.fix) {
				t.Errorf("want the command %q in:\n%s", c.fix, got)
			}
		})
	}
}

func TestUnreadableRulesDoNotPass(t *testing.T) {
	got := Check(t.Context(), func(context.Context, command.Command) (string, error) { return "", errors.New("no permission") }, needs)
	if last := got[len(got)-1]; last.Severity != finding.Unchecked || !strings.Contains(last.Text, "no permission") {
		t.Errorf("got %v", got)
	}
}

func TestPortsOverIPv6(t *testing.T) {
	n := Needs{Served6: []Port{{Proto: "tcp", First: 8080}}}
	for name, c := range map[string]struct {
		rules   string
		hasIPv6 bool
		fix     string
	}{
		"closed":              {"-P INPUT DROP\n", true, "ip6tables -I INPUT -s ::/0 -p tcp --dport 8080 -j ACCEPT"},
		"with the remedy":     {"-P INPUT DROP\n-A INPUT -p tcp -m tcp --dport 8080 -j ACCEPT\n", true, ""},
		"a host without IPv6": {"-P INPUT DROP\n", false, ""},
	} {
		run := func(context.Context, command.Command) (string, error) { return c.rules, nil }
		rules, err := readIptables(t.Context(), run, ipv6, "ip6tables")
		if err != nil {
			t.Fatal(err)
		}
		var fix string
		found := n.judge([]table{rules}, []uplink{{name: "eth0", ipv6: c.hasIPv6}})
		for _, f := range found {
			fix += f.Fix
		}
		if fix != c.fix || len(finding.Warnings(found...)) > 0 {
			t.Errorf("%s: %+v, want a note with %q", name, found, c.fix)
		}
	}
}
