// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"satld/orchestrator"
	"satld/raft"
)

// leaderHandlers answer the calls in leaderCalls, on the leader.
type leaderHandlers struct {
	self      string
	store     *store.MemoryStore
	raft      *raft.Proposer // nil on a worker, which never answers these calls
	pool      netip.Prefix   // see Config.OverlayPool
	moves     *begunMoves
	copyImage func(ctx context.Context, nodeID, ref string) error // see Config.CopyImage
	nudge     func(nodeID string)                                 // see membership.nudgeVolumes
	log       *slog.Logger
}

func (h *leaderHandlers) register(calls map[string]call) {
	calls[callJoinRaft] = handle(managerOnly, h.joinRaft)
	calls[callLeaveRaft] = handle(managerOnly, h.leaveRaft)
	calls[callGetIndex] = handle(managerOnly, h.index)
	calls[callCreateNetwork] = handle(managerOnly, h.createNetwork)
	calls[callKeepReport] = handle(anyNode, h.keepReport)
	calls[callMayReplace] = handle(anyNode, h.mayReplace)
	calls[callAttachContainer] = handle(anyNode, h.attachContainer)
	calls[callDetachContainer] = handle(anyNode, h.detachContainer)
	calls[callSetTaskReady] = handle(managerOnly, h.setTaskReady)
	calls[callReportVolumes] = handle(anyNode, h.receiveVolumes)
	calls[callFetchImage] = handle(anyNode, h.fetchImage)
	calls[callGetNeeded] = handle(anyNode, h.neededVolumes)
	calls[callGetImages] = handle(anyNode, h.serviceImages)
	calls[callReportKeys] = handle(anyNode, h.receiveKeys)
	calls[callReportUsed] = handle(anyNode, h.receiveUsed)
	calls[callUseUnlockKey] = handle(managerOnly, h.useUnlockKey)
}

// joinRaft makes the caller a raft member and returns the store's index.
func (h *leaderHandlers) joinRaft(ctx context.Context, caller string, in joinRequest) (any, error) {
	var node *api.Node
	h.store.View(func(tx store.ReadTx) { node = store.GetNode(tx, caller) })
	if node == nil || node.Role != api.NodeRoleManager || node.Spec.DesiredRole != api.NodeRoleManager {
		return nil, status.Errorf(codes.PermissionDenied, "node %s is not a manager of this cluster", caller)
	}
	if err := checkReachable(ctx, in.Addr); err != nil {
		return nil, err
	}
	if in.Empty {
		// It no longer knows what it voted for, so it must return as a new
		// member.
		if err := h.raft.RemoveMember(ctx, caller); err != nil {
			return nil, err
		}
	}
	h.log.Info("adding manager to raft", "node_id", caller, "address", in.Addr, "empty", in.Empty)
	if err := h.raft.AddMember(ctx, caller, in.Addr); err != nil {
		return nil, err
	}
	return h.raft.GetVersion().Index, nil
}

// leaveRaft removes a manager that leaves the cluster from the raft members.
func (h *leaderHandlers) leaveRaft(ctx context.Context, caller string, _ struct{}) (any, error) {
	if caller == h.self {
		return nil, status.Error(codes.Unavailable, "the leader must step down first: try again")
	}
	if !raft.CanLeave(h.raft.Members(), caller) {
		return nil, status.Error(codes.FailedPrecondition, "the other managers would have no majority without this one")
	}
	err := h.store.Update(func(tx store.Tx) error {
		node := store.GetNode(tx, caller)
		if node == nil {
			return nil
		}
		node = node.Copy()
		node.Spec.DesiredRole = api.NodeRoleWorker
		return store.UpdateNode(tx, node)
	})
	if err != nil {
		return nil, err
	}
	return nil, h.raft.RemoveMember(ctx, caller)
}

// index returns the index of the leader's store.
func (h *leaderHandlers) index(context.Context, string, struct{}) (any, error) {
	return h.raft.GetVersion().Index, nil
}

func (h *leaderHandlers) createNetwork(ctx context.Context, _ string, in []byte) (any, error) {
	network := new(api.Network)
	if err := network.Unmarshal(in); err != nil {
		return nil, status.Errorf(codes.InvalidArgument, "decode the network: %v", err)
	}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	if err := createNetworkSoon(ctx, h.store, network, h.pool); err != nil {
		return nil, err
	}
	return network.Marshal()
}

func (h *leaderHandlers) keepReport(ctx context.Context, caller string, in taskReport) (any, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	if err := h.checkOwner(caller, in.Task); err != nil {
		return nil, err
	}
	if err := keepReport(h.store, in.Task, in.Report); err != nil {
		return nil, fmt.Errorf("store report of task %s: %w", in.Task, err)
	}
	return nil, nil
}

func (h *leaderHandlers) mayReplace(ctx context.Context, caller, taskID string) (any, error) {
	if err := h.checkOwner(caller, taskID); err != nil {
		return nil, err
	}
	return orchestrator.New(h.store, h.self, h.log).MayReplace(ctx, taskID)
}

// checkOwner returns an error if the task runs on another node than the caller.
func (h *leaderHandlers) checkOwner(caller, taskID string) error {
	var t *api.Task
	h.store.View(func(tx store.ReadTx) { t = store.GetTask(tx, taskID) })
	if t != nil && t.NodeID != caller {
		return status.Errorf(codes.PermissionDenied, "task %s does not run on node %s", taskID, caller)
	}
	return nil
}

func (h *leaderHandlers) attachContainer(ctx context.Context, caller string, in attachment) (any, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	return attachContainer(h.store, caller, in)
}

func (h *leaderHandlers) detachContainer(ctx context.Context, caller string, in attachment) (any, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	return nil, detachContainer(h.store, caller, in)
}

func (h *leaderHandlers) setTaskReady(ctx context.Context, _ string, in taskReadiness) (any, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	if err := setTaskReady(h.store, in.Task, in.Ready); err != nil {
		return nil, fmt.Errorf("change readiness of task %s: %w", in.Task, err)
	}
	return nil, nil
}
