// SPDX-License-Identifier: BSD-2-Clause

package cluster

import (
	"context"
	"fmt"

	"satld/cluster/allocator"
	"satld/cluster/internal/rpc"
)

// addressGrant is the body of rpc.CallGrantAddress.
type addressGrant struct{ Node, Network, Container string }

// GrantAddress assigns an address to the container of a one-off command on any node, even in a network that is not
// attachable. Only managers may do that. The node then gets the address from AttachContainer.
func (l leaderClient) GrantAddress(ctx context.Context, nodeID, networkID, containerID string) error {
	if err := l.calls().AskLeader(ctx, rpc.CallGrantAddress, addressGrant{nodeID, networkID, containerID}, nil); err != nil {
		return fmt.Errorf("ask the leader for an address in network %s: %w", networkID, err)
	}
	return nil
}

func (h *leaderHandlers) grantAddress(_ context.Context, _ string, in addressGrant) error {
	return allocator.GrantAddress(h.store, in.Node, allocator.Attachment{Network: in.Network, Container: in.Container})
}
