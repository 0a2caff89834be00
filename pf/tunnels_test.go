// SPDX-License-Identifier: BSD-2-Clause

package pf

import (
	"net/netip"
	"slices"
	"testing"

	"satld/test/fakefreebsd/pfconf"
	"satld/traffic/redirect"
)

func guardedTunnels(senders ...netip.Addr) redirect.Tunnels {
	return redirect.Tunnels{Port: 4789, VNIs: []uint32{4096}, Local: []netip.Addr{netip.MustParseAddr("192.0.2.1")}, Senders: senders}
}

func TestOnlyNodesSendToTunnels(t *testing.T) {
	node := netip.MustParseAddr("192.0.2.2")
	for _, c := range []struct {
		what         string
		tunnels      redirect.Tunnels
		on, from, to string
		blocked      bool
	}{
		{"a node", guardedTunnels(node), "em0", "192.0.2.2", "192.0.2.1:4789", false},
		{"a stranger", guardedTunnels(node), "em0", "192.0.2.9", "192.0.2.1:4789", true},
		{"the last node, after it has left", guardedTunnels(), "em0", "192.0.2.2", "192.0.2.1:4789", true},
		{"another program's tunnel", guardedTunnels(node), "em0", "192.0.2.9", "192.0.2.5:4789", false},
		{"another port", guardedTunnels(node), "em0", "192.0.2.9", "192.0.2.1:4790", false},
		{"a jail with a node's address", guardedTunnels(node), "satlg", "192.0.2.2", "192.0.2.1:4789", true},
		{"a jail, to another node", guardedTunnels(node), "satlg", "10.88.0.2", "192.0.2.2:4789", true},
		{"an encrypted network", guardedTunnels(node), "satlg", "198.18.0.2", "198.18.0.1:4789", false},
		{"without tunnels", redirect.Tunnels{}, "em0", "192.0.2.9", "192.0.2.1:4789", false},
	} {
		anchor, err := pfconf.Parse(natText(redirect.Rules{Tunnels: c.tunnels}, hostConfig{group: "satlg"}))
		if err != nil {
			t.Fatal(err)
		}
		packet := pfconf.Packet{
			Proto: "udp", From: netip.MustParseAddrPort(c.from + ":50000"), To: netip.MustParseAddrPort(c.to), On: []string{c.on},
			Tables: func(string) []string { return anchor.Tables[0].Addrs },
		}
		if got := slices.ContainsFunc(anchor.Rules, func(r pfconf.Rule) bool { return r.Matches(packet) }); got != c.blocked {
			t.Errorf("%s: blocked is %t", c.what, got)
		}
	}
}

func TestStatesOfStrangers(t *testing.T) {
	states := parseStates(`all udp 192.0.2.1:4789 <- 192.0.2.2:50000       NO_TRAFFIC:SINGLE
   id: 01 creatorid: 0a
all udp 192.0.2.1:4789 <- 192.0.2.9:50000       NO_TRAFFIC:SINGLE
   id: 02 creatorid: 0a
all udp 192.0.2.1:53 <- 192.0.2.9:50000       NO_TRAFFIC:SINGLE
   id: 03 creatorid: 0a
all udp 192.0.2.5:4789 <- 192.0.2.9:50000       NO_TRAFFIC:SINGLE
   id: 04 creatorid: 0a
`)
	got := statesOfStrangers(states, guardedTunnels(netip.MustParseAddr("192.0.2.2")))
	if want := []stateID{{"02", "0a"}}; !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}
