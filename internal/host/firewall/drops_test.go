// SPDX-License-Identifier: BSD-2-Clause

package firewall

import (
	"context"
	"os"
	"strings"
	"testing"

	"satld/internal/host/command"
)

// droppedBy returns the kinds of traffic that tables certainly drop on a host with br_netfilter.
func droppedBy(tables ...table) string {
	h := forwardPaths{patterns: needs.Bridges, existing: []string{"sbfront"}, uplinks: []uplink{{name: "eth0"}, {name: "eth1"}}, bridged: true}
	var kinds []string
	for _, d := range h.drops(tables) {
		for i, dropped := range []bool{d.Published, d.Virtual, d.Direct} {
			if dropped {
				kinds = append(kinds, []string{"published", "virtual", "direct"}[i])
			}
		}
	}
	return strings.Join(kinds, " ")
}

const everything = "published virtual direct"

func ufwWith(t *testing.T, rule string) table {
	t.Helper()
	recorded, err := os.ReadFile("testdata/ufw.rules")
	if err != nil {
		t.Fatal(err)
	}
	run := func(context.Context, command.Command) (string, error) {
		return string(recorded) + "-A ufw-user-forward " + rule + "\n", nil
	}
	read, err := readIptables(t.Context(), run, ipv4, "iptables")
	if err != nil {
		t.Fatal(err)
	}
	return read
}

func TestDropsOfUfw(t *testing.T) {
	for rule, want := range map[string]string{
		"-j LOG":                                              everything,
		"-i docker0 ! -o docker0 -j ACCEPT":                   everything,
		"-m set --match-set bad src -j DROP":                  everything,
		"-m mark --mark 0x1 -o virbr0 -j ACCEPT":              everything,
		"-i eth1 -j ACCEPT":                                   "virtual direct",
		"-i sb+ -j ACCEPT":                                    "published",
		"-m conntrack --ctstate DNAT -j ACCEPT":               "direct",
		"-o sb+ -j ACCEPT":                                    "",
		"-o sbfront -j ACCEPT":                                "",
		"-p udp -m udp --dport 51820 -j ACCEPT":               "",
		"-d 10.89.16.5/32 -p tcp -m tcp --dport 80 -j ACCEPT": "",
		"-m set --match-set tasks dst -j ACCEPT":              "",
		"-m physdev --physdev-is-bridged -j ACCEPT":           "",
		"-j NFQUEUE --queue-num 0":                            "",
	} {
		if got := droppedBy(ufwWith(t, rule)); got != want {
			t.Errorf("with %s: drops %q, want %q", rule, got, want)
		}
	}
}

// Without br_netfilter no rule sees the packets within a bridge, and without an uplink no rule can be judged by it.
func TestDropsDependOnTheHost(t *testing.T) {
	h := forwardPaths{patterns: needs.Bridges, uplinks: []uplink{{name: "eth0", assumed: true}}}
	const fix = "for b in satl0 sb+; do ufw allow in on $b to any port 53 && ufw route allow in on $b && ufw route allow out on $b; done"
	if got := h.drops([]table{ufwWith(t, "-j LOG")}); len(got) != 1 || got[0].Published || got[0].Direct || !got[0].Virtual || got[0].Fix != fix {
		t.Errorf("got %+v", got)
	}
}
