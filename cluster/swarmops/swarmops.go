// SPDX-License-Identifier: BSD-2-Clause

// Package swarmops creates a cluster with its settings, and changes them.
package swarmops

import (
	"context"
	"fmt"
	"reflect"

	"github.com/docker/docker/api/types/swarm"
	"github.com/docker/docker/daemon/cluster/convert"
	"github.com/moby/swarmkit/v2/api"

	"satld/cluster"
	"satld/cluster/access"
	"satld/cluster/objects"
	"satld/internal/util/fault"
)

// Cluster is the cluster of this node.
type Cluster interface {
	objects.Control
	Init(ctx context.Context, o cluster.InitOptions) error
	ForceNewCluster(ctx context.Context) error
	// UseUnlockKey is called when a client has read the key. Managers do not use the key before.
	UseUnlockKey(ctx context.Context) error
}

// Operator creates the cluster and changes its spec.
type Operator struct {
	Cluster Cluster
	Gate    access.Gate
	Admit   func(spec, current *swarm.Spec) error // checks a spec before each attempt to store it
}

// InitOptions are those of an admitted `swarm init`.
type InitOptions struct {
	cluster.InitOptions
	ForceNew     bool
	Availability api.NodeSpec_Availability
	Spec         swarm.Spec
}

// Init makes this node a cluster of its own, and applies the settings. See cluster.Node.Init.
func (o Operator) Init(ctx context.Context, in InitOptions) error {
	if in.ForceNew {
		if err := o.Cluster.ForceNewCluster(ctx); err != nil {
			return err
		}
	} else {
		if err := o.Gate.Loaded(ctx); err != nil {
			return err
		}
		if err := o.Cluster.Init(ctx, in.InitOptions); err != nil {
			return err
		}
	}
	if err := o.Gate.Ready(ctx); err != nil {
		return err
	}
	err := o.setAvailability(ctx, in.Availability)
	if err == nil && !reflect.DeepEqual(in.Spec, swarm.Spec{}) {
		err = o.change(ctx, in.Spec, api.KeyRotation{}, func(swarm.Swarm) bool { return true })
	}
	if err != nil {
		return fmt.Errorf("the cluster was created, but its settings could not be applied: %w", err)
	}
	return nil
}

// setAvailability changes the availability of this node.
func (o Operator) setAvailability(ctx context.Context, to api.NodeSpec_Availability) error {
	if to == api.NodeAvailabilityActive {
		return nil
	}
	return objects.UpdateNode(ctx, o.Cluster, o.Cluster.NodeID(), func(n *api.Node) (bool, error) {
		n.Spec.Availability = to
		return true, nil
	})
}

// Update replaces the cluster's spec of the given version. autolock is nil if the client left it out.
func (o Operator) Update(ctx context.Context, spec swarm.Spec, autolock *bool, version uint64, rotate api.KeyRotation) error {
	if autolock != nil {
		spec.EncryptionConfig.AutoLockManagers = *autolock
	} else if rotate.ManagerUnlockKey { // a request for a new key must not turn autolock off
		current, err := objects.ClusterObject(ctx, o.Cluster)
		if err != nil {
			return err
		}
		spec.EncryptionConfig.AutoLockManagers = current.Spec.EncryptionConfig.AutoLockManagers
	}
	if rotate.ManagerUnlockKey && !spec.EncryptionConfig.AutoLockManagers {
		return fault.Invalid("cannot rotate the unlock key: autolock is not turned on")
	}
	return o.change(ctx, spec, rotate, func(now swarm.Swarm) bool { return now.Version.Index == version })
}

// change updates the cluster's spec, unless may returns false for the current one.
func (o Operator) change(ctx context.Context, spec swarm.Spec, rotate api.KeyRotation, may func(now swarm.Swarm) bool) error {
	err := objects.Retry(ctx, func() error {
		current, err := objects.ClusterObject(ctx, o.Cluster)
		if err != nil {
			return err
		}
		shown := objects.Swarm(current)
		if !may(shown) {
			return objects.ErrStale
		}
		if err := o.Admit(&spec, &shown.Spec); err != nil {
			return err
		}
		next, err := convert.MergeSwarmSpecToGRPC(spec, *current.Spec.Copy())
		if err != nil {
			return fault.Invalid("%v", err)
		}
		next.Annotations.Labels = spec.Labels
		_, err = o.Cluster.Control().UpdateCluster(ctx, &api.UpdateClusterRequest{
			ClusterID: current.ID, Spec: &next, ClusterVersion: &current.Meta.Version, Rotation: rotate,
		})
		return err
	})
	if err == nil && !spec.EncryptionConfig.AutoLockManagers {
		err = o.Cluster.UseUnlockKey(ctx) // none
	}
	return err
}
