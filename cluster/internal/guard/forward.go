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
// manager has forwarded to it: the next leader would take that manager for the caller. SwarmKit's proxies mean to
// refuse that, but ca.WithMetadataForwardTLSInfo drops their mark.
func forwardOnce(ctx context.Context) (context.Context, error) {
	if len(metadata.ValueFromIncomingContext(ctx, forwardedKey)) > 0 {
		return nil, status.Error(codes.Unavailable, "the leader has changed: try again")
	}
	return ca.WithMetadataForwardTLSInfo(ctx)
}
