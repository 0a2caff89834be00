// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/containerd/errdefs"
	"github.com/moby/swarmkit/v2/ca"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

// Beside SwarmKit's gRPC services, nodes serve satl.Peer. It has a stream that
// carries raft, one that carries HTTP, and one method for named calls with JSON in both directions.
const (
	raftMethod = "/satl.Peer/Raft"
	httpMethod = "/satl.Peer/HTTP"
	callMethod = "/satl.Peer/Call"

	nameKey   = "satl-call"   // metadata: the call's name
	callerKey = "satl-caller" // metadata: the node that a manager forwards a call for
)

// The names of the calls. Nodes of other versions use them too.
const (
	callJoinRaft        = "enlist"
	callLeaveRaft       = "resign"
	callCheckAddr       = "reach"
	callSendServing     = "tell"
	callGetServing      = "serving"
	callConfirm         = "confirm"
	callPing            = "ping"
	callCheckNode       = "check-node"
	callGetDirectory    = "directory"
	callGetLeader       = "leader"
	callGetIndex        = "applied"
	callGetHealth       = "health"
	callCreateNetwork   = "create-network"
	callKeepReport      = "keep-report"
	callMayReplace      = "may-replace"
	callAttachContainer = "attach-container"
	callDetachContainer = "detach-container"
	callSetTaskReady    = "task-ready"
	callReportVolumes   = "report-volumes"
	callAskVolumes      = "ask-volumes"
	callFetchImage      = "fetch-image"
	callGetNeeded       = "needed-volumes"
	callGetImages       = "service-images"
	callReportKeys      = "report-keys"
	callUseUnlockKey    = "use-unlock-key"
	callReportUsed      = "report-used"
)

// leaderCalls are the calls that the leader answers. Other managers forward them. The value
// reports whether a call may be repeated: it only reads, or it has no effect the second time.
var leaderCalls = map[string]bool{
	callJoinRaft:        false,
	callLeaveRaft:       false,
	callGetIndex:        true,
	callCreateNetwork:   false,
	callKeepReport:      true, // only one report is kept for a task
	callMayReplace:      true, // the permission is kept with the task
	callAttachContainer: true, // a container has one address in a network
	callDetachContainer: true,
	callSetTaskReady:    false,
	callFetchImage:      false, // it may take long, and another copy would not be faster
	callReportVolumes:   true,  // reports are numbered
	callGetNeeded:       true,
	callGetImages:       true,
	callReportKeys:      true, // the same report changes nothing
	callUseUnlockKey:    true,
	callReportUsed:      true,
}

func isLeaderCall(name string) bool {
	_, ok := leaderCalls[name]
	return ok
}

var (
	anyNode     = []string{ca.WorkerRole, ca.ManagerRole}
	managerOnly = []string{ca.ManagerRole}
)

// errNotManager is the answer of a worker to a call for managers.
var errNotManager = status.Error(codes.Unavailable, "this node is not a manager")

// call handles one named call.
type call struct {
	roles []string // of the nodes that may make it
	serve func(ctx context.Context, caller string, body []byte) (any, error)
}

// handle returns a call whose request is a T.
func handle[T any](roles []string, serve func(ctx context.Context, caller string, in T) (any, error)) call {
	return call{roles: slices.Clone(roles), serve: func(ctx context.Context, caller string, body []byte) (any, error) {
		var in T
		if err := json.Unmarshal(body, &in); err != nil {
			return nil, status.Errorf(codes.InvalidArgument, "decode the call: %v", err)
		}
		return serve(ctx, caller, in)
	}}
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
	b, err := json.Marshal(out)
	if err != nil {
		return nil, err
	}
	return &wrapperspb.BytesValue{Value: b}, nil
}

// withCode returns err as a gRPC status, whose code keeps its kind.
func withCode(err error) error {
	if _, coded := status.FromError(err); err == nil || coded {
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

// first returns the first string, or "".
func first(s []string) string {
	if len(s) == 0 {
		return ""
	}
	return s[0]
}
