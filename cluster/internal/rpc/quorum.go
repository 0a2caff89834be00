// SPDX-License-Identifier: BSD-2-Clause

package rpc

import (
	"context"
	"time"

	"github.com/docker/go-events"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/dispatcher"
	"github.com/moby/swarmkit/v2/manager/raftselector"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"github.com/moby/swarmkit/v2/watch"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"satld/internal/loop"
	"satld/raft"
)

// Quorum shows the managers' raft cluster to SwarmKit's components. It lists the managers and
// connects to the leader.
type Quorum struct {
	Raft    *raft.Proposer
	self    string
	conns   *Conns
	peers   *watch.Queue // of []*api.Peer
	changed loop.Signal  // the leader or the managers
}

var (
	_ dispatcher.Cluster        = (*Quorum)(nil)
	_ raftselector.ConnProvider = (*Quorum)(nil)
)

// NewQuorum returns the view of the manager with the ID self.
func NewQuorum(r *raft.Proposer, self string, conns *Conns) *Quorum {
	return &Quorum{Raft: r, self: self, conns: conns, peers: watch.NewQueue()}
}

// MemoryStore implements dispatcher.Cluster.
func (q *Quorum) MemoryStore() *store.MemoryStore { return q.Raft.Store() }

// GetMemberlist implements dispatcher.Cluster.
func (q *Quorum) GetMemberlist() map[uint64]*api.RaftMember {
	out := map[uint64]*api.RaftMember{}
	for _, m := range q.Raft.Members() {
		id := raft.NumericID(m.ID)
		reach := api.RaftMemberStatus_REACHABLE
		if m.Unreachable {
			reach = api.RaftMemberStatus_UNREACHABLE
		}
		out[id] = &api.RaftMember{
			RaftID: id, NodeID: m.ID, Addr: m.Addr,
			Status: api.RaftMemberStatus{Leader: m.Leader, Reachability: reach},
		}
	}
	return out
}

// SubscribePeers implements dispatcher.Cluster.
func (q *Quorum) SubscribePeers() (chan events.Event, func()) { return q.peers.Watch() }

// Status returns a node's status as a manager, or nil if it is not a manager.
func (q *Quorum) Status(nodeID string) *api.ManagerStatus {
	member, ok := q.GetMemberlist()[raft.NumericID(nodeID)]
	if !ok || member.NodeID != nodeID {
		return nil
	}
	return &api.ManagerStatus{
		RaftID: member.RaftID, Addr: member.Addr,
		Leader: member.Status.Leader, Reachability: member.Status.Reachability,
	}
}

// Managers returns all managers, including this one.
func (q *Quorum) Managers() (out []api.Peer) {
	for _, m := range q.Raft.Members() {
		out = append(out, api.Peer{NodeID: m.ID, Addr: m.Addr})
	}
	return out
}

// Publish publishes every change of managers to the dispatcher until ctx is done.
func (q *Quorum) Publish(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-q.Raft.Changed():
			q.changed.Notify()
			var peers []*api.Peer
			addrs := make(map[string]bool)
			for _, p := range q.Managers() {
				peers = append(peers, &p)
				addrs[p.Addr] = true
			}
			q.peers.Publish(peers)
			q.conns.KeepManagers(addrs)
		}
	}
}

// LeaderConn implements raftselector.ConnProvider.
func (q *Quorum) LeaderConn(ctx context.Context) (*grpc.ClientConn, error) {
	if q.Raft.Leads() {
		return nil, raftselector.ErrIsLeader
	}
	addr, storageErr := q.leaderAddr(), q.Raft.StorageError()
	if addr == "" && storageErr != nil {
		addr = q.findLeader(ctx)
	}
	switch {
	case addr != "":
		return q.conns.to(addr)
	case storageErr != nil:
		return nil, storageErr
	}
	return nil, status.Error(codes.Unavailable, "the cluster has no leader at the moment: try again")
}

// leaderAddr returns the address of another manager that leads, or "" if this node knows none.
func (q *Quorum) leaderAddr() string {
	id, addr := q.Raft.Leader()
	if id == q.self {
		return ""
	}
	return addr
}

// findTimeout bounds findLeader.
const findTimeout = time.Second

// findLeader asks the other managers for the leader's address. It returns "" if none of them
// knows it. A manager that cannot write to its disk takes no part in elections and does not
// learn their result, but can still forward requests.
func (q *Quorum) findLeader(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, findTimeout)
	defer cancel()
	managers := q.Managers()
	answers := make(chan string, len(managers))
	for _, p := range managers {
		go func() {
			var leader api.Peer
			if p.NodeID != q.self && q.conns.CallManager(ctx, p.Addr, CallGetLeader, struct{}{}, &leader) != nil || leader.NodeID == q.self {
				leader = api.Peer{}
			}
			answers <- leader.Addr
		}()
	}
	for range managers {
		if addr := <-answers; addr != "" {
			return addr
		}
	}
	return ""
}

// Behind reports whether this manager's store misses changes of the others because it cannot
// be written.
func (q *Quorum) Behind() bool { return q.Raft.StorageError() != nil && len(q.Raft.Members()) > 1 }

// Close ends the subscriptions.
func (q *Quorum) Close() { q.peers.Close() }
