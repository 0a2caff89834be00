// SPDX-License-Identifier: BSD-2-Clause

package rpc

import (
	"context"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"satld/internal/util/pipe"
)

const (
	// httpConnect bounds opening an HTTP connection to another node.
	httpConnect = 10 * time.Second
	// httpIdle is how long the caller keeps an idle connection. The server waits longer, so that
	// it does not close one that is being used again.
	httpIdle = 30 * time.Second
	// httpHeader bounds how long a caller may take to send the header of a request.
	httpHeader = 10 * time.Second
	// httpGrace is how long requests may take to end after this node's membership has ended.
	httpGrace = time.Second
)

// nodeTransport sends requests to one node.
type nodeTransport struct {
	*http.Transport
	nodeID string
}

// RoundTrip implements http.RoundTripper.
func (t nodeTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	to := r.Clone(r.Context())
	to.URL.Scheme, to.URL.Host = "http", t.nodeID
	return t.Transport.RoundTrip(to)
}

// HTTP serves the API of this node to managers, and connects to the APIs of other nodes. Each HTTP
// connection is a gRPC stream with a TCP connection of its own, so that large bodies do not delay
// other calls.
type HTTP struct {
	self      string
	conns     *Conns
	addrOf    func(nodeID string) (string, error)
	api       http.Handler
	accepted  *pipe.Listener // leads to the server
	log       *slog.Logger
	transport *http.Transport

	ctx    context.Context // of the connections to other nodes
	cancel context.CancelFunc
	open   sync.WaitGroup
}

// NewHTTP returns the HTTP side of the node with the ID self. addrOf finds other nodes.
func NewHTTP(self string, conns *Conns, addrOf func(string) (string, error), api http.Handler, log *slog.Logger) *HTTP {
	h := &HTTP{self: self, conns: conns, addrOf: addrOf, api: api, accepted: pipe.New(), log: log}
	h.ctx, h.cancel = context.WithCancel(context.Background())
	h.transport = &http.Transport{
		DialContext: h.dial, DisableCompression: true, IdleConnTimeout: httpIdle,
		ReadBufferSize: streamChunk, WriteBufferSize: streamChunk,
	}
	return h
}

// Client returns a client for the API of a node.
func (h *HTTP) Client(nodeID string) *http.Client {
	return &http.Client{
		Transport:     nodeTransport{h.transport, nodeID},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}
}

// dial connects to the API of the node whose ID is the host in addr. ctx bounds connecting only.
func (h *HTTP) dial(ctx context.Context, _, addr string) (net.Conn, error) {
	nodeID, _, err := net.SplitHostPort(addr)
	if err != nil {
		return nil, err
	}
	if nodeID == h.self {
		return h.accepted.Dial(ctx, "")
	}
	if addr, err = h.addrOf(nodeID); err != nil {
		return nil, err
	}
	conn, err := newGRPCClient(addr, nodeCreds{h.conns.sec.ClientTLSCreds, nodeID})
	if err != nil {
		return nil, err
	}
	streamCtx, cancel := context.WithCancel(h.ctx)
	end := func() { cancel(); conn.Close() }
	stream, err := openHTTP(ctx, streamCtx, cancel, conn)
	if err != nil {
		end()
		return nil, fmt.Errorf("connect to node %s at %s: %w", nodeID, addr, err)
	}
	near, far := net.Pipe()
	h.open.Go(func() {
		defer end()
		copyStream(streamCtx, stream, far)
	})
	return near, nil
}

// openHTTP opens a stream and waits until the other node has accepted it. ctx and httpConnect bound
// the wait; the stream itself lasts until streamCtx is done.
func openHTTP(ctx, streamCtx context.Context, cancel func(), conn *grpc.ClientConn) (grpc.ClientStream, error) {
	ctx, stop := context.WithTimeout(ctx, httpConnect)
	defer stop()
	unbind := context.AfterFunc(ctx, cancel)
	stream, err := conn.NewStream(streamCtx, &nodeService.Streams[1], httpMethod)
	var header metadata.MD
	if err == nil {
		header, err = stream.Header()
	}
	if err == nil && header == nil { // the stream has ended, and only RecvMsg returns its error
		err = stream.RecvMsg(new(wrapperspb.BytesValue))
	}
	if !unbind() {
		err = ctx.Err()
	}
	return stream, err
}

// serve accepts a connection that a manager opened, and returns when it ends.
func (h *HTTP) serve(stream grpc.ServerStream) error {
	ctx, cancel := context.WithCancel(stream.Context())
	defer cancel()
	far, err := h.accepted.Dial(ctx, "")
	if err != nil {
		return status.Error(codes.Unavailable, errClosed.Error())
	}
	if err := stream.SendHeader(nil); err != nil {
		far.Close()
		return err
	}
	copyStream(ctx, stream, far)
	return nil
}

// run serves the API until ctx is done. Then the contexts of the requests end, and after httpGrace
// their connections.
func (h *HTTP) run(ctx context.Context) error {
	server := &http.Server{
		Handler: h.api, ReadHeaderTimeout: httpHeader, IdleTimeout: 2 * httpIdle,
		BaseContext: func(net.Listener) context.Context { return ctx },
		ErrorLog:    slog.NewLogLogger(h.log.Handler(), slog.LevelDebug),
	}
	stopped := make(chan error, 1)
	defer context.AfterFunc(ctx, func() {
		grace, cancel := context.WithTimeout(context.WithoutCancel(ctx), httpGrace)
		defer cancel()
		err := server.Shutdown(grace)
		if err != nil {
			err = server.Close()
		}
		stopped <- err
	})()
	if err := server.Serve(h.accepted); ctx.Err() == nil {
		return err
	}
	return <-stopped
}

// Close ends the connections to other nodes.
func (h *HTTP) Close() {
	h.accepted.Close()
	h.transport.CloseIdleConnections()
	h.cancel()
	h.open.Wait()
}
