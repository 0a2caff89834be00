// SPDX-License-Identifier: BSD-2-Clause

package peertraffic

import (
	"context"
	"fmt"
	"slices"

	"satld/cluster/internal/rpc"
	"satld/cluster/peers"
)

func (t *Exchange) newReporter() *peers.Reporter {
	return &peers.Reporter{
		Sequence: t.Reports, Own: t.Table.LocalBackends, Log: t.Log, Managers: t.Managers, Wake: t.held.ownChanged,
		Send: func(ctx context.Context, addr string, r peers.Report) error {
			return t.Conns.CallManager(ctx, addr, rpc.CallSendServing, r, nil)
		},
		Peers: t.peersWithoutManager, SendPeer: t.sendToPeer,
	}
}

// needed reports whether other nodes may need to know about a task of this one.
func (t *Exchange) needed(taskID string) bool {
	return t.held.has(taskID) || t.lacksManager() || t.follower == nil && t.Stale()
}

// peersWithoutManager implements peers.Reporter.Peers.
func (t *Exchange) peersWithoutManager(late []string) (ids []string) {
	if !t.lacksManager() && !t.mayHaveFollowers(late) {
		return nil
	}
	for taskID := range t.ownReport().Tasks {
		if t.held.has(taskID) {
			return t.reachablePeers()
		}
	}
	return nil // no other node sends traffic here
}

// mayHaveFollowers reports whether workers may still read the directory of one of some managers. They have
// left one that is down, so its absence does not make all reports go to all nodes for as long as it lasts.
func (t *Exchange) mayHaveFollowers(managerAddrs []string) bool {
	if len(managerAddrs) == 0 {
		return false
	}
	page, _ := t.Applied.Get()
	return slices.ContainsFunc(page.Nodes, func(p peers.Peer) bool { return !p.Down && slices.Contains(managerAddrs, p.Addr) })
}

func (t *Exchange) ownReport() peers.Report {
	r, _ := t.Reports.Recent(t.Table.LocalBackends)
	return r
}

// reachableNodes returns this node and those that answer, and a channel that is closed when they change.
func (t *Exchange) reachableNodes() ([]peers.Peer, <-chan struct{}) {
	page, changed := t.Applied.Get()
	return slices.DeleteFunc(slices.Clone(page.Nodes), func(p peers.Peer) bool {
		return p.ID != t.Self && t.Observer.Unreachable(p.ID)
	}), changed
}

// reachablePeers returns the IDs of the other nodes that answer.
func (t *Exchange) reachablePeers() (ids []string) {
	nodes, _ := t.reachableNodes()
	for _, p := range nodes {
		if p.ID != t.Self {
			ids = append(ids, p.ID)
		}
	}
	return ids
}

// sendToPeer implements peers.Reporter.SendPeer, with the call that workers accept too.
func (t *Exchange) sendToPeer(ctx context.Context, nodeID string, r peers.Report) error {
	p := t.peer(nodeID)
	if p.ID == "" {
		return fmt.Errorf("node %s has left the cluster", nodeID)
	}
	return t.Conns.CallNode(ctx, nodeID, p.Addr, rpc.CallConfirm, r, new(peers.Receipt))
}
