// SPDX-License-Identifier: BSD-2-Clause

// Package rpc carries all traffic between nodes, over one port. Beside SwarmKit's gRPC services,
// nodes serve satl.Peer. It has a stream that carries raft, one that carries HTTP requests from
// managers to any node, for large data, and one method for named calls with JSON in both directions.
// Any manager forwards calls for the leader, and any node connects another to a manager (tunnel.go).
//
// The certificate identifies the caller. Callers without one reach a separate server that offers
// only what joining needs (conn_router.go), and workers have limits too (access.go).
//
// A write whose answer is lost fails with an unknown outcome, and is never sent again. A client that
// writes through a manager and then reads from it sees its write (writes.go). When another manager
// takes over from a leader that does not answer, calls that were never sent or may be repeated go to
// the next leader (quorum.go).
package rpc

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/netip"
	"slices"

	"github.com/containerd/errdefs"
	"github.com/moby/swarmkit/v2/ca"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// The methods of satl.Peer, and their metadata.
const (
	raftMethod   = "/satl.Peer/Raft"
	httpMethod   = "/satl.Peer/HTTP"
	tunnelMethod = "/satl.Peer/Tunnel"
	callMethod   = "/satl.Peer/Call"

	nameKey   = "satl-call"   // metadata: the call's name
	callerKey = "satl-caller" // metadata: the node that a manager forwards a call for
)

// The names of the calls. Nodes of other versions use them too.
const (
	CallJoinRaft        = "enlist"
	CallLeaveRaft       = "resign"
	CallCheckAddr       = "reach"
	CallSendServing     = "tell"
	CallGetServing      = "serving"
	CallConfirm         = "confirm"
	CallPing            = "ping"
	CallCheckNode       = "check-node"
	CallGetChanges      = "directory-changes"
	CallGetLeader       = "leader"
	CallGetIndex        = "applied"
	CallGetHealth       = "health"
	CallCreateNetwork   = "create-network"
	CallKeepReport      = "keep-report"
	CallMayReplace      = "may-replace"
	CallAttachContainer = "attach-container"
	CallDetachContainer = "detach-container"
	CallGrantAddress    = "grant-address"
	CallSetTaskReady    = "task-ready"
	CallReportVolumes   = "report-volumes"
	CallAskVolumes      = "ask-volumes"
	CallFetchImage      = "fetch-image"
	CallGetNeeded       = "needed-volumes"
	CallGetImageNeeds   = "image-needs"
	CallReportKeys      = "report-keys"
	CallUseUnlockKey    = "use-unlock-key"
	CallReportUsed      = "report-used"
	CallPromote         = "promote"
	CallDeployStack     = "deploy-stack"
	CallRunDeploy       = "run-deploy"
	CallCheckJoiner     = "check-joiner"
	CallAnnounce        = "announce"
	CallIdentify        = "identify"
	CallReportClone     = "report-clone"
	CallIntroduce       = "introduce"
	CallAskIntroduction = "ask-introduction"
	CallGetRelease      = "release"
	CallGetCertificates = "site-certificates"
	CallAwaitChallenges = "await-challenges"
)

// leaderCalls are the calls that the leader answers. Other managers forward them. The value
// reports whether a call may be repeated: it only reads, or it has no effect the second time.
var leaderCalls = map[string]bool{
	CallJoinRaft:        false,
	CallLeaveRaft:       false,
	CallGetIndex:        true,
	CallCreateNetwork:   false,
	CallKeepReport:      true, // only one report is kept for a task
	CallMayReplace:      true, // the permission is kept with the task
	CallAttachContainer: true, // a container has one address in a network
	CallDetachContainer: true,
	CallGrantAddress:    true,
	CallSetTaskReady:    false,
	CallFetchImage:      false, // it may take long, and another copy would not be faster
	CallReportVolumes:   true,  // reports are numbered
	CallGetNeeded:       true,
	CallGetImageNeeds:   true,
	CallReportKeys:      true, // the same report changes nothing
	CallUseUnlockKey:    true,
	CallReportUsed:      true,
	CallPromote:         false,
	CallDeployStack:     false,
	CallRunDeploy:       false,
	CallCheckJoiner:     false,
}

func isLeaderCall(name string) bool {
	_, ok := leaderCalls[name]
	return ok
}

// The roles that may make a call.
var (
	AnyNode     = []string{ca.WorkerRole, ca.ManagerRole}
	ManagerOnly = []string{ca.ManagerRole}
)

// ErrNotManager is the answer of a worker to a call for managers.
var ErrNotManager = status.Error(codes.Unavailable, "this node is not a manager")

// Call handles one named call.
type Call struct {
	roles []string // of the nodes that may make it
	serve func(ctx context.Context, caller string, body []byte) (any, error)
}

// Handle returns a call whose request is a T, and whose answer is an A.
func Handle[T, A any](roles []string, serve func(ctx context.Context, caller string, in T) (A, error)) Call {
	return Call{roles: slices.Clone(roles), serve: func(ctx context.Context, caller string, body []byte) (any, error) {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		var in T
		if err := json.Unmarshal(body, &in); err != nil {
			return nil, status.Errorf(codes.InvalidArgument, "decode the call: %v", err)
		}
		return serve(ctx, caller, in)
	}}
}

// Perform returns a call whose request is a T, and whose answer is only its error.
func Perform[T any](roles []string, serve func(ctx context.Context, caller string, in T) error) Call {
	return Handle(roles, func(ctx context.Context, caller string, in T) (*struct{}, error) { return nil, serve(ctx, caller, in) })
}

// After returns a call that first passes its caller to note.
func (c Call) After(note func(ctx context.Context, caller string)) Call {
	return Call{roles: c.roles, serve: func(ctx context.Context, caller string, body []byte) (any, error) {
		note(ctx, caller)
		return c.serve(ctx, caller, body)
	}}
}

// Source returns the address from which a call's connection comes. It is invalid for a call of this node.
func Source(ctx context.Context) netip.Addr {
	if p, ok := peer.FromContext(ctx); ok {
		if from, ok := p.Addr.(*net.TCPAddr); ok {
			return from.AddrPort().Addr().Unmap()
		}
	}
	return netip.Addr{}
}

// makeCall makes a call on conn and decodes the answer into out, which may be
// nil.
func makeCall(ctx context.Context, conn *grpc.ClientConn, name string, in, out any) error {
	body, err := json.Marshal(in)
	if err != nil {
		return err
	}
	answer := new(wrapperspb.BytesValue)
	ctx = metadata.NewOutgoingContext(ctx, metadata.Pairs(nameKey, name))
	if err := conn.Invoke(ctx, callMethod, &wrapperspb.BytesValue{Value: body}, answer); err != nil {
		return err
	}
	return decodeAnswer(answer.Value, out)
}

func decodeAnswer(b []byte, out any) error {
	if out == nil {
		return nil
	}
	if err := json.Unmarshal(b, out); err != nil {
		return fmt.Errorf("decode another node's answer: %w", err)
	}
	return nil
}

func encodeAnswer(out any, err error) (*wrapperspb.BytesValue, error) {
	if err != nil {
		return nil, err
	}
	if encoded, ok := out.(json.RawMessage); ok && len(encoded) > 0 {
		return &wrapperspb.BytesValue{Value: encoded}, nil
	}
	b, err := json.Marshal(out)
	if err != nil {
		return nil, err
	}
	return &wrapperspb.BytesValue{Value: b}, nil
}

// withCode returns err as a gRPC status, whose code keeps its kind. errgrpc.ToGRPC does not fit. Callers
// would take its PermissionDenied for a demoted manager, its Unimplemented for an older release and its
// Canceled for their own, and would add joined errors from its details to the text a second time.
func withCode(err error) error {
	if _, coded := status.FromError(err); coded {
		return err
	}
	code := codes.Unknown
	switch {
	case errdefs.IsNotFound(err):
		code = codes.NotFound
	case errdefs.IsInvalidArgument(err):
		code = codes.InvalidArgument
	case errdefs.IsFailedPrecondition(err):
		code = codes.FailedPrecondition
	case errdefs.IsConflict(err), errdefs.IsAlreadyExists(err):
		code = codes.AlreadyExists
	case errdefs.IsUnavailable(err):
		code = codes.Unavailable
	}
	return status.Error(code, err.Error())
}
