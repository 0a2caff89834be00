// SPDX-License-Identifier: BSD-2-Clause

package raft

import (
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"slices"
	"sync"
	"time"

	hraft "github.com/hashicorp/raft"

	"satld/internal/util/loop"
)

// Server is a server in the cluster's configuration.
type Server struct {
	ID     string // the node's ID
	Addr   string
	Leader bool
	Voter  bool
	// Unreachable is set on the leader for members that miss their heartbeats.
	Unreachable bool
}

// Members returns the configuration as this node knows it, or nil if it knows
// none.
func (n *Proposer) Members() []Server {
	_, leader := n.raft.LeaderWithID()
	var out []Server
	for _, s := range n.raft.GetConfiguration().Configuration().Servers { // the future is complete, and never fails
		out = append(out, Server{
			ID: string(s.ID), Addr: string(s.Address),
			Leader: s.ID == leader, Voter: s.Suffrage == hraft.Voter, Unreachable: n.unreachable.has(s.ID),
		})
	}
	return out
}

// MemberAt returns the ID of the server with an address, or "".
func (n *Proposer) MemberAt(addr string) string {
	for _, m := range n.Members() {
		if m.Addr == addr {
			return m.ID
		}
	}
	return ""
}

// Empty reports whether this node had no state when it was opened, and created no cluster. It
// then waits until a leader sends it the state.
func (n *Proposer) Empty() bool { return n.empty }

// NumericID converts a server ID to the number that SwarmKit's API uses for it.
func NumericID(id string) uint64 {
	h := fnv.New64a()
	h.Write([]byte(id))
	return h.Sum64()
}

// Leads reports whether this node leads and accepts writes.
func (n *Proposer) Leads() bool { return n.fsm.leads() }

// VerifyLeader returns an error unless a majority of the managers confirms that this node leads.
func (n *Proposer) VerifyLeader(ctx context.Context) error {
	select {
	case err := <-outcome(n.raft.VerifyLeader()):
		if err != nil {
			return &WriteError{Reason: ErrNotLeader, Cause: err}
		}
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// StorageError returns an error if the state directory cannot be written. This node then
// cannot lead.
func (n *Proposer) StorageError() error {
	if err := n.disk.Err(); err != nil {
		return &WriteError{Reason: ErrStorage, Cause: err}
	}
	return nil
}

// Leader returns the leader's ID and address, or "" if none is known. A leader whose disk
// hangs has lost its leadership, but does not learn about the next leader, so it returns "".
func (n *Proposer) Leader() (id, addr string) {
	a, i := n.raft.LeaderWithID()
	if string(i) == n.cfg.ID && n.disk.Hung() {
		return "", ""
	}
	return string(i), string(a)
}

// Changed receives a value after the leader or the members changed. Several
// changes may be merged into one value.
func (n *Proposer) Changed() <-chan struct{} { return n.changed }

// observe forwards raft's observations to Changed until Close.
func (n *Proposer) observe() {
	n.observer = hraft.NewObserver(n.observed, false, func(o *hraft.Observation) bool {
		switch o.Data.(type) {
		case hraft.PeerObservation, hraft.LeaderObservation, hraft.FailedHeartbeatObservation, hraft.ResumedHeartbeatObservation:
			return true
		}
		return false
	})
	n.raft.RegisterObserver(n.observer)
	go func() {
		for {
			select {
			case o := <-n.observed:
				n.unreachable.observe(o.Data)
				loop.Nudge(n.changed)
			case <-n.closed:
				return
			}
		}
	}()
}

// answered records that a member has answered a heartbeat. raft reports only the first answer
// after a failure. It does not report even that if the member left and returned in between, so
// the member would stay marked as unreachable.
func (n *Proposer) answered(id hraft.ServerID) {
	if n.unreachable.answered(id) {
		loop.Nudge(n.changed)
	}
}

// unreachableSet is the set of members that do not answer the leader.
type unreachableSet struct {
	mu    sync.Mutex
	ids   map[hraft.ServerID]bool
	heard map[hraft.ServerID]time.Time // when each member last answered
}

func (s *unreachableSet) answeredSince(id hraft.ServerID, since time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.heard[id].After(since)
}

func (s *unreachableSet) has(id hraft.ServerID) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.ids[id]
}

// answered marks a member as reachable, and reports whether it was unreachable before.
func (s *unreachableSet) answered(id hraft.ServerID) (was bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.heard == nil {
		s.heard = make(map[hraft.ServerID]time.Time)
	}
	s.heard[id] = time.Now()
	was = s.ids[id]
	delete(s.ids, id)
	return was
}

// observe applies one of raft's observations. A new leader starts with an empty set.
func (s *unreachableSet) observe(data any) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch o := data.(type) {
	case hraft.FailedHeartbeatObservation:
		if s.ids == nil {
			s.ids = make(map[hraft.ServerID]bool)
		}
		s.ids[o.PeerID] = true
	case hraft.ResumedHeartbeatObservation:
		delete(s.ids, o.PeerID)
	case hraft.PeerObservation:
		if o.Removed {
			delete(s.ids, o.Peer.ID)
			delete(s.heard, o.Peer.ID)
		}
	case hraft.LeaderObservation:
		clear(s.ids)
	}
}

// AddMember makes a server a voter, or updates the address of a voter. The error is
// ErrNotLeader if this node does not lead.
func (n *Proposer) AddMember(ctx context.Context, id, addr string) error {
	for _, m := range n.Members() {
		if m.ID == id && m.Addr == addr && m.Voter {
			return nil
		}
		if m.ID != id && m.Addr == addr {
			return fmt.Errorf("address %s belongs to manager %s", addr, m.ID)
		}
	}
	return n.awaitChange("add", id, n.raft.AddVoter(hraft.ServerID(id), hraft.ServerAddress(addr), 0, timeLeft(ctx)))
}

// RemoveMember removes a server from the members, if it is one. The error is ErrNotLeader if
// this node does not lead. A leader that removes itself stops leading. Nothing is removed unless
// a majority of the remaining members answers.
func (n *Proposer) RemoveMember(ctx context.Context, id string) error {
	if !n.awaitMajorityWithout(ctx, id) {
		return fmt.Errorf("remove manager %s: no majority of the other managers answers", id)
	}
	return n.awaitChange("remove", id, n.raft.RemoveServer(hraft.ServerID(id), 0, timeLeft(ctx)))
}

// awaitMajorityWithout waits for new heartbeats from a majority of the other members, and returns false if they do not come.
// A member counts as reachable for seconds after its loss, and a removal that costs the quorum cannot be undone.
func (n *Proposer) awaitMajorityWithout(ctx context.Context, id string) bool {
	ctx, cancel := context.WithTimeout(ctx, timeLeft(ctx))
	defer cancel()
	begun := time.Now()
	return loop.Until(ctx, 10*time.Millisecond, func() bool {
		members := n.Members()
		isMember := slices.ContainsFunc(members, func(m Server) bool { return m.ID == id })
		if !isMember || len(members) == 1 || n.raft.State() != hraft.Leader {
			return true // raft has its own answer
		}
		for i, m := range members {
			members[i].Unreachable = m.ID != n.cfg.ID && !n.unreachable.answeredSince(hraft.ServerID(m.ID), begun)
		}
		return CanLeave(members, id)
	})
}

// StepDown transfers the leadership to another voter that is up to date.
func (n *Proposer) StepDown() error {
	return n.awaitChange("step down from", n.cfg.ID, n.raft.LeadershipTransfer())
}

// awaitChange waits until a change of the members or the leader has ended. raft's own timeouts
// limit the wait.
func (n *Proposer) awaitChange(what, id string, f hraft.Future) error {
	err := f.Error()
	switch {
	case err == nil:
		loop.Nudge(n.changed)
		return nil
	case errors.Is(err, hraft.ErrNotLeader), errors.Is(err, hraft.ErrRaftShutdown):
		return &WriteError{Reason: ErrNotLeader, Cause: err}
	case errors.Is(err, hraft.ErrLeadershipLost):
		return &WriteError{Reason: ErrUnknown, Cause: err}
	}
	return fmt.Errorf("%s manager %s: %w", what, id, err)
}

// timeLeft returns the time until the deadline of ctx, but at most DefaultProposeTimeout.
func timeLeft(ctx context.Context) time.Duration {
	limit := DefaultProposeTimeout
	if deadline, ok := ctx.Deadline(); ok {
		limit = min(limit, time.Until(deadline))
	}
	return max(limit, time.Millisecond)
}

// CanLeave reports whether raft keeps a reachable majority without a member.
func CanLeave(members []Server, id string) bool {
	rest, reachable := 0, 0
	for _, m := range members {
		if m.ID == id || !m.Voter {
			continue
		}
		rest++
		if !m.Unreachable {
			reachable++
		}
	}
	return rest > 0 && reachable > rest/2
}
