// SPDX-License-Identifier: BSD-2-Clause

package guard

import (
	"context"

	"github.com/moby/swarmkit/v2/ca"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
)

// forwardedKey is the metadata with which a manager marks a request that it sends in another's name.
const forwardedKey = "forwarded_cert"

// forwardOnce prepares a request for the leader, in the name of its caller. A former leader must not pass on what a
// manager has forwarded to it: the next leader would take that manager for the caller. SwarmKit refuses that too,
// but with a code that no caller retries.
func forwardOnce(ctx context.Context) (context.Context, error) {
	incoming, _ := metadata.FromIncomingContext(ctx)
	if len(incoming.Get(forwardedKey)) > 0 {
		return nil, status.Error(codes.Unavailable, "the leader has changed: try again")
	}
	// The leader needs the caller's metadata, such as the ID that tells a node from its clone. It replaces SwarmKit's mark.
	return ca.WithMetadataForwardTLSInfo(metadata.NewOutgoingContext(ctx, incoming))
}
