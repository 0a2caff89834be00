// SPDX-License-Identifier: BSD-2-Clause

package hostaddr

import (
	"net/netip"
	"testing"
)

func TestFollow(t *testing.T) {
	const last, public, alias = "10.0.0.5", "192.0.2.1", "198.51.100.1"
	const others = public + "@eth1 " + alias + "@eth0 "
	located, found, err := Machine{Routes: fakeRoutes(others + last + "@eth0")}.Locate(netip.MustParseAddr(last))
	if err != nil || !found {
		t.Fatalf("Locate: %v, %v", found, err)
	}
	for name, c := range map[string]struct {
		has, peer, want string
		onlySpare       bool // the record is that of release 0.5.0
	}{
		"its link is down":                 {has: last + "@eth0", peer: public, want: last},
		"another address has the route":    {has: last + "@eth0 10.0.0.6@eth0", peer: "10.0.0.6", want: last},
		"its lease has ended":              {peer: public, want: last},
		"another interface has a lease":    {has: "203.0.113.1@eth1", peer: "203.0.113.1", want: last},
		"its interface has a public one":   {peer: alias, want: last},
		"IPv6 comes before DHCP":           {has: "2001:db8::1@eth0", peer: public, want: last},
		"DHCP has given up":                {has: "169.254.1.1@eth0", peer: public, want: last},
		"a new lease":                      {has: "10.0.0.6@eth0", peer: "10.0.0.6", want: "10.0.0.6"},
		"the second new one has a route":   {has: "10.1.0.6@eth0 10.0.0.6@eth0", peer: "10.0.0.6", want: "10.0.0.6"},
		"a lease in another subnet":        {has: "10.1.0.6@eth0", peer: public, want: "10.1.0.6"},
		"a new address without a route":    {has: "10.1.0.6@eth0", peer: "unrouted", want: last},
		"its interface has a new name":     {has: "10.0.0.6@br0", peer: "10.0.0.6", want: "10.0.0.6"},
		"an upgrade while it is down":      {has: last + "@eth0", peer: public, want: last, onlySpare: true},
		"an upgrade without a lease":       {has: "172.17.0.1@docker0", peer: public, want: last, onlySpare: true},
		"an upgrade, and then a new lease": {has: "10.0.0.6@eth0", peer: "10.0.0.6", want: "10.0.0.6", onlySpare: true},
	} {
		at := located
		if c.onlySpare {
			at = Location{Spare: located.Spare}
		}
		m := Machine{Routes: fakeRoutes(others + c.has)}
		if got, err := m.Follow(t.Context(), netip.MustParseAddr(last), at, []string{c.peer}); err != nil || got.String() != c.want {
			t.Errorf("%s: %v, %v, want %s", name, got, err, c.want)
		}
	}
}
