// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"satld/cluster/internal/clones"
	"satld/cluster/internal/rpc"
	"satld/internal/util/loop"
	"satld/raft"
)

const (
	joinRetry    = 500 * time.Millisecond // between attempts to become a raft member
	memberCheck  = 2 * time.Second        // between checks that this node still is one
	joinTimeout  = 10 * time.Second       // of one attempt
	reachTimeout = 3 * time.Second        // for an address to accept a connection
)

// joinRequest asks the leader to make the caller a raft member.
type joinRequest struct {
	Addr string
	// Empty means that the manager has no state. If it was a member before, its votes and its
	// log are lost.
	Empty bool
}

// raftJoiner makes this manager a raft member under its current address. It serves new
// managers, and managers whose address has changed.
type raftJoiner struct {
	self      string
	advertise string
	raft      *raft.Proposer
	conns     *rpc.Conns
	managers  *knownManagers
	calls     *rpc.Router
	applied   rpc.AppliedIndex
	cert      *certRenewer
	clones    *clones.Guard
	caughtUp  atomic.Bool // the store contains what the leader's did at the join
	log       *slog.Logger
}

// run keeps this manager a raft member until ctx is done. If the manager was removed, run
// makes it a worker: raft itself does not notify removed members.
func (j *raftJoiner) run(ctx context.Context) error {
	empty := j.raft.Empty()
	var target uint64 // the leader's index at the first join
	for wait := time.Duration(0); loop.Sleep(ctx, wait); {
		joined := j.joined() && !empty
		if leader, _ := j.raft.Leader(); joined && leader != "" && j.caughtUp.Load() {
			wait = memberCheck
			continue
		}
		wait = joinRetry
		switch index, err := j.join(ctx, empty); {
		case err == nil:
			empty, target = false, cmp.Or(target, index)
			j.catchUp(ctx, target)
		case status.Code(err) == codes.PermissionDenied:
			j.log.Info("node is no longer a manager", "reason", status.Convert(err).Message())
			j.cert.demote()
			wait = joinTimeout // the new role ends this membership
		case ctx.Err() == nil && !joined && len(j.managers.others()) > 0: // the only manager is about to lead
			j.log.Warn("cannot join raft; retrying", "address", j.advertise, "err", err)
		}
	}
	return nil
}

// catchUp waits for the store to reach an index. The wait is limited, because a manager that is removed meanwhile gets no more entries.
func (j *raftJoiner) catchUp(ctx context.Context, index uint64) {
	ctx, cancel := context.WithTimeout(ctx, memberCheck)
	defer cancel()
	if j.applied.Await(ctx, index); ctx.Err() == nil {
		j.caughtUp.Store(true)
	}
}

// joined reports whether raft knows this node under its current address.
func (j *raftJoiner) joined() bool {
	if j.raft.Leads() {
		return true // a leader updates its own address
	}
	return slices.ContainsFunc(j.raft.Members(), func(m raft.Server) bool {
		return m.ID == j.self && m.Addr == j.advertise
	})
}

// join asks the known managers until one accepts this node, and returns the
// index of the leader's store at that moment. PermissionDenied means that this
// node is no longer a manager.
func (j *raftJoiner) join(ctx context.Context, empty bool) (index uint64, err error) {
	ctx, cancel := context.WithTimeout(ctx, joinTimeout)
	defer cancel()
	var denials []error
	err = status.Error(codes.Unavailable, "no other manager is known")
	for _, p := range j.managers.others() {
		err = j.conns.CallManager(ctx, p.Addr, rpc.CallJoinRaft, joinRequest{Addr: j.advertise, Empty: empty}, &index)
		j.clones.Observe(err)
		switch status.Code(err) {
		case codes.OK:
			return index, nil
		case codes.PermissionDenied:
			denials = append(denials, err)
		}
	}
	if len(denials) > 0 && removalConfirmed(len(denials), j.raft.Members(), j.self) {
		return 0, denials[0]
	}
	if status.Code(err) == codes.PermissionDenied {
		err = status.Error(codes.Unavailable, "only some managers refuse this node")
	}
	return 0, err
}

// removalConfirmed reports whether enough managers have refused this node for it to give up
// its role. For a raft member that is a majority of the others, because a single one may have
// started a cluster of its own (--force-new-cluster) while the rest still exists. If this node
// is not a member by its own log, one refusal is enough.
func removalConfirmed(denials int, members []raft.Server, self string) bool {
	member, others := false, 0
	for _, m := range members {
		member = member || m.ID == self
		if m.Voter && m.ID != self {
			others++
		}
	}
	return !member || denials > others/2
}

// leave asks the leader to remove this node from the raft members.
func (j *raftJoiner) leave(ctx context.Context) error {
	for ctx.Err() == nil {
		if j.raft.Leads() {
			if err := j.raft.StepDown(); err != nil {
				return err
			}
		}
		err := j.calls.AskLeader(ctx, rpc.CallLeaveRaft, struct{}{}, nil)
		if err == nil || status.Code(err) == codes.FailedPrecondition || !loop.Sleep(ctx, joinRetry) {
			return err
		}
	}
	return ctx.Err()
}
