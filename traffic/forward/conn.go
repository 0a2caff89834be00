// SPDX-License-Identifier: BSD-2-Clause

package forward

import (
	"context"
	"errors"
	"io"
	"net"
	"net/netip"
	"sync"
	"time"

	"github.com/pires/go-proxyproto"

	"satld/internal/loop"
	"satld/traffic/redirect"
)

// dialTimeout is how long one endpoint may take to answer before the next is tried.
const dialTimeout = 3 * time.Second

// warnFullEvery is how often a warning about too many connections is logged.
const warnFullEvery = time.Minute

// conn is a connection of a client and, once there is one, that to an endpoint.
type conn struct {
	client   *net.TCPConn
	key      redirect.Key
	endpoint netip.AddrPort // zero until it is connected
	server   *net.TCPConn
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
func (f *Forwarder) accept(l *net.TCPListener, p *pool) {
	pause := time.Duration(0)
	for {
		client, err := l.AcceptTCP()
		switch {
		case errors.Is(err, net.ErrClosed):
			return
		case err != nil: // out of file descriptors or memory
			pause = loop.Double(pause, 10*time.Millisecond, time.Second)
			f.log.Warn("cannot accept connection to published port", "addr", l.Addr().String(), "err", err)
			time.Sleep(pause)
			continue
		}
		pause = 0
		c := &conn{client: client, key: p.key}
		if f.add(c) {
			f.wg.Go(func() { f.serve(c, p) })
		}
	}
}

// hasRoom reports whether a port may have another connection. The last eighth of the limit is kept for ports that have
// less than that, so that the clients of one service cannot lock out those of all others. The caller holds mu.
func (f *Forwarder) hasRoom(port redirect.Key) bool {
	free, kept := f.cfg.Limit-len(f.conns), f.cfg.Limit/8
	if free > kept {
		return true
	}
	own := 0
	for c := range f.conns {
		if c.key.Published == port.Published {
			own++
		}
	}
	return free > 0 && own < kept
}

// add registers a connection, or resets it and returns false if there are too many.
func (f *Forwarder) add(c *conn) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed || !f.hasRoom(c.key) {
		if now := time.Now(); !f.closed && now.Sub(f.warnedFull) > warnFullEvery {
			f.warnedFull = now
			f.log.Warn("too many forwarded connections to published ports; refusing more", "limit", f.cfg.Limit)
		}
		c.reset()
		return false
	}
	f.conns[c] = true
	return true
}

// serve connects a client to an endpoint and copies data both ways.
func (f *Forwarder) serve(c *conn, p *pool) {
	defer func() {
		f.mu.Lock()
		delete(f.conns, c)
		f.mu.Unlock()
	}()
	if !f.connect(c, p) {
		f.mu.Lock()
		c.reset()
		f.mu.Unlock()
		return
	}
	var both sync.WaitGroup
	both.Go(func() { c.copy(c.server, c.client) })
	both.Go(func() { c.copy(c.client, c.server) })
	both.Wait()
	c.client.Close()
	c.server.Close()
}

// connect connects to an endpoint of the pool and reports whether one answered. It
// tries each once, in turn. An endpoint that leaves the pool meanwhile gets no
// connection.
func (f *Forwarder) connect(c *conn, p *pool) bool {
	var tried []*endpoint
	for {
		f.mu.Lock()
		e := p.next(tried)
		f.mu.Unlock()
		if e == nil {
			return false
		}
		tried = append(tried, e)
		ctx, cancel := context.WithTimeout(e.ctx, dialTimeout)
		server, err := new(net.Dialer).DialContext(ctx, "tcp", e.addr.String())
		cancel()
		if err != nil {
			f.log.Debug("endpoint does not answer", "addr", e.addr.String(), "err", err)
			continue
		}
		if e.header {
			// To a new connection this does not block.
			if _, err = proxyproto.HeaderProxyFromAddrs(2, c.client.RemoteAddr(), c.client.LocalAddr()).WriteTo(server); err != nil {
				f.log.Debug("endpoint does not accept a PROXY protocol header", "addr", e.addr.String(), "err", err)
				server.Close()
				continue
			}
		}
		f.mu.Lock()
		inPool := e.ctx.Err() == nil && !f.closed
		if inPool {
			c.server, c.endpoint = server.(*net.TCPConn), e.addr
		}
		f.mu.Unlock()
		if inPool {
			return true
		}
		_ = server.(*net.TCPConn).SetLinger(0)
		server.Close()
	}
}

var buffers = sync.Pool{New: func() any { return new([16 << 10]byte) }}

// copy copies one direction. When it ends, the other one goes on; a failure ends
// both.
func (c *conn) copy(to, from *net.TCPConn) {
	buffer := buffers.Get().(*[16 << 10]byte)
	defer buffers.Put(buffer)
	// Hide all methods but Read and Write, so that io.CopyBuffer uses the buffer.
	_, err := io.CopyBuffer(struct{ io.Writer }{to}, struct{ io.Reader }{from}, buffer[:])
	if err == nil {
		err = to.CloseWrite()
	}
	if err != nil {
		c.reset()
	}
}
