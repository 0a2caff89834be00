// SPDX-License-Identifier: BSD-2-Clause

package rpc

import (
	"context"
	"time"

	"github.com/moby/swarmkit/v2/manager/state/store"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"satld/cluster/peers"
	"satld/internal/store/storepeek"
	"satld/internal/util/release"
	"satld/swarmspec"
)

// releaseTimeout bounds the question for a manager's release.
const releaseTimeout = 3 * time.Second

// ManagerTooOld reports whether the manager at an address runs a release before 0.7.0. Only an answer can show that: a
// manager that is stopped may return with any release.
func (c *Conns) ManagerTooOld(ctx context.Context, addr string) bool {
	ctx, cancel := context.WithTimeout(ctx, releaseTimeout)
	defer cancel()
	return answersAsTooOld(func(name string, in, out any) error { return c.CallManager(ctx, addr, name, in, out) })
}

func answersAsTooOld(call func(name string, in, out any) error) bool {
	if status.Code(call(CallGetRelease, struct{}{}, nil)) != codes.Unimplemented {
		return false
	}
	// Release 0.7.0 does not know that call either. It is the first whose directory has an index, and with
	// MinIndex it fails instead of sending 0.
	var part struct{ Index uint64 }
	err := call(CallGetChanges, peers.Request{MinIndex: 1}, &part)
	return status.Code(err) == codes.Unimplemented || err == nil && part.Index == 0
}

// checkRelease refuses the raft connections of a manager that is too old, so that it gets no vote from this one.
// It can still follow, and so counts for the majority.
func (s nodeServer) checkRelease(ctx context.Context, managerID string) error {
	var addr string
	s.Access.Store.View(func(tx store.ReadTx) {
		if n := storepeek.Node(tx, managerID); swarmspec.TooOld(n) {
			addr = swarmspec.EngineLabel(n, swarmspec.AddrLabel)
		}
	})
	// After all daemons were upgraded together, the store describes them as old until there is a leader.
	if addr != "" && s.Conns.ManagerTooOld(ctx, addr) {
		return status.Error(codes.FailedPrecondition, "this manager "+release.TooOld)
	}
	return nil
}
