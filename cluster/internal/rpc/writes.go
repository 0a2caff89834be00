// SPDX-License-Identifier: BSD-2-Clause

package rpc

import (
	"cmp"
	"context"
	"errors"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/stats"
	"google.golang.org/grpc/status"

	"satld/internal/model/reason"
	"satld/internal/util/loop"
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
	return isLeaderCall(cmp.Or(md.Get(nameKey)...))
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
	index, noIndex := strconv.ParseUint(cmp.Or(answer...), 10, 64)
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
	loop.Until(ctx, appliedPoll, func() bool {
		return a.Raft.GetVersion().Index >= index || a.Raft.StorageError() != nil || loop.Closed(a.Closed)
	})
}

// lostAnswer returns the error for a write that was sent but not answered. It may have been
// performed, or may still be. gRPC's own message must not reach SwarmKit's proxy, which would
// recognize a lost connection and send the write again. A create would then be done twice, or
// fail because its first attempt has taken the name.
func lostAnswer(err error) error {
	cause := "the connection was lost before the answer"
	switch code := status.Code(err); {
	case err == errLeaderReplaced:
		cause = status.Convert(err).Message()
	case code == codes.DeadlineExceeded:
		cause = "no answer in time"
	case code == codes.Unavailable, code == codes.Canceled, code == codes.Internal, code == codes.Unknown:
	default:
		return err // refused before anything was done
	}
	unknown := raft.WriteError{Reason: raft.ErrUnknown, Cause: errors.New(cause)}
	return unknown.GRPCStatus().Err()
}

// explainUnsent is a client interceptor for writes that were never sent because
// the leader could not be reached. gRPC's message does not say that nothing was
// written.
func explainUnsent(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, invoker grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	err := invoker(ctx, method, req, reply, cc, opts...)
	if s, _ := status.FromError(err); isWrite(method) && s.Code() == codes.Unavailable && reason.ConnectionFailed.In(s.Message()) {
		return status.Error(codes.Unavailable, "the cluster's leader cannot be reached and nothing was written: try again")
	}
	return err
}

type sentKey struct{}

// trackSent returns a context for one call, and a flag that is set when the
// request has been sent. sentTracker sets it.
func trackSent(ctx context.Context) (context.Context, *atomic.Bool) {
	if sent, ok := ctx.Value(sentKey{}).(*atomic.Bool); ok {
		return ctx, sent // an outer interceptor's
	}
	sent := new(atomic.Bool)
	return context.WithValue(ctx, sentKey{}, sent), sent
}

// sentTracker is a stats.Handler that sets the flag of trackSent.
type sentTracker struct{}

var _ stats.Handler = sentTracker{}

// HandleRPC implements stats.Handler.
func (sentTracker) HandleRPC(ctx context.Context, s stats.RPCStats) {
	if _, out := s.(*stats.OutPayload); !out {
		return
	}
	if sent, ok := ctx.Value(sentKey{}).(*atomic.Bool); ok {
		sent.Store(true)
	}
}

// TagRPC implements stats.Handler.
func (sentTracker) TagRPC(ctx context.Context, _ *stats.RPCTagInfo) context.Context { return ctx }

// TagConn implements stats.Handler.
func (sentTracker) TagConn(ctx context.Context, _ *stats.ConnTagInfo) context.Context { return ctx }

// HandleConn implements stats.Handler.
func (sentTracker) HandleConn(context.Context, stats.ConnStats) {}
