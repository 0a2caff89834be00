// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"context"
	"errors"
	"log/slog"
	"net/netip"
	"slices"
	"sync"
	"time"

	"satld/cluster/peers"
	"satld/internal/host/command"
	"satld/internal/util/loop"
	"satld/network"
)

// maxPeerUpdate is the maximum timeout of one update of all tunnels. Each tunnel needs a
// call of a system tool, which takes long on a slow host.
const maxPeerUpdate = 2 * time.Minute

// setPeers is network.Manager.SetPeers or SetEncryptedPeers.
type setPeers func(ctx context.Context, local netip.Addr, peers map[string][]network.Peer) error

// updatePeers is network.Manager.UpdatePeers.
type updatePeers func(ctx context.Context, encrypted bool, local netip.Addr, peers map[string][]network.Peer) error

// overlayPeers configures the tunnels of overlay networks: which addresses are on which
// other node.
type overlayPeers struct {
	set          setPeers
	setEncrypted setPeers
	setSome      updatePeers
	setFreeBSD   func(hosts []netip.Addr)
	applied      func()                  // called after each of them, which may have created a tunnel
	timeout      command.AdaptiveTimeout // for all of them
	log          *slog.Logger
	updated      chan struct{} // has one element while an update is to be applied

	applying sync.Mutex // or the repair could apply older peers after run has applied newer ones

	mu    sync.Mutex
	hosts reached // through the nodes' own addresses
	inner reached // through their addresses in the underlay, for encrypted networks
	// changed has the IDs of the networks whose peers have changed since they were applied. It is
	// nil if all networks have to be looked at.
	changed map[string]bool
}

// reached are the peers of a node.
type reached struct {
	local netip.Addr                // the node's address
	peers map[string][]network.Peer // by network ID; nil before the first update
}

func newOverlayPeers(set, setEncrypted setPeers, setSome updatePeers, setFreeBSD func([]netip.Addr), log *slog.Logger) *overlayPeers {
	return &overlayPeers{
		set: set, setEncrypted: setEncrypted, setSome: setSome, setFreeBSD: setFreeBSD, applied: func() {}, log: log, updated: make(chan struct{}, 1),
		timeout: command.AdaptiveTimeout{Min: repairInterval, Max: maxPeerUpdate},
	}
}

// update records the containers of other nodes; run applies them. It does not wait for
// system tools, so that it never delays the caller, which withdraws tasks from traffic.
func (o *overlayPeers) update(r peers.Reach) {
	if r.SameEntries && r.SameKeys {
		return
	}
	local, err := netip.ParseAddr(r.Host)
	if err != nil {
		return // a hostname: overlay networks need an address, and the cluster warns of it
	}
	hosts, inner := reached{local, make(map[string][]network.Peer)}, reached{peers: make(map[string][]network.Peer)}
	addrs := make(map[string]netip.Addr)
	for _, n := range r.Keys.Nodes {
		addrs[n.ID] = n.Inner
	}
	inner.local = addrs[r.Self]
	var freeBSD []netip.Addr
	for _, e := range r.Entries {
		at, err := netip.ParseAddr(e.Host)
		if err != nil {
			continue
		}
		if e.FreeBSD {
			freeBSD = append(freeBSD, at)
		}
		for _, p := range e.Backend.Endpoints {
			hosts.peers[p.NetworkID] = append(hosts.peers[p.NetworkID], network.Peer{Addr: p.Addr, Host: at})
			inner.peers[p.NetworkID] = append(inner.peers[p.NetworkID], network.Peer{Addr: p.Addr, Host: addrs[e.NodeID]})
		}
	}
	o.setFreeBSD(freeBSD)
	o.mu.Lock()
	defer o.mu.Unlock()
	if hosts.local != o.hosts.local || inner.local != o.inner.local {
		o.changed = nil
	}
	for _, networks := range []map[string][]network.Peer{hosts.peers, o.hosts.peers} {
		for id := range networks {
			if o.changed != nil && (!slices.Equal(hosts.peers[id], o.hosts.peers[id]) || !slices.Equal(inner.peers[id], o.inner.peers[id])) {
				o.changed[id] = true
			}
		}
	}
	o.hosts, o.inner = hosts, inner
	loop.Nudge(o.updated)
}

// repeat makes run apply the last update again, for a network that this node has joined since.
func (o *overlayPeers) repeat() {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.changed = nil
	loop.Nudge(o.updated)
}

// apply configures all tunnels according to the last update.
func (o *overlayPeers) apply(ctx context.Context) error { return o.configure(ctx, true) }

// configure configures all tunnels, or only those that may have changed.
func (o *overlayPeers) configure(ctx context.Context, all bool) error {
	o.applying.Lock()
	defer o.applying.Unlock()
	o.mu.Lock()
	hosts, inner, changed := o.hosts, o.inner, o.changed
	o.changed = make(map[string]bool)
	o.mu.Unlock()
	if hosts.peers == nil {
		return nil
	}
	err := o.timeout.Do(ctx, func(ctx context.Context) error {
		if all || changed == nil {
			return errors.Join(o.set(ctx, hosts.local, hosts.peers), o.setEncrypted(ctx, inner.local, inner.peers))
		}
		return errors.Join(o.setSome(ctx, false, hosts.local, hosts.of(changed)), o.setSome(ctx, true, inner.local, inner.of(changed)))
	})
	o.applied()
	if err != nil {
		o.mu.Lock()
		o.changed = nil
		o.mu.Unlock()
	}
	return err
}

// of returns the peers in some networks, with a key for each one.
func (r reached) of(networks map[string]bool) map[string][]network.Peer {
	some := make(map[string][]network.Peer, len(networks))
	for id := range networks {
		some[id] = r.peers[id]
	}
	return some
}

// run applies each update until ctx ends. networkRepair retries what fails.
func (o *overlayPeers) run(ctx context.Context) error {
	for loop.Wait(ctx, o.updated, -1) {
		if err := o.configure(ctx, false); err != nil && ctx.Err() == nil {
			o.log.Warn("cannot update overlay tunnels, retrying", "err", err)
		}
	}
	return ctx.Err()
}
