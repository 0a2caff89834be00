// SPDX-License-Identifier: BSD-2-Clause

package rpc

import (
	"cmp"
	"context"
	"path"
	"strings"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/raftselector"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"satld/internal/model/reason"
	"satld/internal/util/loop"
	"satld/raft"
)

// Quorum shows the managers' raft cluster to SwarmKit's components. It lists the managers and
// connects to the leader.
type Quorum struct {
	Raft    *raft.Proposer
	self    string
	conns   *Conns
	changed loop.Signal // the leader or the managers
}

var _ raftselector.ConnProvider = (*Quorum)(nil)

// NewQuorum returns the view of the manager with the ID self.
func NewQuorum(r *raft.Proposer, self string, conns *Conns) *Quorum {
	return &Quorum{Raft: r, self: self, conns: conns}
}

// Status returns a node's status as a manager, or nil if it is not a manager.
func (q *Quorum) Status(nodeID string) *api.ManagerStatus {
	for _, m := range q.Raft.Members() {
		if m.ID != nodeID {
			continue
		}
		reach := api.RaftMemberStatus_REACHABLE
		if m.Unreachable {
			reach = api.RaftMemberStatus_UNREACHABLE
		}
		return &api.ManagerStatus{RaftID: raft.NumericID(m.ID), Addr: m.Addr, Leader: m.Leader, Reachability: reach}
	}
	return nil
}

// Managers returns all managers, including this one.
func (q *Quorum) Managers() (out []api.Peer) {
	for _, m := range q.Raft.Members() {
		out = append(out, api.Peer{NodeID: m.ID, Addr: m.Addr})
	}
	return out
}

// FollowManagers returns all managers, and a channel that is closed when they may have changed.
func (q *Quorum) FollowManagers() ([]api.Peer, <-chan struct{}) {
	changed := q.changed.Next()
	return q.Managers(), changed
}

// Publish passes every change of managers on until ctx is done.
func (q *Quorum) Publish(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-q.Raft.Changed():
			q.changed.Notify()
			addrs := make(map[string]bool)
			for _, p := range q.Managers() {
				addrs[p.Addr] = true
			}
			q.conns.KeepManagers(addrs)
		}
	}
}

// LeaderConn implements raftselector.ConnProvider.
func (q *Quorum) LeaderConn(ctx context.Context) (*grpc.ClientConn, error) {
	if q.Raft.Leads() {
		return nil, raftselector.ErrIsLeader
	}
	addr, storageErr := q.leaderAddr(), q.Raft.StorageError()
	if addr == "" && storageErr != nil {
		addr = q.findLeader(ctx)
	}
	switch {
	case addr != "":
		return q.conns.to(addr)
	case storageErr != nil:
		return nil, storageErr
	}
	return nil, status.Error(codes.Unavailable, "the cluster has no leader at the moment: try again")
}

// leaderAddr returns the address of another manager that leads, or "" if this node knows none.
func (q *Quorum) leaderAddr() string {
	id, addr := q.Raft.Leader()
	if id == q.self {
		return ""
	}
	return addr
}

// findTimeout bounds findLeader.
const findTimeout = time.Second

// findLeader asks the other managers for the leader's address. It returns "" if none of them
// knows it. A manager that cannot write to its disk takes no part in elections and does not
// learn their result, but can still forward requests.
func (q *Quorum) findLeader(ctx context.Context) string {
	ctx, cancel := context.WithTimeout(ctx, findTimeout)
	defer cancel()
	managers := q.Managers()
	answers := make(chan string, len(managers))
	for _, p := range managers {
		go func() {
			var leader api.Peer
			if p.NodeID != q.self && q.conns.CallManager(ctx, p.Addr, CallGetLeader, struct{}{}, &leader) != nil || leader.NodeID == q.self {
				leader = api.Peer{}
			}
			answers <- leader.Addr
		}()
	}
	for range managers {
		if addr := <-answers; addr != "" {
			return addr
		}
	}
	return ""
}

// Behind reports whether this manager's store misses changes of the others because it cannot
// be written.
func (q *Quorum) Behind() bool { return q.Raft.StorageError() != nil && len(q.Raft.Members()) > 1 }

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
		return leaderCalls[cmp.Or(md.Get(nameKey)...)]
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
			if !loop.Wait(ctx, changed, -1) {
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
