// SPDX-License-Identifier: BSD-2-Clause

package rpc

import (
	"context"
	"net"
	"net/netip"
	"strings"
	"sync"
	"time"

	"github.com/moby/swarmkit/v2/ca"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/status"

	"satld/cluster/peers"
)

const (
	// peerSilence is how long a connection may be idle before it is pinged; gRPC allows no
	// less. peerAnswer is how long the answer may take.
	peerSilence = 10 * time.Second
	peerAnswer  = 3 * time.Second
	// peerRetry is the longest wait between attempts to connect: an election
	// takes only a second or two.
	peerRetry = time.Second
	// callWindow is the flow control window for calls, in bytes. With a fixed window, gRPC does not
	// measure the link, for which it sends a ping with almost every message that it receives. HTTP
	// connections keep the measured window, and so does the server for managers, which they share with calls.
	callWindow = 1 << 20
	// workerWindow is how much a worker may send on a stream before it is read. A message that is being read gets more.
	workerWindow = 256 << 10
	// readBuffer is the size of each connection's buffer, instead of gRPC's 32 KiB. TLS has one of its own.
	readBuffer = 1 << 10
	// connScheme precedes the address in a connection's target.
	connScheme = "passthrough:///"
)

// Conns are this node's connections to other nodes, authenticated on both sides.
type Conns struct {
	sec *ca.SecurityConfig
	// unary and stream are the interceptors of all calls, the first outermost.
	// They are set before the first connection.
	unary  []grpc.UnaryClientInterceptor
	stream []grpc.StreamClientInterceptor

	// Suspended reports whether new calls have to fail. It may be nil, and is set before the first connection.
	Suspended func() bool

	mu sync.Mutex
	// open holds connections by address (to), address/ID (toManager) and
	// ID@address (ToNode). It is nil after close.
	open map[string]*grpc.ClientConn
}

// NewConns returns connections that use the current certificate of sec.
func NewConns(sec *ca.SecurityConfig) *Conns {
	return &Conns{sec: sec, open: make(map[string]*grpc.ClientConn)}
}

// to returns the connection to whichever manager has the address. Like all connections, it is
// opened at its first use.
func (c *Conns) to(addr string) (*grpc.ClientConn, error) {
	return c.dial(addr, addr, c.sec.ClientTLSCreds)
}

// toManager returns the connection to a specific manager. It fails if another manager has the
// address by now.
func (c *Conns) toManager(id, addr string) (*grpc.ClientConn, error) {
	return c.dial(addr+"/"+id, addr, nodeCreds{c.sec.ClientTLSCreds, id})
}

// ToNode returns the connection to a specific node of any role.
func (c *Conns) ToNode(id, addr string) (*grpc.ClientConn, error) {
	return c.dial(nodeConnKey(id, addr), addr, nodeCreds{c.sec.ClientTLSCreds, id})
}

func nodeConnKey(id, addr string) string { return id + "@" + addr }

// CallManager makes a call to the manager at an address.
func (c *Conns) CallManager(ctx context.Context, addr, name string, in, out any) error {
	conn, err := c.to(addr)
	if err != nil {
		return err
	}
	return makeCall(ctx, conn, name, in, out)
}

// CallNode makes a call to a specific node of any role.
func (c *Conns) CallNode(ctx context.Context, id, addr, name string, in, out any) error {
	conn, err := c.ToNode(id, addr)
	if err != nil {
		return err
	}
	return makeCall(ctx, conn, name, in, out)
}

// CallOnce is CallNode on a new connection, so the result says who has the address now. It ignores Suspended.
func (c *Conns) CallOnce(ctx context.Context, id, addr, name string, in, out any) error {
	return c.CallFrom(ctx, netip.Addr{}, id, addr, name, in, out)
}

// CallFrom is CallOnce from one of this machine's addresses. If that is invalid, the kernel chooses it.
func (c *Conns) CallFrom(ctx context.Context, local netip.Addr, id, addr, name string, in, out any) error {
	var options []grpc.DialOption
	if local.IsValid() {
		dialer := net.Dialer{LocalAddr: net.TCPAddrFromAddrPort(netip.AddrPortFrom(local, 0))}
		options = append(options, grpc.WithContextDialer(func(ctx context.Context, addr string) (net.Conn, error) {
			return dialer.DialContext(ctx, "tcp", addr)
		}))
	}
	conn, err := newGRPCClient(addr, nodeCreds{c.sec.ClientTLSCreds, id}, options...)
	if err != nil {
		return err
	}
	defer conn.Close()
	return makeCall(ctx, conn, name, in, out)
}

// nodeCreds are this node's current credentials for a server that must have the certificate of
// a specific node.
type nodeCreds struct {
	*ca.MutableTLSCreds
	id string
}

// ClientHandshake implements credentials.TransportCredentials.
func (n nodeCreds) ClientHandshake(ctx context.Context, _ string, raw net.Conn) (net.Conn, credentials.AuthInfo, error) {
	// credentials.NewTLS verifies the authority, not the ServerName in the
	// config.
	return credentials.NewTLS(n.Config()).ClientHandshake(ctx, n.id, raw)
}

// Clone implements credentials.TransportCredentials.
func (n nodeCreds) Clone() credentials.TransportCredentials { return n }

func (c *Conns) dial(key, addr string, creds credentials.TransportCredentials) (*grpc.ClientConn, error) {
	if c.Suspended != nil && c.Suspended() {
		return nil, status.Error(codes.Unavailable, "the address of this node is changing: try again")
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if conn := c.open[key]; conn != nil {
		return conn, nil
	}
	if c.open == nil {
		return nil, errClosed
	}
	conn, err := newGRPCClient(addr, creds, grpc.WithStatsHandler(sentTracker{}),
		grpc.WithStaticStreamWindowSize(callWindow), grpc.WithStaticConnWindowSize(callWindow),
		grpc.WithChainUnaryInterceptor(c.unary...), grpc.WithChainStreamInterceptor(c.stream...))
	if err != nil {
		return nil, err
	}
	c.open[key] = conn
	return conn, nil
}

// newGRPCClient returns a connection to the node at an address, which is opened at its first use.
func newGRPCClient(addr string, creds credentials.TransportCredentials, options ...grpc.DialOption) (*grpc.ClientConn, error) {
	wait := backoff.DefaultConfig
	wait.BaseDelay, wait.MaxDelay = peerRetry/5, peerRetry
	return grpc.NewClient(connScheme+addr, append(options,
		grpc.WithTransportCredentials(creds), grpc.WithNoProxy(), grpc.WithReadBufferSize(readBuffer),
		grpc.WithConnectParams(grpc.ConnectParams{Backoff: wait, MinConnectTimeout: peerAnswer}),
		grpc.WithKeepaliveParams(keepalive.ClientParameters{Time: peerSilence, Timeout: peerAnswer}),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(maxMessage)))...)
}

// CloseManager ends the calls of CallManager to an address, which would otherwise wait for their timeouts.
func (c *Conns) CloseManager(addr string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if conn := c.open[addr]; conn != nil {
		conn.Close()
		delete(c.open, addr)
	}
}

// KeepManagers closes all connections to managers except those at addrs.
func (c *Conns) KeepManagers(addrs map[string]bool) { c.keep(addrs, false) }

// KeepNodes closes all connections of ToNode except those to the given nodes.
func (c *Conns) KeepNodes(nodes []peers.Peer) {
	keys := make(map[string]bool, len(nodes))
	for _, n := range nodes {
		keys[nodeConnKey(n.ID, n.Addr)] = true
	}
	c.keep(keys, true)
}

func (c *Conns) keep(keys map[string]bool, nodes bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for key, conn := range c.open {
		id, _, _ := strings.Cut(key, "/")
		if strings.Contains(key, "@") == nodes && !keys[id] {
			conn.Close()
			delete(c.open, key)
		}
	}
}

// Close closes all connections, and refuses new ones.
func (c *Conns) Close() {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, conn := range c.open {
		conn.Close()
	}
	c.open = nil
}
