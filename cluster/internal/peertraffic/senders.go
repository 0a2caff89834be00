// SPDX-License-Identifier: BSD-2-Clause

package peertraffic

import (
	"context"
	"net"
	"net/netip"
	"time"

	"satld/cluster/internal/rpc"
	"satld/cluster/peers"
	"satld/network/senders"
)

// introduceTimeout bounds each connection of introduce.
const introduceTimeout = 2 * time.Second

// listSenders tells Config.Senders about the other nodes, whose entries are given.
func (t *Exchange) listSenders(entries []peers.Entry) {
	listed := make(map[string]senders.Listed)
	for _, e := range entries {
		// A node with a host name instead of an address has no tunnels.
		if host, err := netip.ParseAddr(e.Host); err == nil && e.Backend.ContainerID == nodeEntryPrefix+e.NodeID {
			listed[e.NodeID] = senders.Listed{Host: host, Seen: e.Seen}
		}
	}
	t.Senders.SetNodes(listed)
}

// noteCaller records where a call comes from.
func (t *Exchange) noteCaller(ctx context.Context, caller string) {
	if from := rpc.Source(ctx); from.IsValid() && t.Senders != nil {
		t.Senders.CalledFrom(caller, from)
	}
}

// meet makes this node and another one learn the addresses from which they get each other's tunnel packets.
// Their other calls do not show these if only one of them calls, or if tunnels have a network of their own.
func (t *Exchange) meet(ctx context.Context, p peers.Peer) {
	t.introduce(ctx, p.ID)
	ctx, cancel := context.WithTimeout(ctx, 3*introduceTimeout)
	defer cancel()
	if err := t.Conns.CallNode(ctx, p.ID, p.Addr, rpc.CallAskIntroduction, struct{}{}, nil); err != nil {
		t.Log.Debug("node does not introduce itself", "node_id", p.ID, "err", err)
	}
}

// introduce calls a node from and to the addresses of the tunnels. If it does not listen there, the
// usual route is the best guess. The path checker reports what remains broken.
func (t *Exchange) introduce(ctx context.Context, nodeID string) {
	p := t.peer(nodeID)
	_, port, err := net.SplitHostPort(p.Addr)
	if err != nil {
		return // not a node of the cluster
	}
	call := func(local netip.Addr, addr string) error {
		ctx, cancel := context.WithTimeout(ctx, introduceTimeout)
		defer cancel()
		return t.Conns.CallFrom(ctx, local, p.ID, addr, rpc.CallIntroduce, struct{}{}, nil)
	}
	local, err := netip.ParseAddr(t.Host)
	if err == nil {
		err = call(local, net.JoinHostPort(t.held.node(p.ID).Host, port))
	}
	if err != nil {
		err = call(netip.Addr{}, p.Addr)
	}
	if err != nil {
		t.Log.Debug("cannot introduce this node", "node_id", p.ID, "err", err)
	}
}

// peer returns a node of the directory, or the zero value.
func (t *Exchange) peer(id string) peers.Peer {
	page, _ := t.Applied.Get()
	for i := range page.Nodes {
		if page.Nodes[i].ID == id {
			return page.Nodes[i]
		}
	}
	return peers.Peer{}
}

// receiveIntroduction answers the call of introduce.
func (t *Exchange) receiveIntroduction(ctx context.Context, caller string, _ struct{}) error {
	if from := rpc.Source(ctx); from.IsValid() && t.Senders != nil {
		t.Senders.IntroducedFrom(caller, from)
	}
	return nil
}

// sendIntroduction answers the call of meet.
func (t *Exchange) sendIntroduction(ctx context.Context, caller string, _ struct{}) error {
	t.introduce(ctx, caller)
	return nil
}
