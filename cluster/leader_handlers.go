// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"satld/cluster/allocator"
	"satld/cluster/internal/failures"
	"satld/cluster/internal/keys"
	"satld/cluster/internal/rpc"
	"satld/cluster/internal/volumestate"
	"satld/orchestrator"
	"satld/raft"
)

// leaderHandlers answer the calls in leaderCalls, on the leader.
type leaderHandlers struct {
	self      string
	store     *store.MemoryStore
	raft      *raft.Proposer // nil on a worker, which never answers these calls
	pool      netip.Prefix   // see Config.OverlayPool
	volumes   *volumestate.Leader
	copyImage func(ctx context.Context, nodeID, ref string) error // see Config.CopyImage
	log       *slog.Logger
}

func (h *leaderHandlers) register(calls map[string]rpc.Call) {
	calls[rpc.CallJoinRaft] = rpc.Handle(rpc.ManagerOnly, h.joinRaft)
	calls[rpc.CallLeaveRaft] = rpc.Handle(rpc.ManagerOnly, h.leaveRaft)
	calls[rpc.CallGetIndex] = rpc.Handle(rpc.ManagerOnly, h.index)
	calls[rpc.CallCreateNetwork] = rpc.Handle(rpc.ManagerOnly, h.createNetwork)
	calls[rpc.CallKeepReport] = rpc.Handle(rpc.AnyNode, h.keepReport)
	calls[rpc.CallMayReplace] = rpc.Handle(rpc.AnyNode, h.mayReplace)
	calls[rpc.CallAttachContainer] = rpc.Handle(rpc.AnyNode, h.attachContainer)
	calls[rpc.CallDetachContainer] = rpc.Handle(rpc.AnyNode, h.detachContainer)
	calls[rpc.CallSetTaskReady] = rpc.Handle(rpc.ManagerOnly, h.setTaskReady)
	calls[rpc.CallReportVolumes] = rpc.Handle(rpc.AnyNode, h.volumes.Receive)
	calls[rpc.CallFetchImage] = rpc.Handle(rpc.AnyNode, h.fetchImage)
	calls[rpc.CallGetNeeded] = rpc.Handle(rpc.AnyNode, h.neededVolumes)
	calls[rpc.CallGetImages] = rpc.Handle(rpc.AnyNode, h.serviceImages)
	calls[rpc.CallReportKeys] = rpc.Handle(rpc.AnyNode, h.receiveKeys)
	calls[rpc.CallReportUsed] = rpc.Handle(rpc.AnyNode, h.receiveUsed)
	calls[rpc.CallUseUnlockKey] = rpc.Handle(rpc.ManagerOnly, h.useUnlockKey)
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
	if err := allocator.CreateNetwork(ctx, h.store, network, h.pool); err != nil {
		return nil, err
	}
	return network.Marshal()
}

func (h *leaderHandlers) keepReport(ctx context.Context, caller string, in taskReport) (any, error) {
	if err := h.checkOwner(caller, in.Task); err != nil {
		return nil, err
	}
	if err := failures.Keep(h.store, in.Task, in.Report); err != nil {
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

func (h *leaderHandlers) attachContainer(ctx context.Context, caller string, in allocator.Attachment) (any, error) {
	return allocator.AttachContainer(h.store, caller, in)
}

func (h *leaderHandlers) detachContainer(ctx context.Context, caller string, in allocator.Attachment) (any, error) {
	return nil, allocator.DetachContainer(h.store, caller, in)
}

func (h *leaderHandlers) setTaskReady(ctx context.Context, _ string, in taskReadiness) (any, error) {
	if err := setTaskReady(h.store, in.Task, in.Ready); err != nil {
		return nil, fmt.Errorf("change readiness of task %s: %w", in.Task, err)
	}
	return nil, nil
}

func (h *leaderHandlers) receiveUsed(_ context.Context, _ string, in allocator.UsedAddresses) (any, error) {
	return nil, allocator.MarkUsed(h.store, in, time.Now())
}

func (h *leaderHandlers) neededVolumes(_ context.Context, caller string, _ struct{}) (any, error) {
	return allocator.NeededVolumes(h.store, h.pool, caller)
}

func (h *leaderHandlers) receiveKeys(_ context.Context, caller string, in keys.Report) (any, error) {
	return nil, keys.Receive(h.store, caller, in)
}

func (h *leaderHandlers) useUnlockKey(_ context.Context, _ string, mark uint64) (any, error) {
	return nil, keys.MarkRead(h.store, mark)
}
