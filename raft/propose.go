// SPDX-License-Identifier: BSD-2-Clause

package raft

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"time"

	"github.com/containerd/errdefs"
	hraft "github.com/hashicorp/raft"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state"

	"satld/internal/loop"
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
	future := n.raft.ApplyLog(entry, n.cfg.ProposeTimeout)
	settled := make(chan error, 1)
	go func() { settled <- future.Error() }()
	timeout := time.NewTimer(n.cfg.ProposeTimeout)
	defer timeout.Stop()

	mayApply := true
	select {
	case err := <-p.done:
		return err
	case err = <-settled:
		if err == nil {
			return <-p.done // Apply has returned
		}
		mayApply = !refused(err)
	case <-timeout.C:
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
	for _, e := range []error{
		hraft.ErrNotLeader, hraft.ErrEnqueueTimeout, hraft.ErrLeadershipTransferInProgress, hraft.ErrAbortedByRestore,
	} {
		if errors.Is(err, e) {
			return true
		}
	}
	return false
}

// requestID returns a random ID. It must differ from those of other nodes, and from this
// node's own before a restart, so that no node mistakes another entry for the one that it
// waits for.
func requestID() uint64 {
	var b [8]byte
	rand.Read(b[:]) // never fails
	return binary.LittleEndian.Uint64(b[:])
}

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
