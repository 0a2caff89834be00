// SPDX-License-Identifier: BSD-2-Clause

package wireguard

import (
	"net/netip"
	"slices"
	"time"
)

// sessionLife is how long after a handshake two peers accept packets (REJECT_AFTER_TIME in
// WireGuard's protocol). They renew it every two minutes.
const sessionLife = 180 * time.Second

// Interface is one of this node's WireGuard interfaces.
type Interface struct {
	Key      // its own
	Peers    []Peer
	Restored bool // it was lost, and created again with the same key
}

// Peer is another node on an interface.
type Peer struct {
	Public    string // in base64
	Endpoint  netip.AddrPort
	Inner     netip.Addr
	Calls     bool      // this node begins the handshakes
	Handshake time.Time // the last one; zero: none yet
}

// has returns the peer with a key.
func (i Interface) has(public string) (Peer, bool) {
	at := slices.IndexFunc(i.Peers, func(p Peer) bool { return p.Public == public })
	if at < 0 {
		return Peer{}, false
	}
	return i.Peers[at], true
}

// plan is the desired state of a node.
type plan struct {
	inner       netip.Addr           // the node's own; invalid: the cluster has not assigned one yet
	generations []int64              // of the interfaces
	peers       map[int64][]Peer     // of each interface
	routes      map[netip.Addr]int64 // the generation with which each inner address is reached
	links       Links                // see Node.Links
	waiting     bool                 // there is a peer without a handshake
}

// planFor decides what the node self should have. have are its interfaces by generation.
//
// It sends to a peer with the next generation while they have a session with it. The route of the current
// generation remains, because the clock may have jumped. Without any handshake there is no route, and nothing is
// sent.
func (c Cluster) planFor(self string, have map[int64]Interface, now time.Time) plan {
	p := plan{
		generations: c.Ring.generations(), peers: make(map[int64][]Peer), routes: make(map[netip.Addr]int64),
		links: Links{Generation: c.Ring.Next},
	}
	if i := slices.IndexFunc(c.Nodes, func(n Node) bool { return n.ID == self }); i >= 0 {
		p.inner = c.Nodes[i].Inner
	}
	for _, n := range c.Nodes {
		if n.ID == self || !n.Inner.IsValid() || !n.Host.IsValid() {
			continue
		}
		for _, g := range p.generations { // the next one comes last
			key, ok := n.key(g)
			if !ok {
				continue
			}
			met, _ := have[g].has(key.Public)
			// One of two nodes shakes hands, the one with the lower address. If both did at once, each
			// could replace the other's session, and lose packets.
			p.peers[g] = append(p.peers[g], Peer{
				Public: key.Public, Endpoint: netip.AddrPortFrom(n.Host, key.Port), Inner: n.Inner,
				Calls: p.inner.Less(n.Inner) || have[g].Restored && met.Handshake.IsZero(), // the other still uses the lost session
			})
			linked := now.Sub(met.Handshake) < sessionLife
			p.waiting = p.waiting || !linked
			if met.Handshake.IsZero() || g == c.Ring.Next && !linked {
				continue
			}
			// Until the caller has seen the handshake, it may call again, which ends the session. See peerChanges.
			agreed := p.inner.Less(n.Inner) || n.Links.reaches(self, g)
			if g == c.Ring.Next && !agreed {
				continue
			}
			p.routes[n.Inner] = g
			if g == c.Ring.Next {
				p.links.Nodes = append(p.links.Nodes, n.ID)
			}
		}
	}
	slices.Sort(p.links.Nodes)
	return p
}
