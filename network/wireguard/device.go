// SPDX-License-Identifier: BSD-2-Clause

package wireguard

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.zx2c4.com/wireguard/wgctrl/wgtypes"
)

const (
	// linkMTU is large enough for every overlay network, whose own MTU counts.
	linkMTU = 65000
	// keepalive makes a node shake hands with a new peer at once, and keeps the session fresh. The
	// last handshake therefore shows whether two nodes reach each other.
	keepalive = 25 * time.Second
)

// device is one of this node's interfaces with its private key.
type device struct {
	Interface
	private wgtypes.Key
}

// devices changes this node's WireGuard interfaces. All methods are idempotent.
type devices interface {
	// list returns the interfaces. It deletes those that were not finished.
	list(ctx context.Context) ([]device, error)
	// create creates an interface without peers, and returns the UDP port that it has found free.
	create(ctx context.Context, generation int64, private wgtypes.Key, taken []uint16) (port uint16, err error)
	// setPeers changes the peers of an interface.
	setPeers(ctx context.Context, generation int64, changes []peerChange) error
	// route gives this node its inner address and makes the routes to others' the only ones.
	route(ctx context.Context, inner netip.Addr, routes map[netip.Addr]int64) error
	remove(ctx context.Context, generation int64) error
	// clear removes everything.
	clear(ctx context.Context) error
}

// bindFreePort calls bind with one port after another, as long as it reports that the port is in use. Only the interface
// itself can find that out: a port that was tried with another socket can be taken by then, or still be held by a
// child process that has inherited the socket. It skips those in taken, because Linux logs each failure.
func bindFreePort(taken []uint16, bind func(port int) (inUse bool, err error)) (uint16, error) {
	for port := FirstPort; port <= lastPort; port++ {
		if slices.Contains(taken, uint16(port)) {
			continue
		}
		if inUse, err := bind(port); !inUse {
			return uint16(port), err
		}
	}
	return 0, fmt.Errorf("no UDP port from %d to %d is free", FirstPort, lastPort)
}

// peerChange adds or changes a peer, or removes it.
type peerChange struct {
	Peer
	remove bool
}

// peerChanges returns what makes want the peers of an interface. Removals come first, because a
// node with a new key keeps its inner address.
//
// A peer that has never answered this node's call is removed and added again, which repeats the call
// at once. WireGuard itself would wait for five seconds, although the peer may know this node by now.
func peerChanges(have, want []Peer) (out []peerChange) {
	for _, p := range have {
		if !slices.ContainsFunc(want, func(w Peer) bool { return w.Public == p.Public && !w.silent(p) }) {
			out = append(out, peerChange{Peer: p, remove: true})
		}
	}
	for _, w := range want {
		i := slices.IndexFunc(have, func(p Peer) bool { return w.Public == p.Public })
		if i < 0 || w.silent(have[i]) || have[i].Endpoint != w.Endpoint || have[i].Inner != w.Inner || have[i].Calls != w.Calls {
			out = append(out, peerChange{Peer: w})
		}
	}
	return out
}

// silent reports whether this node calls the peer, which is now as has says, and has no answer yet.
func (p Peer) silent(has Peer) bool { return p.Calls && has.Handshake.IsZero() }

// linkName returns the name of the interface of a generation. prefix is Underlay.Prefix.
func linkName(prefix string, generation int64) string {
	return prefix + strconv.FormatInt(generation, 36)
}

// generationOf returns the generation of an interface, by its name. ok is false if it is not ours.
func generationOf(prefix, name string) (generation int64, ok bool) {
	rest, ok := strings.CutPrefix(name, prefix)
	if !ok {
		return 0, false
	}
	generation, err := strconv.ParseInt(rest, 36, 64)
	return generation, err == nil && generation > 0
}
