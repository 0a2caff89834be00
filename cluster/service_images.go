// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"
)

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
	if err := l.calls().askLeader(ctx, callGetImages, digests, &refs); err != nil {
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
