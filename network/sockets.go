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
	drop(ctx context.Context, containerID string, conns []sockets.Conn) error
	ports(containerID string) (sockets.Ports, error)
}

var _ sampler = (*ifconfigLinks)(nil)

// Sockets samples the sockets of an attached container. On Linux that also works after its
// processes have ended, until Detach.
func (c *containers) Sockets(ctx context.Context, containerID string) (sockets.Sample, error) {
	s, err := c.samplerFor(containerID)
	if err != nil {
		return sockets.Sample{}, err
	}
	return s.sockets(ctx, containerID)
}

// Drop resets connections that Sockets has returned, at both ends.
func (c *containers) Drop(ctx context.Context, containerID string, conns []sockets.Conn) error {
	s, err := c.samplerFor(containerID)
	if err != nil {
		return err
	}
	return s.drop(ctx, containerID, conns)
}

// Ports follows the listeners of an attached container. The caller closes the result.
func (c *containers) Ports(containerID string) (sockets.Ports, error) {
	s, err := c.samplerFor(containerID)
	if err != nil {
		return nil, err
	}
	return s.ports(containerID)
}

func (c *containers) samplerFor(containerID string) (sampler, error) {
	s, ok := c.links.(sampler)
	if !ok {
		return nil, errors.ErrUnsupported
	}
	return s, checkID("container", containerID)
}

func (l *ifconfigLinks) drop(ctx context.Context, jail string, conns []sockets.Conn) error {
	return sockets.DropInJail(ctx, jail, conns)
}

func (l *ifconfigLinks) ports(jail string) (sockets.Ports, error) { return sockets.PortsOfJail(jail) }

func (l *ifconfigLinks) sockets(ctx context.Context, jail string) (sockets.Sample, error) {
	return sockets.OfJail(ctx, l.run, jail)
}
