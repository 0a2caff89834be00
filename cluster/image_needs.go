// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"context"
	"fmt"

	"satld/cluster/internal/rpc"
	"satld/internal/host/imageuse"
)

// AskImageNeeds asks the leader how much the cluster needs the images with these IDs, digests and tags.
func (l leaderClient) AskImageNeeds(ctx context.Context, names []string) (needs imageuse.Needs, err error) {
	err = l.calls().AskLeader(ctx, rpc.CallGetImageNeeds, names, &needs)
	if err != nil {
		return needs, fmt.Errorf("ask the leader which images are needed: %w", err)
	}
	return needs, nil
}

func (h *leaderHandlers) imageNeeds(_ context.Context, _ string, names []string) (imageuse.Needs, error) {
	return imageuse.Read(h.store, ServiceImages(h.store)).Only(names), nil
}
