// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"context"
	"fmt"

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

// AskServiceImages asks the leader for its ServiceImages, for a node without a store.
func (l leaderClient) AskServiceImages(ctx context.Context) (refs []string, err error) {
	if err := l.calls().askLeader(ctx, callGetImages, struct{}{}, &refs); err != nil {
		return nil, fmt.Errorf("ask the leader which images services need: %w", err)
	}
	return refs, nil
}

func (h *leaderHandlers) serviceImages(context.Context, string, struct{}) (any, error) {
	return ServiceImages(h.store)
}
