// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"net/netip"
	"strings"
	"testing"

	"satld/internal/host/finding"
)

// A VPN comes up on a node that has its ranges already.
func TestLaterRouteIsNamed(t *testing.T) {
	dir := t.TempDir()
	for name, subnet := range map[string]string{"inside": "10.88.16.0/24", "outside": "10.89.0.0/24", "apart": "172.18.0.0/24"} {
		if _, err := open(t, dir, newFakeLinks()).Ensure(t.Context(), Network{ID: name, Name: name, Subnet: netip.MustParsePrefix(subnet)}); err != nil {
			t.Fatal(err)
		}
	}
	host := uses("via 10.0.0.0/8 10.0.0.0/8 192.168.0.0/16")
	if got := open(t, dir, host).Pools().Network; got != DefaultPool {
		t.Errorf("the network pool has changed to %s", got)
	}
	const want = "10.0.0.0/8 (a route) covers network pool 10.88.0.0/16, network outside (10.89.0.0/24):"
	if got := addressFindings(t, Config{StateDir: dir, links: host}); len(got) != 1 || got[0].Severity != finding.Note || !strings.HasPrefix(got[0].Text, want) {
		t.Errorf("got %v, want a note with %q", got, want)
	}
}

func TestRoutesOfANewNode(t *testing.T) {
	for host, want := range map[string]string{
		"via 10.0.0.0/8": "the network pool 172.30.0.0/16 conflicts with no interface or route",
		"via 10.0.0.0/8 172.16.0.0/12 192.168.0.0/16": "10.0.0.0/8 (a route) covers network pool 10.88.0.0/16, the first overlay networks in 10.89.0.0/16:",
	} {
		if got := addressFindings(t, Config{StateDir: t.TempDir(), links: uses(host)}); len(got) != 1 || !strings.HasPrefix(got[0].Text, want) {
			t.Errorf("host with %s: got %v, want %q", host, got, want)
		}
	}
}

// FreeBSD's routing table leads to the same choice.
func TestRouteInNetstat(t *testing.T) {
	l := layout{used: parseNetstat("default 192.0.2.1 UGS vtnet0\n10.0.0.0/8 198.51.100.1 UGS tun0\n")}
	if got, _ := l.freePool(); got.String() != "172.30.0.0/16" {
		t.Errorf("a new node takes %s", got)
	}
	l.Network, l.kept = DefaultPool, DefaultPool
	if got := l.findings(nil); len(got) != 1 || !strings.HasPrefix(got[0].Text, "10.0.0.0/8 (a route through interface tun0) covers") {
		t.Errorf("an existing node reports %v", got)
	}
}

func addressFindings(t *testing.T, cfg Config) (found []finding.Finding) {
	t.Helper()
	for _, f := range Check(t.Context(), cfg).Findings {
		if f.Topic == addressTopic {
			found = append(found, f)
		}
	}
	return found
}
