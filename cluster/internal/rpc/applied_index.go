// SPDX-License-Identifier: BSD-2-Clause

package rpc

import (
	"context"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/metadata"

	"satld/raft"
)

const (
	// appliedKey is the trailer with the index that a manager's store had reached when it
	// answered. A worker sends it empty. If it is missing, the other node did not answer: gRPC
	// created the error after the connection failed.
	appliedKey = "satl-applied"
	// appliedTimeout is how long a write's answer waits for this node's store to
	// catch up. After that, reads may return older state.
	appliedTimeout = 5 * time.Second
	appliedPoll    = time.Millisecond
)

// AppliedIndex is how much of raft's log this node's store contains. It lets a client that
// writes through a manager read its write there, although the leader performed it.
type AppliedIndex struct {
	Raft   *raft.Proposer // nil on a worker
	Closed <-chan struct{}
}

// isWrite reports whether a method may have changed the store.
func isWrite(method string) bool {
	if method == callMethod {
		return true
	}
	name, ok := strings.CutPrefix(method, "/docker.swarmkit.v1.Control/")
	return ok && !isRead(name)
}

func isRead(name string) bool {
	return strings.HasPrefix(name, "Get") || strings.HasPrefix(name, "List")
}

// mayWrite reports whether an outgoing call may change the store. Of our own calls, only those
// to the leader do.
func mayWrite(ctx context.Context, method string) bool {
	if method != callMethod {
		return isWrite(method)
	}
	md, _ := metadata.FromOutgoingContext(ctx)
	return isLeaderCall(first(md.Get(nameKey)))
}

// sendIndex is a server interceptor that adds the index of this node's store to answers to
// writes. This node is the leader, or it forwarded the write and waited until its store had
// caught up. Errors carry the index too: a client that is told that an object is gone must not
// read it afterwards.
func (a AppliedIndex) sendIndex(ctx context.Context, req any, info *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (any, error) {
	resp, err := handler(ctx, req)
	if isWrite(info.FullMethod) {
		var applied string
		if a.Raft != nil {
			applied = strconv.FormatUint(a.Raft.GetVersion().Index, 10)
		}
		_ = grpc.SetTrailer(ctx, metadata.Pairs(appliedKey, applied)) // fails only outside of a call
	}
	return resp, err
}

// awaitWrite is a client interceptor that delays the answer to a write until this node's store
// contains it. A write without an answer gets the error of lostAnswer.
func (a AppliedIndex) awaitWrite(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, invoker grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	if !mayWrite(ctx, method) {
		return invoker(ctx, method, req, reply, cc, opts...)
	}
	var trailer metadata.MD
	ctx, sent := trackSent(ctx)
	err := invoker(ctx, method, req, reply, cc, append(opts, grpc.Trailer(&trailer))...)
	answer := trailer.Get(appliedKey)
	if err != nil && err != errTryNextLeader && len(answer) == 0 && sent.Load() {
		err = lostAnswer(err)
	}
	index, noIndex := strconv.ParseUint(first(answer), 10, 64)
	if noIndex != nil || a.Raft == nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, appliedTimeout)
	defer cancel()
	a.Await(ctx, index)
	return err
}

// Await waits until this node's store has reached index, ctx is done, or the store cannot be
// written.
func (a AppliedIndex) Await(ctx context.Context, index uint64) {
	tick := time.NewTicker(appliedPoll)
	defer tick.Stop()
	for a.Raft.GetVersion().Index < index && a.Raft.StorageError() == nil {
		select {
		case <-ctx.Done():
			return
		case <-a.Closed:
			return
		case <-tick.C:
		}
	}
}
