// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"context"

	"satld/internal/host/sockets"
)

// Sockets samples the sockets of an attached container. On Linux that also works after its
// processes have ended, until Detach.
func (c *containers) Sockets(ctx context.Context, containerID string) (sockets.Sample, error) {
	if err := checkID("container", containerID); err != nil {
		return sockets.Sample{}, err
	}
	return c.links.sockets(ctx, containerID)
}

// Drop resets connections that Sockets has returned, at both ends.
func (c *containers) Drop(ctx context.Context, containerID string, conns []sockets.Conn) error {
	if err := checkID("container", containerID); err != nil {
		return err
	}
	return c.links.drop(ctx, containerID, conns)
}

// Ports follows the listeners of an attached container. The caller closes the result.
func (c *containers) Ports(containerID string) (sockets.Ports, error) {
	if err := checkID("container", containerID); err != nil {
		return nil, err
	}
	return c.links.ports(containerID)
}

// Servers returns the TCP sockets on which an attached container accepts clients, and with udp also the others.
func (c *containers) Servers(ctx context.Context, containerID string, udp bool) ([]sockets.Server, error) {
	if err := checkID("container", containerID); err != nil {
		return nil, err
	}
	return c.links.servers(ctx, containerID, udp)
}

func (l *ifconfigLinks) servers(ctx context.Context, jail string, udp bool) ([]sockets.Server, error) {
	return sockets.ServersOfJail(ctx, l.run, jail, udp)
}

func (l *ifconfigLinks) drop(ctx context.Context, jail string, conns []sockets.Conn) error {
	return sockets.DropInJail(ctx, jail, conns)
}

func (l *ifconfigLinks) ports(jail string) (sockets.Ports, error) { return sockets.PortsOfJail(jail) }

func (l *ifconfigLinks) sockets(ctx context.Context, jail string) (sockets.Sample, error) {
	return sockets.OfJail(ctx, l.run, jail)
}
