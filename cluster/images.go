// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/containerd/errdefs"
	"github.com/containerd/errdefs/pkg/errgrpc"
	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"satld/cluster/internal/rpc"
	"satld/internal/loop"
)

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

// fetchImage copies an image to the caller. Images may contain secrets, so a node gets only those that its
// tasks need.
func (h *leaderHandlers) fetchImage(ctx context.Context, caller, ref string) (any, error) {
	if !needsImage(h.store, caller, ref) {
		return nil, status.Errorf(codes.PermissionDenied, "no task on node %s needs image %s", caller, ref)
	}
	if h.copyImage == nil {
		return nil, status.Error(codes.Unimplemented, "the leader copies no images")
	}
	return nil, h.copyImage(ctx, caller, ref)
}

// needsImage reports whether a task that should run on a node has an image.
func needsImage(s *store.MemoryStore, nodeID, ref string) (needs bool) {
	s.View(func(tx store.ReadTx) {
		tasks, err := store.FindTasks(tx, store.ByNodeID(nodeID))
		if err != nil { // only for invalid selectors
			return
		}
		for _, t := range tasks {
			c := t.Spec.GetContainer()
			needs = needs || c != nil && c.Image == ref && t.DesiredState <= api.TaskStateRunning
		}
	})
	return needs
}

// ServiceImages returns the images that the current and previous specs of all services name.
func ServiceImages(s *store.MemoryStore) (refs []string, err error) {
	var services []*api.Service
	s.View(func(tx store.ReadTx) { services, err = store.FindServices(tx, store.All) })
	if err != nil {
		return nil, fmt.Errorf("list services: %w", err)
	}
	for _, svc := range services {
		for _, spec := range []*api.ServiceSpec{&svc.Spec, svc.PreviousSpec} {
			if spec != nil && spec.Task.GetContainer() != nil {
				refs = append(refs, spec.Task.GetContainer().Image)
			}
		}
	}
	return refs, nil
}

// AskServiceImages asks the leader for those of its ServiceImages that are pinned to one of the digests. So a worker
// learns nothing about images that it does not have.
func (l leaderClient) AskServiceImages(ctx context.Context, digests []string) (refs []string, err error) {
	if err := l.calls().AskLeader(ctx, rpc.CallGetImages, digests, &refs); err != nil {
		return nil, fmt.Errorf("ask the leader which images services need: %w", err)
	}
	return refs, nil
}

func (h *leaderHandlers) serviceImages(_ context.Context, _ string, digests []string) (any, error) {
	refs, err := ServiceImages(h.store)
	slices.Sort(digests)
	return slices.DeleteFunc(refs, func(ref string) bool {
		_, digest, pinned := strings.Cut(ref, "@")
		_, asked := slices.BinarySearch(digests, digest)
		return !pinned || !asked
	}), err
}
