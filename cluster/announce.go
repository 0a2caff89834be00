// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"context"
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"satld/cluster/internal/clones"
	"satld/cluster/internal/rpc"
	"satld/internal/util/loop"
)

const (
	// The pause between announcements doubles from firstAnnouncement to lastAnnouncement.
	firstAnnouncement, lastAnnouncement = time.Second, 4 * time.Second
	announceTimeout                     = 6 * time.Second // the receiver tries two addresses
	parallelAnnouncements               = 32
)

// announce tells this manager's address to the nodes that may be looking for it at another one, until ctx is done.
func (m *membership) announce(ctx context.Context) {
	for pause := firstAnnouncement; loop.Sleep(ctx, pause); {
		m.streams.KeepRedirects(m.quorum.Managers())
		nodes := m.outOfTouch()
		if len(nodes) == 0 {
			pause = 0
		}
		pause = loop.Double(pause, firstAnnouncement, lastAnnouncement)
		var calls errgroup.Group
		calls.SetLimit(parallelAnnouncements)
		for _, p := range nodes {
			calls.Go(func() error {
				ctx, cancel := context.WithTimeout(ctx, announceTimeout)
				defer cancel()
				err := m.conns.CallOnce(ctx, p.NodeID, m.streams.AddrOf(p), rpc.CallAnnounce, m.clones.Self(), nil)
				m.clones.Observe(err)
				return err
			})
		}
		if err := calls.Wait(); err != nil && pause < lastAnnouncement {
			m.log.Debug("cannot announce this manager to all nodes", "err", err)
		}
	}
}

// outOfTouch returns the nodes without a session on the leader, and the other managers while there is no leader.
func (m *membership) outOfTouch() []api.Peer {
	if m.raft.Leads() {
		return otherNodes(m.store, m.id.NodeID(), func(s api.NodeStatus) bool { return s.State != api.NodeStatus_READY })
	}
	if leader, _ := m.raft.Leader(); leader != "" {
		return nil
	}
	return slices.DeleteFunc(m.managers.others(), func(p api.Peer) bool { return p.NodeID == "" })
}

// receiveAnnouncement follows a manager to its address, unless it still answers at the known one.
func (m *membership) receiveAnnouncement(ctx context.Context, caller string, from clones.Instance) error {
	known := m.managers.others()
	i := slices.IndexFunc(known, func(p api.Peer) bool { return p.NodeID == caller })
	if i < 0 {
		return status.Errorf(codes.PermissionDenied, "node %s is not a manager as far as this node knows", caller)
	}
	last := known[i].Addr
	if m.streams != nil {
		last = m.streams.AddrOf(known[i])
	}
	found, err := clones.Identify(ctx, m.conns, caller, last)
	if err == nil && found != from {
		return clones.Refusal(last)
	}
	if err == nil || last == from.Addr {
		return nil
	}
	if m.ledByAnother(caller) {
		return nil // that leader passes the address on, unless the caller is a cluster of its own, made from a backup
	}
	if !m.followManager(ctx, known[i], from.Addr) {
		return status.Errorf(codes.FailedPrecondition, "cannot reach the manager at %s", from.Addr)
	}
	return nil
}

// ledByAnother reports whether this node has a leader that need not be the given manager.
func (m *membership) ledByAnother(manager string) bool {
	if m.raft != nil {
		leader, _ := m.raft.Leader()
		return leader != "" && leader != manager
	}
	a := m.agent.running.Load()
	if a == nil || !slices.ContainsFunc(m.managers.others(), func(p api.Peer) bool { return p.NodeID != "" && p.NodeID != manager }) {
		return false
	}
	_, overdue := a.Heard()
	return !overdue
}

// followManager uses a known manager at a new address if it answers there, and reports whether it does.
func (m *membership) followManager(ctx context.Context, known api.Peer, addr string) bool {
	moved := api.Peer{NodeID: known.NodeID, Addr: addr}
	if !answers(ctx, m.conns, moved) {
		return false
	}
	m.log.Info("manager has a new address", "node_id", known.NodeID, "from", known.Addr, "to", addr)
	if inRaft := m.streams != nil && len(m.quorum.Managers()) > 0; inRaft {
		m.streams.Redirect(known, addr)
		return true
	}
	m.managers.move(moved)
	m.conns.CloseManager(known.Addr)
	if a := m.agent.running.Load(); a != nil {
		a.Reconnect()
	}
	return true
}

// findManager follows a known manager to one of the addresses that an operator has given, and reports whether
// it did. Nodes that all change their addresses at once cannot find each other.
func (m *membership) findManager(ctx context.Context, addrs []string) bool {
	for _, given := range addrs {
		addr, err := withPort(given)
		if err != nil {
			return false
		}
		for _, p := range m.managers.others() {
			if p.NodeID != "" && p.Addr != addr && m.followManager(ctx, p, addr) {
				return true
			}
		}
	}
	return false
}
