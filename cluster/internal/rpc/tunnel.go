// SPDX-License-Identifier: BSD-2-Clause

package rpc

import (
	"context"
	"net"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"satld/cluster/peers"
)

const (
	// tunnelConnect bounds a node's attempt to connect a tunnel to the manager.
	tunnelConnect = time.Second
	// tunnelAge bounds a tunnel, which carries one call.
	tunnelAge = time.Minute
)

// CallManagerVia is CallManager through another node. TLS runs from end to end, so that node can neither read nor forge the answer.
func (c *Conns) CallManagerVia(ctx context.Context, via peers.Peer, addr, name string, in, out any) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	// The tunnel must outlast the dialer's own context.
	dial := func(context.Context, string) (net.Conn, error) { return c.openTunnel(ctx, via, addr) }
	conn, err := newGRPCClient("tunnel", c.sec.ClientTLSCreds, grpc.WithContextDialer(dial))
	if err != nil {
		return err
	}
	defer conn.Close()
	return makeCall(ctx, conn, name, in, out)
}

// openTunnel returns a connection to the manager at addr, which lasts until ctx is done.
func (c *Conns) openTunnel(ctx context.Context, via peers.Peer, addr string) (net.Conn, error) {
	conn, err := c.ToNode(via.ID, via.Addr)
	if err != nil {
		return nil, err
	}
	stream, err := conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true, ClientStreams: true}, tunnelMethod)
	if err != nil {
		return nil, err
	}
	if err := stream.SendMsg(wrapperspb.String(addr)); err != nil {
		return nil, err
	}
	near, far := net.Pipe()
	go copyStream(ctx, stream, far)
	return near, nil
}

// serveTunnel connects another node to a manager. The stream's first message is the address.
func (s nodeServer) serveTunnel(stream grpc.ServerStream) error {
	if _, err := s.Access.caller(stream.Context(), AnyNode); err != nil {
		return err
	}
	addr := new(wrapperspb.StringValue)
	if err := stream.RecvMsg(addr); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(stream.Context(), tunnelAge)
	defer cancel()
	manager, err := s.dialManager(ctx, addr.Value)
	if err != nil {
		return err
	}
	copyStream(ctx, stream, manager)
	return nil
}

// dialManager refuses all addresses but those of managers, so that a node is no proxy into its networks.
func (r *Router) dialManager(ctx context.Context, addr string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, tunnelConnect)
	defer cancel()
	for manager := range r.Remotes.Weights() {
		if manager.Addr == addr {
			return r.Sockets.Dial(ctx, addr)
		}
	}
	return nil, status.Errorf(codes.PermissionDenied, "this node knows no manager at %q", addr)
}
