// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"context"
	"fmt"
	"log/slog"
	"net/netip"
	"slices"
	"time"

	"github.com/containerd/errdefs"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"satld/cluster/allocator"
	"satld/cluster/internal/clones"
	"satld/cluster/internal/failures"
	"satld/cluster/internal/keys"
	"satld/cluster/internal/rpc"
	"satld/cluster/internal/volumestate"
	"satld/internal/model/jobrun"
	"satld/internal/model/stacks"
	"satld/internal/store/storepeek"
	"satld/orchestrator"
	"satld/raft"
	"satld/swarmspec"
)

// leaderHandlers answer the calls that package rpc sends to the leader.
type leaderHandlers struct {
	self      string
	store     *store.MemoryStore
	raft      *raft.Proposer // nil on a worker, which never answers these calls
	pool      netip.Prefix   // see Config.OverlayPool
	volumes   *volumestate.Leader
	copyImage func(ctx context.Context, nodeID, ref string) error // see Config.CopyImage
	sockets   rpc.Sockets
	nodes     nodeCaller
	log       *slog.Logger
}

func (h *leaderHandlers) register(calls map[string]rpc.Call) {
	calls[rpc.CallJoinRaft] = rpc.Handle(rpc.ManagerOnly, h.joinRaft)
	calls[rpc.CallLeaveRaft] = rpc.Perform(rpc.ManagerOnly, h.leaveRaft)
	calls[rpc.CallGetIndex] = rpc.Handle(rpc.ManagerOnly, h.index)
	calls[rpc.CallCreateNetwork] = rpc.Handle(rpc.ManagerOnly, h.createNetwork)
	calls[rpc.CallKeepReport] = rpc.Perform(rpc.AnyNode, h.keepReport)
	calls[rpc.CallMayReplace] = rpc.Handle(rpc.AnyNode, h.mayReplace)
	calls[rpc.CallAttachContainer] = rpc.Handle(rpc.AnyNode, h.attachContainer)
	calls[rpc.CallDetachContainer] = rpc.Perform(rpc.AnyNode, h.detachContainer)
	calls[rpc.CallGrantAddress] = rpc.Perform(rpc.ManagerOnly, h.grantAddress)
	calls[rpc.CallSetTaskReady] = rpc.Perform(rpc.ManagerOnly, h.setTaskReady)
	calls[rpc.CallPromote] = rpc.Perform(rpc.ManagerOnly, h.promote)
	calls[rpc.CallReportVolumes] = rpc.Handle(rpc.AnyNode, h.volumes.Receive)
	calls[rpc.CallFetchImage] = rpc.Perform(rpc.AnyNode, h.fetchImage)
	calls[rpc.CallGetNeeded] = rpc.Handle(rpc.AnyNode, h.neededVolumes)
	calls[rpc.CallGetImageNeeds] = rpc.Handle(rpc.AnyNode, h.imageNeeds)
	calls[rpc.CallReportKeys] = rpc.Perform(rpc.AnyNode, h.receiveKeys)
	calls[rpc.CallReportUsed] = rpc.Perform(rpc.AnyNode, h.receiveUsed)
	calls[rpc.CallUseUnlockKey] = rpc.Perform(rpc.ManagerOnly, h.useUnlockKey)
}

// joinRaft makes the caller a raft member and returns the store's index.
func (h *leaderHandlers) joinRaft(ctx context.Context, caller string, in joinRequest) (uint64, error) {
	var node *api.Node
	h.store.View(func(tx store.ReadTx) { node = store.GetNode(tx, caller) })
	if node == nil || node.Role != api.NodeRoleManager || node.Spec.DesiredRole != api.NodeRoleManager {
		return 0, status.Errorf(codes.PermissionDenied, "node %s is not a manager of this cluster", caller)
	}
	if err := checkReachable(ctx, h.sockets, in.Addr); err != nil {
		return 0, err
	}
	for _, member := range h.raft.Members() {
		if member.ID != caller || member.Addr == in.Addr {
			continue
		}
		if found, err := h.nodes.Identify(ctx, caller, member.Addr); err == nil && found.Addr != in.Addr {
			return 0, clones.Refusal(member.Addr)
		}
	}
	if in.Empty {
		// It no longer knows what it voted for, so it must return as a new
		// member.
		if err := h.raft.RemoveMember(ctx, caller); err != nil {
			return 0, err
		}
	}
	h.log.Info("adding manager to raft", "node_id", caller, "address", in.Addr, "empty", in.Empty)
	if err := h.raft.AddMember(ctx, caller, in.Addr); err != nil {
		return 0, err
	}
	return h.raft.GetVersion().Index, nil
}

// leaveRaft removes a manager that leaves the cluster from the raft members.
func (h *leaderHandlers) leaveRaft(ctx context.Context, caller string, _ struct{}) error {
	if caller == h.self {
		return status.Error(codes.Unavailable, "the leader must step down first: try again")
	}
	if !raft.CanLeave(h.raft.Members(), caller) {
		return status.Error(codes.FailedPrecondition, "the other managers would have no majority without this one")
	}
	err := h.store.Update(func(tx store.Tx) error {
		node := store.GetNode(tx, caller)
		if node == nil {
			return nil
		}
		node.Spec.DesiredRole = api.NodeRoleWorker
		return store.UpdateNode(tx, node)
	})
	if err != nil {
		return err
	}
	return h.raft.RemoveMember(ctx, caller)
}

// index returns the index of the leader's store.
func (h *leaderHandlers) index(ctx context.Context, _ string, _ struct{}) (uint64, error) {
	// A leader that was frozen does not know yet that another one has taken over.
	if err := h.raft.VerifyLeader(ctx); err != nil {
		return 0, err
	}
	return h.raft.GetVersion().Index, nil
}

func (h *leaderHandlers) createNetwork(ctx context.Context, _ string, in []byte) ([]byte, error) {
	network := new(api.Network)
	if err := network.Unmarshal(in); err != nil {
		return nil, status.Errorf(codes.InvalidArgument, "decode the network: %v", err)
	}
	if err := allocator.CreateNetwork(ctx, h.store, network, h.pool); err != nil {
		return nil, err
	}
	return network.Marshal()
}

func (h *leaderHandlers) keepReport(_ context.Context, caller string, in taskReport) error {
	if err := h.checkOwner(caller, in.Task); err != nil {
		return err
	}
	if err := failures.Keep(h.store, in.Task, in.Report); err != nil {
		return fmt.Errorf("store report of task %s: %w", in.Task, err)
	}
	return nil
}

func (h *leaderHandlers) mayReplace(ctx context.Context, caller, taskID string) (bool, error) {
	if err := h.checkOwner(caller, taskID); err != nil {
		return false, err
	}
	// A leader that has just lost its majority does not know it yet, and could create no successor.
	if err := h.raft.VerifyLeader(ctx); err != nil {
		return false, err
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

func (h *leaderHandlers) attachContainer(ctx context.Context, caller string, in allocator.Attachment) (netip.Addr, error) {
	return allocator.AttachContainer(h.store, caller, in)
}

func (h *leaderHandlers) detachContainer(ctx context.Context, caller string, in allocator.Attachment) error {
	return allocator.DetachContainer(h.store, caller, in)
}

func (h *leaderHandlers) receiveUsed(_ context.Context, _ string, in allocator.UsedAddresses) error {
	return allocator.MarkUsed(h.store, in, time.Now())
}

func (h *leaderHandlers) neededVolumes(_ context.Context, caller string, _ struct{}) (map[string]string, error) {
	return readNeededVolumes(h.store, caller)
}

func (h *leaderHandlers) receiveKeys(_ context.Context, caller string, in keys.Report) error {
	return keys.Receive(h.store, caller, in)
}

func (h *leaderHandlers) useUnlockKey(_ context.Context, _ string, mark uint64) error {
	return keys.MarkRead(h.store, mark)
}

// fetchImage copies an image to the caller. Images may contain secrets, so a node gets only those that its
// tasks need.
func (h *leaderHandlers) fetchImage(ctx context.Context, caller, ref string) error {
	if !needsImage(h.store, caller, ref) {
		return status.Errorf(codes.PermissionDenied, "no task on node %s needs image %s", caller, ref)
	}
	return h.copyImage(ctx, caller, ref)
}

// needsImage reports whether a task that should run on a node has an image.
func needsImage(s *store.MemoryStore, nodeID, ref string) (needs bool) {
	s.View(func(tx store.ReadTx) {
		for t := range storepeek.EachTaskOn(tx, nodeID) {
			c := t.Spec.GetContainer()
			wanted := t.DesiredState <= api.TaskStateRunning || jobrun.Active(t)
			needs = needs || c != nil && c.Image == ref && wanted
		}
	})
	return needs
}

// ServiceImages returns the images that the current, previous and stable specs of all services name, and
// those that the rollback of a stack returns to.
func ServiceImages(s *store.MemoryStore) (refs []string) {
	var specs []*api.ServiceSpec
	s.View(func(tx store.ReadTx) {
		for svc := range storepeek.EachService(tx) {
			specs = append(specs, &svc.Spec, svc.PreviousSpec, orchestrator.Fallback(tx, svc))
		}
		for _, f := range stacks.Fallbacks(tx, orchestrator.Revisions) {
			specs = append(specs, &f.Spec)
		}
	})
	for _, spec := range specs {
		if spec == nil {
			continue
		}
		if c := spec.Task.GetContainer(); c != nil && !slices.Contains(refs, c.Image) {
			refs = append(refs, c.Image)
		}
	}
	return refs
}

func (h *leaderHandlers) setTaskReady(_ context.Context, _ string, in taskReadiness) error {
	err := h.store.Update(func(tx store.Tx) error {
		t := store.GetTask(tx, in.Task)
		switch {
		case t == nil:
			return errdefs.ErrNotFound.WithMessage("no such task")
		case t.DesiredState > api.TaskStateRunning || t.Status.State > api.TaskStateRunning:
			return errdefs.ErrFailedPrecondition.WithMessage("it has ended or is about to")
		case !SetReady(&t.Annotations, in.Ready):
			return nil
		}
		return store.UpdateTask(tx, t)
	})
	if err != nil {
		return fmt.Errorf("change readiness of task %s: %w", in.Task, err)
	}
	return nil
}

func (h *leaderHandlers) promote(_ context.Context, _, serviceID string) error {
	return h.store.Update(func(tx store.Tx) error { return orchestrator.Promote(tx, serviceID, time.Now()) })
}

// SetReady sets or removes the label and reports whether that changed anything.
func SetReady(a *api.Annotations, ready bool) (changed bool) {
	if swarmspec.Ready(*a) == ready {
		return false
	}
	if ready {
		delete(a.Labels, swarmspec.ReadyLabel)
		return true
	}
	if a.Labels == nil {
		a.Labels = make(map[string]string)
	}
	a.Labels[swarmspec.ReadyLabel] = "false"
	return true
}
