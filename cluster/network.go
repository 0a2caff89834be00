// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"errors"
	"net/netip"
	"slices"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"satld/internal/limits"
)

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
