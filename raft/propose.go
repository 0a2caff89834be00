// SPDX-License-Identifier: BSD-2-Clause

package raft

import (
	"context"
	"errors"
	"math/rand/v2"
	"time"

	"github.com/containerd/errdefs"
	hraft "github.com/hashicorp/raft"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state"

	"satld/internal/util/loop"
)

var _ state.Proposer = (*Proposer)(nil)

// ProposeValue implements state.Proposer. It returns nil after it has called commit. Otherwise
// it returns a *WriteError, or another error if the actions cannot be encoded or exceed a limit.
func (n *Proposer) ProposeValue(ctx context.Context, actions []api.StoreAction, commit func()) error {
	if err := n.fsm.tasks.Load().admit(n.store, actions); err != nil {
		return err
	}
	p, err := n.fsm.register(requestID(), actions, commit)
	if storageErr := n.disk.Err(); err != nil && storageErr != nil {
		return &WriteError{Reason: ErrStorage, Cause: storageErr}
	}
	if err != nil {
		return err
	}
	entry, err := newEntry(p.id, p.base, actions)
	if err != nil {
		n.fsm.abandonProposal(p, false)
		return err
	}
	settled := outcome(n.raft.ApplyLog(entry, n.cfg.ProposeTimeout))

	mayApply := true
	select {
	case err := <-p.done:
		return err
	case err = <-settled:
		if err == nil {
			return <-p.done // Apply has returned
		}
		mayApply = !refused(err)
	case <-time.After(n.cfg.ProposeTimeout):
		err = context.DeadlineExceeded
	case <-ctx.Done():
		err = ctx.Err()
	case <-n.closed:
		err = ErrClosed
	}
	if !n.fsm.abandonProposal(p, mayApply) {
		return <-p.done
	}
	loop.Nudge(n.timedOut)
	reason := ErrUnknown
	if !mayApply {
		reason = ErrNotLeader
	}
	return &WriteError{Reason: reason, Cause: err}
}

// refused reports whether raft's error means that no log contains the entry.
func refused(err error) bool {
	return errors.Is(err, hraft.ErrNotLeader) || errors.Is(err, hraft.ErrEnqueueTimeout) ||
		errors.Is(err, hraft.ErrLeadershipTransferInProgress) || errors.Is(err, hraft.ErrAbortedByRestore)
}

// requestID returns a random ID. It must differ from those of other nodes, and from this
// node's own before a restart, so that no node mistakes another entry for the one that it
// waits for.
func requestID() uint64 { return rand.Uint64() } //nolint:gosec // each process has a random seed

// GetVersion implements state.Proposer. It returns the index of the last applied command. The
// store marks its objects with this version, which grows with every transaction.
func (n *Proposer) GetVersion() *api.Version {
	return &api.Version{Index: n.fsm.version()}
}

// ChangesBetween implements state.Proposer. It is not supported, because past changes are not
// kept. Only store.WatchFrom uses it, and its callers read everything again after an error.
func (n *Proposer) ChangesBetween(from, to api.Version) ([]state.Change, error) {
	return nil, errdefs.ErrNotImplemented
}

// outcome returns a channel that gets the result of a future, whose own wait cannot be abandoned.
func outcome(f hraft.Future) <-chan error {
	result := make(chan error, 1)
	go func() { result <- f.Error() }()
	return result
}
