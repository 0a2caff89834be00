// SPDX-License-Identifier: BSD-2-Clause

package api

import (
	"context"
	"slices"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"

	"satld/api/apps"
	"satld/api/internal/admit"
	"satld/api/internal/containers"
	"satld/api/internal/diagnosis"
	"satld/api/internal/images"
	"satld/api/internal/logs"
	"satld/api/internal/networks"
	"satld/api/internal/nodes"
	"satld/api/internal/services"
	"satld/api/internal/swarm"
	"satld/api/internal/system"
	"satld/api/internal/volumes"
	"satld/cluster/imagecopy"
	"satld/cluster/imageops"
	"satld/cluster/networkops"
	"satld/cluster/volumeops"
	"satld/image"
	"satld/internal/model/diskspace"
	"satld/internal/model/dockerlabel"
	"satld/internal/store/storepeek"
)

// Cluster is the cluster that this node belongs to. *cluster.Node implements it.
type Cluster interface {
	diagnosis.Cluster
	imageops.Cluster
	logs.Cluster
	networkops.Cluster
	nodes.Cluster
	services.Cluster
	swarm.Cluster
	system.Cluster
	volumeops.Cluster
	volumes.Cluster

	// Ended is closed when this node leaves its cluster, joins another or
	// changes its role. Store and Control then return those of the next one.
	Ended() <-chan struct{}
}

// Containers manages the containers of this node. A container is identified by its
// name, its ID or a unique prefix of its ID. Errors have the types of
// containerd/errdefs, which decide the HTTP status.
type Containers interface {
	containers.Backend
	logs.Containers
	networks.Containers
	volumes.Containers
	// EnsureImage returns the image of a task, and pulls it if this node does not have it. platform
	// can be "". encodedAuth is an X-Registry-Auth header, or "".
	EnsureImage(ctx context.Context, ref, platform, encodedAuth string) (image.Image, error)
}

// Images manages the images of this node.
type Images interface {
	admit.LayeredImages
	images.Backend
	imagecopy.Images

	// Pin returns ref with the ID of its image as the digest, if the image is in no registry.
	Pin(ref string) (pinned string, ok bool)
}

// Volumes has the volumes of this node. Errors have the types of containerd/errdefs.
type Volumes interface {
	volumes.Backend
	// Disks returns the disks of the state directory and the volumes.
	Disks() []diskspace.Disk
}

// DeclaredApps returns the stacks that the services in a store belong to, and whether
// each has opted in to health verdicts. A worker has no store: for nil it returns nil.
func DeclaredApps(from *store.MemoryStore) map[string]apps.Declared {
	if from == nil {
		return nil
	}
	var services []*api.Service
	from.View(func(tx store.ReadTx) { services = slices.Collect(storepeek.EachService(tx)) })
	out := make(map[string]apps.Declared)
	for _, svc := range services {
		name := svc.Spec.Annotations.Labels[dockerlabel.Stack]
		if name == "" {
			continue
		}
		container := svc.Spec.Task.GetContainer()
		switch {
		case apps.OptsIn(svc.Spec.Annotations.Labels), container != nil && apps.OptsIn(container.Labels):
			out[name] = apps.OptedIn
		case out[name] == apps.Undeclared:
			out[name] = apps.OptedOut
		}
	}
	return out
}
