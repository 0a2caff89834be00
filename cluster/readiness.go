// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"context"
	"time"

	"github.com/containerd/errdefs"

	"satld/cluster/internal/rpc"
	"satld/internal/util/loop"
	"satld/raft"
)

const (
	// readyPoll is how often a waiting node checks for a leader.
	readyPoll = 20 * time.Millisecond
	// currentTimeout bounds the time to ask the leader for its index and to catch up with it.
	currentTimeout = 5 * time.Second
)

var errNoLeader = errdefs.ErrUnavailable.WithMessage("the cluster has no leader: too few of its managers reach each other")

// readiness tracks when this node's store can be read and written.
type readiness struct {
	self     string
	raft     *raft.Proposer  // nil on a worker, which is always ready
	leaderUp <-chan struct{} // closed once this node, as leader, accepts calls
	calls    *rpc.Router
	applied  rpc.AppliedIndex
	loaded   chan struct{} // closed once the store can be read
}

// awaitLeader waits until the store can be written: a leader is known and, if it is this node,
// accepts calls.
func (r *readiness) awaitLeader(ctx context.Context) error {
	if !loop.Until(ctx, readyPoll, r.hasLeader) {
		return r.noLeader()
	}
	return nil
}

// hasLeader reports whether this node knows a leader that accepts calls.
func (r *readiness) hasLeader() bool {
	if r.raft == nil {
		return true
	}
	if id, _ := r.raft.Leader(); id != r.self {
		return id != ""
	}
	return loop.Closed(r.leaderUp) && r.raft.Leads()
}

// noLeader returns an error with the reason why there is no leader.
func (r *readiness) noLeader() error {
	if r.raft != nil {
		if err := r.raft.StorageError(); err != nil {
			return err
		}
	}
	return errNoLeader
}

// awaitLoaded waits until the store can be read.
func (r *readiness) awaitLoaded(ctx context.Context) error {
	if loop.Closed(r.loaded) || loop.Wait(ctx, r.loaded, -1) {
		return nil
	}
	return r.noLeader()
}

// load closes loaded when the store is current. After a start the store contains only the last
// snapshot. Later changes, which clients may have seen, are in this node's log, and only a
// leader knows how much of that log is valid. first is called just before, while requests still wait.
func (r *readiness) load(ctx context.Context, first func()) error {
	if r.raft == nil || loop.Until(ctx, readyPoll, func() bool { return r.current(ctx) }) {
		first()
		close(r.loaded)
	}
	return nil
}

// current waits for a limited time until this manager's store contains everything that the
// leader's had at the call, and reports whether it does. raft's own applied index is not
// enough: it counts entries before the store contains them.
func (r *readiness) current(ctx context.Context) bool {
	return r.hasLeader() && (r.raft.Leads() || r.catchUp(ctx))
}

// catchUp is like current, but also has a majority confirm this manager if it leads.
func (r *readiness) catchUp(ctx context.Context) bool {
	ctx, cancel := context.WithTimeout(ctx, currentTimeout)
	defer cancel()
	var index uint64
	if err := r.calls.AskLeader(ctx, rpc.CallGetIndex, struct{}{}, &index); err != nil {
		return false // it no longer leads, or not yet
	}
	r.applied.Await(ctx, index)
	return r.raft.GetVersion().Index >= index
}
