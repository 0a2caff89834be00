// SPDX-License-Identifier: BSD-2-Clause

package memnet

import (
	"bytes"
	"io"
	"net"
	"net/netip"
	"os"
	"sync"
	"syscall"
	"time"
)

// conn is one end of a connection. Its buffer has no limit, so writes never block.
type conn struct {
	owner    *Process
	addr     netip.AddrPort
	peer     *conn
	latency  time.Duration
	changed  *sync.Cond
	received bytes.Buffer
	due      time.Time // when received can be read
	deadline time.Time
	closed   bool
}

// newConn returns an end without a peer; the caller holds the lock.
func newConn(p *Process, addr netip.AddrPort, latency time.Duration) *conn {
	c := &conn{owner: p, addr: addr, latency: latency, changed: sync.NewCond(&p.net.mu)}
	p.net.conns[c] = true
	return c
}

func (c *conn) Read(b []byte) (int, error) {
	c.changed.L.Lock()
	defer c.changed.L.Unlock()
	for own, other := c.owner, c.peer.owner; ; c.changed.Wait() {
		switch now := time.Now(); {
		case c.closed || own.ended:
			return 0, net.ErrClosed
		case !c.deadline.IsZero() && !now.Before(c.deadline):
			return 0, os.ErrDeadlineExceeded
		case own.frozen || other.frozen || !own.net.linked(own.host, other.host) || now.Before(c.due):
		case !own.has(c.addr.Addr()) || !other.has(c.peer.addr.Addr()):
		case other.ended:
			return 0, syscall.ECONNRESET
		case c.received.Len() > 0:
			return c.received.Read(b)
		case c.peer.closed:
			return 0, io.EOF
		}
	}
}

func (c *conn) Write(b []byte) (int, error) {
	c.changed.L.Lock()
	defer c.changed.L.Unlock()
	if c.closed || c.owner.ended {
		return 0, net.ErrClosed
	}
	if c.latency == 0 {
		c.peer.changed.Broadcast()
	} else if c.peer.received.Len() == 0 {
		c.peer.due = time.Now().Add(c.latency)
		time.AfterFunc(c.latency, c.peer.wake)
	}
	return c.peer.received.Write(b)
}

func (c *conn) wake() {
	c.changed.L.Lock()
	defer c.changed.L.Unlock()
	c.changed.Broadcast()
}

func (c *conn) Close() error {
	c.changed.L.Lock()
	defer c.changed.L.Unlock()
	c.closed = true
	delete(c.owner.net.conns, c)
	c.changed.Broadcast()
	c.peer.changed.Broadcast()
	return nil
}

func (c *conn) SetReadDeadline(t time.Time) error {
	c.changed.L.Lock()
	defer c.changed.L.Unlock()
	if c.deadline = t; !t.IsZero() {
		time.AfterFunc(time.Until(t), c.wake)
	}
	return nil
}

func (c *conn) SetDeadline(t time.Time) error    { return c.SetReadDeadline(t) }
func (c *conn) SetWriteDeadline(time.Time) error { return nil }
func (c *conn) RemoteAddr() net.Addr             { return c.peer.LocalAddr() }

func (c *conn) LocalAddr() net.Addr {
	return net.TCPAddrFromAddrPort(c.addr)
}
