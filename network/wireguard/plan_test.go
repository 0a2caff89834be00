// SPDX-License-Identifier: BSD-2-Clause

package wireguard

import (
	"fmt"
	"net/netip"
	"reflect"
	"testing"
	"time"
)

// testNode returns a node that has a key of each generation.
func testNode(i byte, generations ...int64) Node {
	n := Node{ID: string('a' + rune(i)), Host: netip.AddrFrom4([4]byte{192, 0, 2, i}), Inner: netip.AddrFrom4([4]byte{198, 18, 0, i})}
	for _, g := range generations {
		n.Keys = append(n.Keys, Key{Generation: g, Public: fmt.Sprint(n.ID, g), Port: 4790})
	}
	return n
}

func TestRing(t *testing.T) {
	rotation := Rotation{Every: 100 * time.Second, Settle: 10 * time.Second}
	linked := func(i byte, links Links, generations ...int64) Node {
		n := testNode(i, generations...)
		n.Links = links
		return n
	}
	to := func(ids ...string) Links { return Links{Generation: 1100, Nodes: ids} }
	rotating := Ring{Current: 1000, Next: 1100}
	for name, c := range map[string]struct {
		ring   Ring
		nodes  []Node
		now    int64
		unused bool
		down   string
		want   Ring
	}{
		"first keys":             {now: 1000, want: Ring{Current: 1000}},
		"nothing to encrypt":     {ring: rotating, now: 1100, unused: true},
		"keys are young":         {ring: Ring{Current: 1000}, now: 1099, want: Ring{Current: 1000}},
		"keys are old":           {ring: Ring{Current: 1000}, now: 1100, want: rotating},
		"all linked, too early":  {ring: rotating, nodes: []Node{linked(0, to("b"), 1000, 1100), linked(1, to("a"), 1000, 1100)}, now: 1109, want: rotating},
		"all linked":             {ring: rotating, nodes: []Node{linked(0, to("b"), 1000, 1100), linked(1, to("a"), 1000, 1100)}, now: 1110, want: Ring{Current: 1100}},
		"one way only":           {ring: rotating, nodes: []Node{linked(0, to("b"), 1000, 1100), linked(1, to(), 1000, 1100)}, now: 1300, want: rotating},
		"links of earlier keys":  {ring: rotating, nodes: []Node{linked(0, Links{1000, []string{"b"}}, 1000, 1100), linked(1, Links{1000, []string{"a"}}, 1000, 1100)}, now: 1300, want: rotating},
		"one has no new key":     {ring: rotating, nodes: []Node{linked(0, to(), 1000, 1100), linked(1, to(), 1000)}, now: 1300, want: rotating},
		"it is down":             {ring: rotating, nodes: []Node{linked(0, to(), 1000, 1100), linked(1, to(), 1000)}, down: "b", now: 1199, want: rotating},
		"it is down for long":    {ring: rotating, nodes: []Node{linked(0, to(), 1000, 1100), linked(1, to(), 1000)}, down: "b", now: 1200, want: Ring{Current: 1100}},
		"one never had any keys": {ring: rotating, nodes: []Node{linked(0, to(), 1000, 1100), linked(1, to())}, now: 1110, want: Ring{Current: 1100}},
	} {
		got := Cluster{c.ring, c.nodes}.Plan(time.Unix(c.now, 0), !c.unused, map[string]bool{c.down: true}, rotation)
		if got != c.want {
			t.Errorf("%s: got %+v, want %+v", name, got, c.want)
		}
	}
}

// TestPlanForNode checks with which keys node b reaches a and c.
func TestPlanForNode(t *testing.T) {
	now := time.Unix(5000, 0)
	met := func(generation int64, ago time.Duration, ids ...string) Interface {
		i := Interface{Key: Key{Generation: generation}}
		for _, id := range ids {
			i.Peers = append(i.Peers, Peer{Public: fmt.Sprint(id, generation), Handshake: now.Add(-ago)})
		}
		return i
	}
	a, c := testNode(0, 1, 2), testNode(2, 1, 2)
	a.Links = Links{Generation: 2, Nodes: []string{"b"}}
	for name, test := range map[string]struct {
		ring  Ring
		have  []Interface
		nodes []Node
		want  map[string]int64 // generation by node
		links []string
	}{
		"no handshake":        {ring: Ring{Current: 1}, nodes: []Node{a, c}, want: map[string]int64{}},
		"handshakes":          {ring: Ring{Current: 1}, have: []Interface{met(1, time.Minute, "a", "c")}, nodes: []Node{a, c}, want: map[string]int64{"a": 1, "c": 1}},
		"old handshake":       {ring: Ring{Current: 1}, have: []Interface{met(1, time.Hour, "a")}, nodes: []Node{a, c}, want: map[string]int64{"a": 1}},
		"next keys with one":  {ring: Ring{1, 2}, have: []Interface{met(1, 0, "a", "c"), met(2, 0, "c")}, nodes: []Node{a, c}, want: map[string]int64{"a": 1, "c": 2}, links: []string{"c"}},
		"next keys with both": {ring: Ring{1, 2}, have: []Interface{met(1, 0, "a", "c"), met(2, 0, "a", "c")}, nodes: []Node{a, c}, want: map[string]int64{"a": 2, "c": 2}, links: []string{"a", "c"}},
		"a may call again":    {ring: Ring{1, 2}, have: []Interface{met(1, 0, "a"), met(2, 0, "a")}, nodes: []Node{testNode(0, 1, 2)}, want: map[string]int64{"a": 1}},
		"next keys lost":      {ring: Ring{1, 2}, have: []Interface{met(1, 0, "a"), met(2, time.Hour, "a")}, nodes: []Node{a}, want: map[string]int64{"a": 1}},
		"a removed node":      {ring: Ring{Current: 1}, have: []Interface{met(1, 0, "a", "c")}, nodes: []Node{c}, want: map[string]int64{"c": 1}},
		"no key yet":          {ring: Ring{Current: 1}, have: []Interface{met(1, 0, "a")}, nodes: []Node{testNode(0)}, want: map[string]int64{}},
		"another node's key":  {ring: Ring{Current: 1}, have: []Interface{met(1, 0, "a")}, nodes: []Node{c}, want: map[string]int64{}},
	} {
		have := make(map[int64]Interface)
		for _, i := range test.have {
			have[i.Generation] = i
		}
		p := Cluster{test.ring, append(test.nodes, testNode(1, 1, 2))}.planFor("b", have, now)
		got := make(map[string]int64)
		for _, n := range test.nodes {
			if g := p.routes[n.Inner]; g != 0 {
				got[n.ID] = g
			}
		}
		if !reflect.DeepEqual(got, test.want) || len(p.routes) != len(got) || !reflect.DeepEqual(p.links.Nodes, test.links) {
			t.Errorf("%s: got routes %v and links %v, want %v and %v", name, p.routes, p.links, test.want, test.links)
		}
		for _, peers := range p.peers {
			for _, peer := range peers {
				if peer.Calls != (peer.Inner == c.Inner) {
					t.Errorf("%s: b calls %s: %t", name, peer.Public, peer.Calls)
				}
			}
		}
	}
}

func TestPeerChanges(t *testing.T) {
	met := time.Unix(1, 0)
	inner := func(i byte) netip.Addr { return netip.AddrFrom4([4]byte{198, 18, 0, i}) }
	have := []Peer{{Public: "same", Inner: inner(1), Handshake: met}, {Public: "gone", Inner: inner(2)}, {Public: "silent", Inner: inner(3), Calls: true}, {Public: "quiet", Inner: inner(5)}}
	want := []Peer{{Public: "new", Inner: inner(2)}, {Public: "same", Inner: inner(1)}, {Public: "silent", Inner: inner(3), Calls: true}, {Public: "quiet", Inner: inner(5)}}
	var got []string
	for _, c := range peerChanges(have, want) {
		got = append(got, fmt.Sprint(c.Public, c.remove))
	}
	if !reflect.DeepEqual(got, []string{"gonetrue", "silenttrue", "newfalse", "silentfalse"}) {
		t.Errorf("got %v", got)
	}
}
