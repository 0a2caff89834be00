// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"context"
	"errors"

	"satld/internal/sockets"
)

// sampler is implemented by links that can look into the network stack of a container.
type sampler interface {
	sockets(ctx context.Context, containerID string) (sockets.Sample, error)
}

var _ sampler = (*ifconfigLinks)(nil)

// Sockets samples the sockets of an attached container. On Linux that also works after its
// processes have ended, until Detach.
func (c *containers) Sockets(ctx context.Context, containerID string) (sockets.Sample, error) {
	if err := checkID("container", containerID); err != nil {
		return sockets.Sample{}, err
	}
	s, ok := c.links.(sampler)
	if !ok {
		return sockets.Sample{}, errors.ErrUnsupported
	}
	return s.sockets(ctx, containerID)
}

func (l *ifconfigLinks) sockets(ctx context.Context, jail string) (sockets.Sample, error) {
	return sockets.OfJail(ctx, l.run, jail)
}
