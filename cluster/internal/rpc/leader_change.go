// SPDX-License-Identifier: BSD-2-Clause

package rpc

import (
	"context"
	"path"
	"strings"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"satld/internal/loop"
	"satld/internal/reason"
)

// AnswerGrace is how long a leader may still answer a call after this manager has learned of
// the next leader. If the old leader is alive, it answers at once, and the caller learns the
// outcome of its write.
const AnswerGrace = time.Second

var (
	// errLeaderReplaced ends a call whose leader was replaced before it answered.
	errLeaderReplaced = status.Error(codes.Unavailable, "the leader did not answer and was replaced")
	// errTryNextLeader is errLeaderReplaced for a call that may be sent to the next leader.
	// SwarmKit's proxy does that if the message contains "connection error".
	errTryNextLeader = status.Error(codes.Unavailable, reason.ConnectionFailed.String()+": the leader did not answer and was replaced")
)

// mayRepeat reports whether it is safe to repeat a call of a method, or of the named call in
// ctx.
func mayRepeat(ctx context.Context, method string) bool {
	if method == callMethod {
		md, _ := metadata.FromOutgoingContext(ctx)
		return leaderCalls[first(md.Get(nameKey))]
	}
	name := path.Base(method)
	return isRead(name) || name == "NodeCertificateStatus"
}

type leaderKey struct{}

// forLeader marks the context of a named call that goes directly to the leader. A call that
// another manager forwards is not marked.
func forLeader(ctx context.Context) context.Context {
	return context.WithValue(ctx, leaderKey{}, true)
}

// goesToLeader reports whether a manager's call goes to the leader. All of
// SwarmKit's do.
func goesToLeader(ctx context.Context, method string) bool {
	if method == callMethod {
		return ctx.Value(leaderKey{}) != nil
	}
	return method != raftMethod
}

// untilReplaced is a client interceptor that stops waiting for a silent leader
// once another manager leads. The error is errTryNextLeader if the call was never
// sent or may be repeated, and errLeaderReplaced otherwise.
func (q *Quorum) untilReplaced(ctx context.Context, method string, req, reply any, cc *grpc.ClientConn, invoker grpc.UnaryInvoker, opts ...grpc.CallOption) error {
	if !goesToLeader(ctx, method) {
		return invoker(ctx, method, req, reply, cc, opts...)
	}
	ctx, sent := trackSent(ctx)
	ctx, cancel := q.whileLeading(ctx, cc)
	defer cancel()
	err := leaderReplaced(ctx, invoker(ctx, method, req, reply, cc, opts...))
	if err == errLeaderReplaced && (!sent.Load() || mayRepeat(ctx, method)) {
		return errTryNextLeader
	}
	return err
}

// streamUntilReplaced is untilReplaced for streams, such as agents' sessions.
// The agent then opens another session, with the next leader.
func (q *Quorum) streamUntilReplaced(ctx context.Context, desc *grpc.StreamDesc, cc *grpc.ClientConn, method string, streamer grpc.Streamer, opts ...grpc.CallOption) (grpc.ClientStream, error) {
	if !goesToLeader(ctx, method) {
		return streamer(ctx, desc, cc, method, opts...)
	}
	ctx, cancel := q.whileLeading(ctx, cc)
	stream, err := streamer(ctx, desc, cc, method, opts...)
	if err != nil {
		defer cancel()
		return nil, leaderReplaced(ctx, err)
	}
	return leaderStream{stream, ctx}, nil
}

// leaderStream is a stream from a leader; ctx is done when another one leads.
type leaderStream struct {
	grpc.ClientStream
	ctx context.Context
}

// RecvMsg implements grpc.ClientStream.
func (s leaderStream) RecvMsg(m any) error { return leaderReplaced(s.ctx, s.ClientStream.RecvMsg(m)) }

// leaderReplaced returns errLeaderReplaced for an error that whileLeading caused,
// and any other error unchanged.
func leaderReplaced(ctx context.Context, err error) error {
	if status.Code(err) == codes.Canceled && context.Cause(ctx) == errLeaderReplaced {
		return errLeaderReplaced
	}
	return err
}

// whileLeading returns a context for a call to the leader on cc. It is canceled
// with errLeaderReplaced when another manager has led for AnswerGrace.
func (q *Quorum) whileLeading(ctx context.Context, cc *grpc.ClientConn) (context.Context, context.CancelFunc) {
	addr := strings.TrimPrefix(cc.Target(), connScheme)
	ctx, cancel := context.WithCancelCause(ctx)
	go func() {
		for {
			changed := q.changed.Next()
			if q.replaced(addr) {
				break
			}
			select {
			case <-changed:
			case <-ctx.Done():
				return
			}
		}
		if loop.Sleep(ctx, AnswerGrace) {
			cancel(errLeaderReplaced)
		}
	}()
	return ctx, func() { cancel(nil) }
}

// replaced reports whether the manager at addr is no longer the leader, as far as
// this node knows.
func (q *Quorum) replaced(addr string) bool {
	leader := q.leaderAddr()
	return q.Raft.Leads() || leader != "" && leader != addr
}
