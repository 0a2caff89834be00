// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"context"
	"errors"
	"net/netip"
	"slices"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"satld/internal/limits"
	"satld/internal/loop"
)

var errSubnetStopping = status.Error(codes.FailedPrecondition, "the subnet is that of a removed network whose tasks are still stopping: try again when they have ended")

const (
	// stoppingWait is how long a new network waits for such a subnet. It covers the default grace period.
	stoppingWait = 12 * time.Second
	stoppingPoll = 100 * time.Millisecond
)

// createNetworkSoon is createNetwork, but waits for the subnet of a network that was just removed, as
// when a stack is deployed again.
func createNetworkSoon(ctx context.Context, s *store.MemoryStore, network *api.Network, defaultPool netip.Prefix) error {
	for begun := time.Now(); ; {
		err := createNetwork(s, network, defaultPool)
		if !errors.Is(err, errSubnetStopping) || time.Since(begun) >= stoppingWait || !loop.Sleep(ctx, stoppingPoll) {
			return err
		}
	}
}

// createNetwork stores a network. It gives an overlay network its subnet and
// VXLAN number. defaultPool is used if the cluster has no address pool.
func createNetwork(s *store.MemoryStore, network *api.Network, defaultPool netip.Prefix) error {
	err := s.Update(func(tx store.Tx) error {
		others, err := store.FindNetworks(tx, store.All)
		if err != nil {
			return err
		}
		if network.Spec.Ingress {
			if i := slices.IndexFunc(others, func(n *api.Network) bool { return n.Spec.Ingress }); i >= 0 {
				return status.Errorf(codes.AlreadyExists, "ingress network (%s) is already present", others[i].ID)
			}
		}
		clusters, err := store.FindClusters(tx, store.All)
		if err != nil {
			return err
		}
		pool, err := poolOf(clusters, defaultPool)
		if err != nil {
			return err
		}
		nodes, err := store.FindNodes(tx, store.All)
		if err != nil {
			return err
		}
		tasks, err := store.FindTasks(tx, store.All)
		if err != nil {
			return err
		}
		if err := completeOverlay(network, withStopping(others, tasks), nodes, pool); err != nil {
			if completeOverlay(network.Copy(), others, nodes, pool) == nil {
				return errSubnetStopping
			}
			return status.Error(codes.InvalidArgument, err.Error())
		}
		if err := limits.CheckNetwork(tx, network); err != nil {
			return err
		}
		return store.CreateNetwork(tx, network)
	})
	if errors.Is(err, store.ErrNameConflict) || errors.Is(err, store.ErrExist) {
		return status.Errorf(codes.AlreadyExists, "network with name %s already exists", network.Spec.Annotations.Name)
	}
	return err
}

// withStopping adds removed networks whose tasks are still stopping: their nodes cannot join a network with
// the same subnet yet.
func withStopping(networks []*api.Network, tasks []*api.Task) []*api.Network {
	out := slices.Clone(networks)
	for _, t := range tasks {
		for _, at := range t.Networks {
			if t.Status.State <= api.TaskStateRunning && !slices.ContainsFunc(out, func(n *api.Network) bool { return n.ID == at.Network.ID }) {
				out = append(out, at.Network)
			}
		}
	}
	return out
}
