// SPDX-License-Identifier: BSD-2-Clause

package dns

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/miekg/dns"
	"golang.org/x/net/netutil"

	"satld/internal/util/loop"
)

const (
	// maxConnections is how many TCP connections one listener serves at a time.
	maxConnections = 256
	// firstQuery is how long a listener that stops waits for the query of a new TCP connection.
	firstQuery = 500 * time.Millisecond
)

// Client describes the clients of a listener.
type Client struct {
	// Subnet limits which clients are answered. The zero Prefix allows all.
	Subnet netip.Prefix
	// Asker is the address whose networks decide which names exist; invalid: the query's source.
	Asker netip.Addr
	// Detached means that the client is in no network, so that no name exists.
	Detached bool
	// Upstreams are asked for other names instead of the host's resolvers.
	Upstreams []netip.AddrPort
	// Internal keeps queries from being forwarded to the host's resolvers.
	Internal bool
}

// Equal reports whether both are answered alike.
func (c Client) Equal(o Client) bool {
	return c.Subnet == o.Subnet && c.Asker == o.Asker && c.Detached == o.Detached && c.Internal == o.Internal && slices.Equal(c.Upstreams, o.Upstreams)
}

// DialFunc connects to a resolver over "udp" or "tcp".
type DialFunc func(ctx context.Context, network, address string) (net.Conn, error)

// Sockets are open sockets for Serve.
type Sockets struct {
	UDP net.PacketConn
	TCP net.Listener
	// Addr is where processes of the host reach the sockets, if they can. Nothing is forwarded there.
	Addr netip.AddrPort
	// Client is called for each query.
	Client func() Client
	// Dial connects to the Client's own Upstreams; nil: from the host.
	Dial DialFunc
}

// origin is where a query has arrived.
type origin struct {
	Client
	dial     DialFunc
	inFlight chan struct{} // one element for each query that is being forwarded
}

// Serve answers queries on sockets. Each call has its own limit of forwarded queries, so that
// one client cannot use up that of the others.
//
// stop leaves further queries to other readers of the sockets, waits until those in progress are
// answered or ctx is done, and closes the sockets.
func (s *Server) Serve(on Sockets) (stop func(ctx context.Context)) {
	inFlight := make(chan struct{}, maxInFlight)
	l := s.start(on.UDP, on.TCP, func(w dns.ResponseWriter, r *dns.Msg) {
		s.answer(w, r, origin{Client: on.Client(), dial: on.Dial, inFlight: inFlight})
	})
	s.mu.Lock()
	defer s.mu.Unlock()
	s.served[l] = on.Addr
	return func(ctx context.Context) {
		l.shutdown(ctx)
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.served, l)
	}
}

// listener is a pair of sockets, for UDP and TCP.
type listener struct {
	udp, tcp *dns.Server
	acceptor *acceptor
}

// start serves a pair of sockets.
func (s *Server) start(udp net.PacketConn, tcp net.Listener, handler dns.HandlerFunc) *listener {
	a := &acceptor{Listener: netutil.LimitListener(tcp, maxConnections), paused: make(chan struct{}), closed: make(chan struct{})}
	l := &listener{
		udp:      &dns.Server{PacketConn: udp, Handler: handler, UDPSize: dns.DefaultMsgSize, ReadTimeout: time.Hour}, // a timeout only repeats the read
		tcp:      &dns.Server{Listener: a, Handler: handler, ReadTimeout: idleTCP, WriteTimeout: idleTCP, IdleTimeout: func() time.Duration { return idleTCP }},
		acceptor: a,
	}
	var started sync.WaitGroup
	for _, srv := range []*dns.Server{l.udp, l.tcp} {
		started.Add(1)
		up := sync.OnceFunc(started.Done)
		srv.NotifyStartedFunc = up
		go func() {
			err := srv.ActivateAndServe()
			up()
			if err != nil {
				s.log.Error("DNS listener failed", "addr", udp.LocalAddr(), "err", err)
			}
		}()
	}
	started.Wait()
	return l
}

// shutdown closes both sockets when the queries in progress are answered or ctx is done.
func (l *listener) shutdown(ctx context.Context) {
	// ShutdownContext fails only if ctx is done, or the server has ended already.
	var udp sync.WaitGroup
	udp.Go(func() { _ = l.udp.ShutdownContext(ctx) })
	l.acceptor.pause(ctx)
	_ = l.tcp.ShutdownContext(ctx)
	udp.Wait()
}

// acceptor can stop accepting before its server stops, which drops the connections whose query has
// not arrived yet.
type acceptor struct {
	net.Listener
	last   time.Time     // of a new connection; belongs to Accept until paused is closed
	paused chan struct{} // closed when Accept has returned its last connection
	closed chan struct{}
	once   sync.Once
}

// Accept implements net.Listener. After pause it blocks until Close.
func (a *acceptor) Accept() (net.Conn, error) {
	c, err := a.Listener.Accept()
	if errors.Is(err, net.ErrClosed) {
		close(a.paused)
		<-a.closed
		return nil, err
	}
	a.last = time.Now()
	return c, err
}

// Close implements net.Listener.
func (a *acceptor) Close() error {
	a.once.Do(func() { close(a.closed) })
	return a.Listener.Close()
}

// pause closes the socket, and waits for the query of the last connection.
func (a *acceptor) pause(ctx context.Context) {
	a.Listener.Close()
	select {
	case <-a.paused:
	case <-a.closed:
		return
	case <-ctx.Done():
		return
	}
	loop.Sleep(ctx, time.Until(a.last.Add(firstQuery)))
}
