// SPDX-License-Identifier: BSD-2-Clause

package rpc

import (
	"context"
	"errors"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/stats"
	"google.golang.org/grpc/status"

	"satld/internal/reason"
	"satld/raft"
)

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
