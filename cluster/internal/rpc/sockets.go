// SPDX-License-Identifier: BSD-2-Clause

package rpc

import (
	"context"
	"net"
)

// Sockets opens the TCP sockets of a node, except those that gRPC dials itself.
type Sockets interface {
	Listen(addr string) (net.Listener, error)
	Dial(ctx context.Context, addr string) (net.Conn, error)
}

// HostSockets are the Sockets of this machine.
type HostSockets struct{}

// Listen implements Sockets.
func (HostSockets) Listen(addr string) (net.Listener, error) { return net.Listen("tcp", addr) }

// Dial implements Sockets.
func (HostSockets) Dial(ctx context.Context, addr string) (net.Conn, error) {
	return new(net.Dialer).DialContext(ctx, "tcp", addr)
}
