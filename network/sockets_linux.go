// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"context"

	"satld/internal/sockets"
)

var _ sampler = (*netlinkLinks)(nil)

func (l *netlinkLinks) sockets(_ context.Context, containerID string) (sockets.Sample, error) {
	return sockets.OfNamespace(l.netns(containerID))
}
