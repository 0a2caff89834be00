// SPDX-License-Identifier: BSD-2-Clause

package forward

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"time"

	"github.com/pires/go-proxyproto"

	"satld/internal/util/loop"
	"satld/traffic/redirect"
)

// dialTimeout is how long one endpoint may take to answer before the next is tried.
const dialTimeout = 3 * time.Second

// warnFullEvery is how often a warning about too many connections is logged.
const warnFullEvery = time.Minute

// conn is a connection of a client and, once there is one, that to an endpoint.
type conn struct {
	target // its Endpoint is zero until it is connected
	client *net.TCPConn
	server *net.TCPConn
	turns  *rotation
}

// target is an endpoint of a published port.
type target struct {
	Key      redirect.Key
	Endpoint netip.AddrPort
}

// reset closes both halves at once and drops unsent data.
func (c *conn) reset() {
	for _, half := range []*net.TCPConn{c.client, c.server} {
		if half != nil {
			_ = half.SetLinger(0) // fails only on a closed socket
			half.Close()
		}
	}
}

// accept serves connections until the listener is closed.
func (s *server) accept(l net.Listener, turns *rotation) {
	pause := time.Duration(0)
	for {
		client, err := l.Accept()
		switch {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil: // out of file descriptors or memory
			pause = loop.Double(pause, 10*time.Millisecond, time.Second)
			s.log.Warn("cannot accept connection to published port", "addr", l.Addr().String(), "err", err)
			time.Sleep(pause)
			continue
		}
		pause = 0
		c := &conn{client: client.(*net.TCPConn), turns: turns}
		if s.add(c) {
			s.spawn(func() { s.forward(c) })
		}
	}
}

// hasRoom reports whether a port may have another connection. The last eighth of the limit is kept for ports that have
// less than that, so that the clients of one service cannot lock out those of all others. The caller holds mu.
func (s *server) hasRoom(port redirect.Key) bool {
	free, kept := s.limit-len(s.conns), s.limit/8
	if free > kept {
		return true
	}
	own := 0
	for c := range s.conns {
		if c.Key.Published == port.Published && (c.Key.AnyHost() || port.AnyHost() || c.Key.HostIP == port.HostIP) {
			own++
		}
	}
	return free > 0 && own < kept
}

// add registers a connection, or resets it and returns false if there are too many.
func (s *server) add(c *conn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	c.Key = c.turns.pool.Key()
	if !s.hasRoom(c.Key) {
		if now := time.Now(); now.Sub(s.warnedFull) > warnFullEvery {
			s.warnedFull = now
			s.full()
		}
		c.reset()
		return false
	}
	s.conns[c] = true
	return true
}

// forward connects a client to an endpoint and copies data both ways.
func (s *server) forward(c *conn) {
	defer func() {
		s.mu.Lock()
		delete(s.conns, c)
		s.mu.Unlock()
	}()
	if !s.connect(c) {
		s.mu.Lock()
		c.reset()
		s.mu.Unlock()
		return
	}
	sent := loop.Go(func() { c.copy(c.server, c.client) })
	c.copy(c.client, c.server)
	<-sent
	c.client.Close()
	c.server.Close()
}

// connect connects to an endpoint of the pool and reports whether one answered. It
// tries each once, in turn. An endpoint that leaves the pool meanwhile gets no
// connection.
func (s *server) connect(c *conn) bool {
	var tried []*endpoint
	for {
		s.mu.Lock()
		e := c.turns.next(tried)
		s.mu.Unlock()
		if e == nil {
			return false
		}
		tried = append(tried, e)
		ctx, cancel := context.WithTimeout(e.ctx, dialTimeout)
		server, err := new(net.Dialer).DialContext(ctx, "tcp", e.addr.String())
		cancel()
		if err != nil {
			s.log.Debug("endpoint does not answer", "addr", e.addr.String(), "err", err)
			continue
		}
		if e.header {
			// To a new connection this does not block.
			if _, err = proxyproto.HeaderProxyFromAddrs(2, c.client.RemoteAddr(), c.client.LocalAddr()).WriteTo(server); err != nil {
				s.log.Debug("endpoint does not accept a PROXY protocol header", "addr", e.addr.String(), "err", err)
				server.Close()
				continue
			}
		}
		s.mu.Lock()
		inPool := e.ctx.Err() == nil
		if inPool {
			c.server, c.Endpoint = server.(*net.TCPConn), e.addr
		}
		s.mu.Unlock()
		if inPool {
			return true
		}
		_ = server.(*net.TCPConn).SetLinger(0)
		server.Close()
	}
}

// copy copies one direction. When it ends, the other one goes on; a failure ends
// both.
func (c *conn) copy(to, from *net.TCPConn) {
	err := copyStream(to, from)
	if err == nil {
		err = to.CloseWrite()
	}
	if err != nil {
		c.reset()
	}
}
