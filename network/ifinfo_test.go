// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"net/netip"
	"os"
	"slices"
	"testing"

	"satld/internal/host/bsdsys"
	"satld/test/fakefreebsd/toolkernel"
)

// TestUplinks uses what ifconfig(8) printed on FreeBSD hosts.
func TestUplinks(t *testing.T) {
	text, err := os.ReadFile("../testdata/freebsd/ifconfig-a.txt")
	if err != nil {
		t.Fatal(err)
	}
	if up := mark("01234567").uplinks(toolkernel.ParseIfconfig(string(text))); !slices.Equal(up, []string{"tun0"}) {
		t.Errorf("uplinks = %v, want tun0", up)
	}
}

// TestUsedBy checks that our own routes are recognised by their address,
// because netstat cuts interface names off after eight characters.
func TestUsedBy(t *testing.T) {
	routes := parseNetstat(`Routing tables

Internet:
Destination        Gateway            Flags         Netif Expire
default            100.64.0.1         UGS            ice0
0.0.0.0/1          link#9             US              wg0
10.0.0.0/8         127.0.0.1          UGSB            lo0
10.88.0.0/20       link#7             U          sb012345
10.88.0.1          link#2             UHS             lo0
10.88.5.0/24       100.64.0.9         UGS            ice0
10.99.0.0/16       100.64.0.9         UGS            ice0
127.0.0.1          link#2             UH              lo0
`)
	all := []bsdsys.Interface{
		{Name: "sb0123456789", Description: "satl:01234567:n:n1", Inet: []netip.Prefix{netip.MustParsePrefix("10.88.0.1/20")}},
		{Name: "satl9", Description: "satl:76543210:n:n1", Inet: []netip.Prefix{netip.MustParsePrefix("10.66.0.1/20")}},
	}
	want := []usedPrefix{
		{netip.MustParsePrefix("10.66.0.0/20"), "interface satl9", false},
		{netip.MustParsePrefix("10.0.0.0/8"), "a route through interface lo0", true},
		{netip.MustParsePrefix("10.88.5.0/24"), "a route through interface ice0", true},
		{netip.MustParsePrefix("10.99.0.0/16"), "a route through interface ice0", true},
		{netip.MustParsePrefix("127.0.0.1/32"), "a route through interface lo0", false},
	}
	if got := mark("01234567").usedBy(all, routes); !slices.Equal(got, want) {
		t.Errorf("usedBy = %v, want %v", got, want)
	}
}

// TestBSDNames checks that interface names have at most 15 characters and are
// unique across daemons, containers and networks.
func TestBSDNames(t *testing.T) {
	seen := make(map[string]string)
	take := func(name, whose string) {
		t.Helper()
		if len(name) > maxIfName || seen[name] != "" {
			t.Errorf("name %s of %s has %d characters, or is also used by %q", name, whose, len(name), seen[name])
		}
		seen[name] = whose
	}
	for _, m := range []mark{"01234567", "fedcba98"} {
		if g := m.group(); len(g) > maxIfName || g[len(g)-1] >= '0' && g[len(g)-1] <= '9' {
			t.Errorf("invalid group name %s", g)
		}
		for _, id := range []string{"c", "c-2", "e0", "e"} {
			take(m.bridge(id, 0), string(m)+id)
			for _, inside := range []string{"eth0", "eth1", "th0"} {
				take(m.veth(id, inside), string(m)+id+inside+" outer")
				take(m.inner(id, inside), string(m)+id+inside+" inner")
			}
			for attempt := range makeAttempts {
				if u := m.unit(unfinished{For: id, As: "sv"}, attempt); u < 1000 || u > 32766 {
					t.Errorf("unit %d is out of range", u)
				}
			}
		}
	}
}
