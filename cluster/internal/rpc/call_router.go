// SPDX-License-Identifier: BSD-2-Clause

package rpc

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"time"

	"github.com/moby/swarmkit/v2/manager/raftselector"
	"github.com/moby/swarmkit/v2/remotes"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// managerSilence is how long a worker waits for a manager before it also asks the next one.
const managerSilence = 3 * time.Second

// Router answers calls from other nodes, and forwards calls for the leader to it.
type Router struct {
	Access   *Access
	Conns    *Conns
	Sockets  Sockets
	Remotes  remotes.Remotes // the managers that this node's agent knows
	Quorum   *Quorum         // nil on a worker
	Handlers map[string]Call // by the call's name
}

// answer answers another node's call.
func (r *Router) answer(ctx context.Context, in *wrapperspb.BytesValue) (*wrapperspb.BytesValue, error) {
	md, _ := metadata.FromIncomingContext(ctx)
	name := cmp.Or(md.Get(nameKey)...)
	c, ok := r.Handlers[name]
	if !ok {
		return nil, status.Errorf(codes.Unimplemented, "unknown call %q", name)
	}
	caller, err := r.Access.caller(ctx, c.roles)
	if err != nil {
		return nil, err
	}
	forwardedFor := cmp.Or(md.Get(callerKey)...)
	if forwardedFor != "" {
		if _, err := r.Access.caller(ctx, ManagerOnly); err != nil {
			return nil, err
		}
		caller = forwardedFor
	}
	if isLeaderCall(name) && (r.Quorum == nil || !r.Quorum.Raft.Leads()) {
		if forwardedFor != "" || r.Quorum == nil {
			return nil, status.Error(codes.Unavailable, "this node does not lead the cluster: try again")
		}
		out, err := r.forward(ctx, metadata.Pairs(nameKey, name, callerKey, caller), in)
		if err != raftselector.ErrIsLeader {
			return out, err
		}
	}
	out, err := encodeAnswer(c.serve(ctx, caller, in.Value))
	return out, withCode(err)
}

// forward sends a manager's call to the leader. If the leader is replaced, and the call may be
// repeated, it sends the call to the next leader. The error is raftselector.ErrIsLeader if
// this node leads.
func (r *Router) forward(ctx context.Context, md metadata.MD, in *wrapperspb.BytesValue) (*wrapperspb.BytesValue, error) {
	ctx = forLeader(metadata.NewOutgoingContext(ctx, md))
	for {
		conn, err := r.Quorum.LeaderConn(ctx)
		if err != nil {
			return nil, err
		}
		out := new(wrapperspb.BytesValue)
		if err = conn.Invoke(ctx, callMethod, in, out); err != errTryNextLeader {
			return out, err
		}
	}
}

// AskLeader makes a call to the leader, which may be this node. out may be nil.
func (r *Router) AskLeader(ctx context.Context, name string, in, out any) error {
	c, ok := r.Handlers[name]
	if !ok || !isLeaderCall(name) {
		return fmt.Errorf("the leader does not answer call %q", name)
	}
	if r.Quorum == nil {
		return r.AskAnyManager(ctx, name, leaderCalls[name], in, out)
	}
	body, err := json.Marshal(in)
	if err != nil {
		return err
	}
	answer, err := r.forward(ctx, metadata.Pairs(nameKey, name), &wrapperspb.BytesValue{Value: body})
	if err == raftselector.ErrIsLeader {
		answer, err = encodeAnswer(c.serve(ctx, r.Access.Sec.ClientTLSCreds.NodeID(), body))
	}
	if err != nil {
		return err
	}
	return decodeAnswer(answer.Value, out)
}

// AskAnyManager sends a call to a manager, which forwards it if it is for the leader. If the
// call is repeatable, it also goes to the next manager when one has failed or not answered
// for managerSilence. The first answer counts.
func (r *Router) AskAnyManager(ctx context.Context, name string, repeatable bool, in, out any) error {
	type answer struct {
		body json.RawMessage
		err  error
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answers, done := make(chan answer), make(chan struct{})
	defer close(done)
	failure := status.Error(codes.Unavailable, "this node knows no manager of the cluster")
	var asked []string
	waiting := 0
	next := time.NewTimer(0)
	defer next.Stop()
	for {
		select {
		case <-next.C:
			peer, err := r.Remotes.Select(asked...)
			if err != nil && waiting == 0 {
				return failure
			}
			if err != nil {
				continue // all were asked
			}
			asked = append(asked, peer.Addr)
			waiting++
			go func() {
				var a answer
				a.err = r.Conns.CallManager(ctx, peer.Addr, name, in, &a.body)
				select {
				case answers <- a:
				case <-done:
				}
			}()
			if repeatable {
				next.Reset(managerSilence)
			}
		case a := <-answers:
			waiting--
			if a.err == nil {
				return decodeAnswer(a.body, out)
			}
			if !repeatable || status.Code(a.err) != codes.Unavailable {
				return a.err
			}
			failure = a.err
			next.Reset(0)
		}
	}
}

// nodeServer serves satl.Peer.
type nodeServer struct {
	*Router
	streams *Streams // nil on a worker
	http    *HTTP
}

// nodeService describes satl.Peer to gRPC.
var nodeService = grpc.ServiceDesc{
	ServiceName: "satl.Peer",
	HandlerType: (*any)(nil),
	Methods: []grpc.MethodDesc{{MethodName: "Call", Handler: func(srv any, ctx context.Context, dec func(any) error, around grpc.UnaryServerInterceptor) (any, error) {
		in := new(wrapperspb.BytesValue)
		if err := dec(in); err != nil {
			return nil, err
		}
		return around(ctx, in, &grpc.UnaryServerInfo{Server: srv, FullMethod: callMethod}, func(ctx context.Context, in any) (any, error) {
			return srv.(nodeServer).answer(ctx, in.(*wrapperspb.BytesValue))
		})
	}}},
	Streams: []grpc.StreamDesc{{StreamName: "Raft", ServerStreams: true, ClientStreams: true, Handler: func(srv any, stream grpc.ServerStream) error {
		return srv.(nodeServer).serveRaft(stream)
	}}, {StreamName: "HTTP", ServerStreams: true, ClientStreams: true, Handler: func(srv any, stream grpc.ServerStream) error {
		return srv.(nodeServer).serveHTTP(stream)
	}}, {StreamName: "Tunnel", ServerStreams: true, ClientStreams: true, Handler: func(srv any, stream grpc.ServerStream) error {
		return srv.(nodeServer).serveTunnel(stream)
	}}},
}

// serveHTTP serves an HTTP connection that a manager opened.
func (s nodeServer) serveHTTP(stream grpc.ServerStream) error {
	caller, err := s.Access.caller(stream.Context(), ManagerOnly)
	if err != nil {
		return err
	}
	if !s.isManager(caller) {
		return status.Errorf(codes.PermissionDenied, "node %s is not a manager as far as this node knows", caller)
	}
	return s.http.serve(stream)
}

// isManager reports whether this node knows another one as a manager. A certificate stays valid for
// months after its node was demoted or removed, and only managers know which nodes were removed.
func (s nodeServer) isManager(nodeID string) bool {
	if s.Quorum != nil {
		return s.Quorum.Status(nodeID) != nil
	}
	for p := range s.Remotes.Weights() {
		if p.NodeID == nodeID || p.NodeID == "" { // a new worker knows only an address at first
			return true
		}
	}
	return false
}

// serveRaft serves a raft connection that another manager opened.
func (s nodeServer) serveRaft(stream grpc.ServerStream) error {
	caller, err := s.Access.caller(stream.Context(), ManagerOnly)
	if err != nil {
		return err
	}
	if s.streams == nil {
		return ErrNotManager
	}
	if s.Quorum.Raft.Leads() && s.Quorum.Status(caller) == nil {
		// A manager that this cluster no longer has (after --force-new-cluster or a
		// restored backup) would bring back its old state.
		return status.Errorf(codes.PermissionDenied, "node %s is no longer a manager of this cluster", caller)
	}
	if err := s.checkRelease(stream.Context(), caller); err != nil {
		return err
	}
	return s.streams.serve(stream)
}
