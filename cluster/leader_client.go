// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"context"
	"fmt"
	"net/netip"
	"time"

	"github.com/containerd/errdefs"
	"github.com/containerd/errdefs/pkg/errgrpc"
	"github.com/moby/swarmkit/v2/api"
	swarmid "github.com/moby/swarmkit/v2/identity"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"satld/api/satl"
	"satld/cluster/allocator"
	"satld/cluster/internal/keys"
	"satld/cluster/internal/rpc"
	"satld/internal/model/deploys"
	"satld/internal/model/stacks"
	"satld/internal/util/loop"
	"satld/network/wireguard"
)

// taskReport is the body of rpc.CallKeepReport.
type taskReport struct {
	Task   string
	Report []byte
}

// taskReadiness is the body of rpc.CallSetTaskReady.
type taskReadiness struct {
	Task  string
	Ready bool
}

// leaderClient sends requests to the leader from any node.
type leaderClient struct {
	calls func() *rpc.Router // of the current membership
}

// MayReplace reports whether an unhealthy task of this node may be stopped and
// replaced now.
func (l leaderClient) MayReplace(ctx context.Context, taskID string) (bool, error) {
	var may bool
	if err := l.calls().AskLeader(ctx, rpc.CallMayReplace, taskID, &may); err != nil {
		return false, fmt.Errorf("ask the leader whether a task may be replaced: %w", err)
	}
	return may, nil
}

// KeepReport stores why a task failed, with the version of the service that the task belongs
// to. A second report of the same task changes nothing. The error is ErrNotFound if the task
// is not in the store, and ErrInvalidArgument if the report is too large or not JSON.
func (l leaderClient) KeepReport(ctx context.Context, taskID string, report []byte) error {
	return l.calls().AskLeader(ctx, rpc.CallKeepReport, taskReport{taskID, report}, nil)
}

// AttachContainer assigns an address in an overlay network to a container without a task.
// Repeated calls return the same address. wanted is invalid if any will do.
func (l leaderClient) AttachContainer(ctx context.Context, networkID, containerID string, wanted netip.Addr) (netip.Addr, error) {
	var addr netip.Addr
	if err := l.calls().AskLeader(ctx, rpc.CallAttachContainer, allocator.Attachment{Network: networkID, Container: containerID, Address: wanted}, &addr); err != nil {
		return addr, fmt.Errorf("request address in network %s: %w", networkID, err)
	}
	return addr, nil
}

// DetachContainer frees the address that AttachContainer assigned, if any.
func (l leaderClient) DetachContainer(ctx context.Context, networkID, containerID string) error {
	if err := l.calls().AskLeader(ctx, rpc.CallDetachContainer, allocator.Attachment{Network: networkID, Container: containerID}, nil); err != nil {
		return fmt.Errorf("free address in network %s: %w", networkID, err)
	}
	return nil
}

// SetTaskReady withdraws a task from traffic for an operator, or puts it back. The task's node
// learns this with the next assignment. It does not affect the task's successor. The error is
// ErrNotFound if the task is not in the store, and ErrFailedPrecondition if it has ended or is
// about to.
func (l leaderClient) SetTaskReady(ctx context.Context, taskID string, ready bool) error {
	return l.calls().AskLeader(ctx, rpc.CallSetTaskReady, taskReadiness{taskID, ready}, nil)
}

// Promote continues the update of a service whose canaries await that.
func (l leaderClient) Promote(ctx context.Context, serviceID string) error {
	return l.calls().AskLeader(ctx, rpc.CallPromote, serviceID, nil)
}

// DeployStack writes services of a stack in one transaction, on a manager.
func (l leaderClient) DeployStack(ctx context.Context, step stacks.Step) (result stacks.Result, err error) {
	err = l.calls().AskLeader(ctx, rpc.CallDeployStack, step, &result)
	return result, err
}

// RunDeploy begins or continues a deploy, on a manager.
func (l leaderClient) RunDeploy(ctx context.Context, in deploys.Request) (out satl.DeployStatus, err error) {
	err = l.calls().AskLeader(ctx, rpc.CallRunDeploy, in, &out)
	return out, err
}

// CreateNetwork creates a network and updates it to what was stored. If it has no ID, it gets
// one. If the name is taken, the code is AlreadyExists.
//
// SwarmKit's control API cannot be used, because it refuses unknown network drivers.
func (l leaderClient) CreateNetwork(ctx context.Context, network *api.Network) error {
	if network.Spec.Annotations.Name == "" {
		return status.Error(codes.InvalidArgument, "cannot create a network without a name")
	}
	if network.ID == "" {
		network.ID = swarmid.NewID()
	}
	in, err := network.Marshal()
	if err != nil {
		return err
	}
	var out []byte
	if err := l.calls().AskLeader(ctx, rpc.CallCreateNetwork, in, &out); err != nil {
		return err
	}
	*network = api.Network{}
	return network.Unmarshal(out)
}

// ReportUsed tells the leader that clients still connect to addresses of ended tasks, so that it
// reclaims others first. used is keyed by the ID of the overlay network.
func (l leaderClient) ReportUsed(ctx context.Context, used map[string][]netip.Addr) error {
	return l.calls().AskLeader(ctx, rpc.CallReportUsed, allocator.UsedAddresses(used), nil)
}

// ReportKeys tells the cluster this node's keys for encrypted networks, and which nodes it reaches with
// the next one.
func (l leaderClient) ReportKeys(ctx context.Context, own []wireguard.Key, links wireguard.Links) error {
	return l.calls().AskLeader(ctx, rpc.CallReportKeys, keys.Report{Keys: own, Links: links}, nil)
}

// fetchTries is how often a node asks for an image while the leader, or the node that sends the image, does
// not answer. The waits between them, of one second more each time, are longer than an election.
const fetchTries = 5

// FetchImage copies the image of a task to this node from another one that has it. The error is ErrNotFound
// if no node has it, and ErrPermissionDenied if no task of this node needs it.
func (l leaderClient) FetchImage(ctx context.Context, ref string) error {
	for try := 1; ; try++ {
		err := errgrpc.ToNative(l.calls().AskLeader(ctx, rpc.CallFetchImage, ref, nil))
		if !errdefs.IsUnavailable(err) || try == fetchTries || !loop.Sleep(ctx, time.Duration(try)*time.Second) {
			return err
		}
	}
}
