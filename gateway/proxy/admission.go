// SPDX-License-Identifier: BSD-2-Clause

package proxy

import (
	"context"
	"errors"
	"net"
	"net/netip"
	"sync"

	"satld/internal/util/loop"
)

// admission limits the connections of clients. While more than half of the limit is in use, no client gets more than
// a tenth of it, so that one cannot lock the others out.
type admission struct {
	limit   int
	trusted []netip.Prefix

	mu       sync.Mutex
	total    int
	byClient map[netip.Prefix]int
	emptied  loop.Signal
}

func newAdmission(limit int, trusted []netip.Prefix) *admission {
	return &admission{limit: limit, trusted: trusted, byClient: make(map[netip.Prefix]int)}
}

func addrOf(a net.Addr) netip.Addr {
	tcp, _ := a.(*net.TCPAddr)
	return tcp.AddrPort().Addr().Unmap().WithZone("")
}

// networkOf returns the addresses that count as one client. With IPv6, each has a whole network.
func networkOf(addr netip.Addr) netip.Prefix {
	return netip.PrefixFrom(addr, min(addr.BitLen(), 64)).Masked()
}

// enter reports whether a client may have another connection, and counts that.
func (a *admission) enter(addr netip.Addr) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	client := networkOf(addr)
	greedy := a.total >= a.limit/2 && a.byClient[client] >= a.limit/10 && !trusts(a.trusted, addr)
	if greedy || a.total >= a.limit {
		return false
	}
	a.total++
	a.byClient[client]++
	return true
}

func (a *admission) leave(addr netip.Addr) {
	a.mu.Lock()
	defer a.mu.Unlock()
	client := networkOf(addr)
	a.byClient[client]--
	if a.byClient[client] == 0 {
		delete(a.byClient, client)
	}
	a.total--
	if a.total == 0 {
		a.emptied.Notify()
	}
}

func (a *admission) awaitNone(ctx context.Context) {
	for {
		a.mu.Lock()
		none, emptied := a.total == 0, a.emptied.Next()
		a.mu.Unlock()
		if none || !loop.Wait(ctx, emptied, -1) {
			return
		}
	}
}

func (a *admission) listener(l net.Listener) net.Listener { return admitting{l, a} }

// admitting is a listener that closes the connections above the limits.
type admitting struct {
	net.Listener
	*admission
}

// Accept implements net.Listener.
func (l admitting) Accept() (net.Conn, error) {
	for {
		c, err := l.Listener.Accept()
		if err != nil {
			return nil, err
		}
		if addr := addrOf(c.RemoteAddr()); l.enter(addr) {
			return &clientConn{Conn: c, leave: sync.OnceFunc(func() { l.leave(addr) })}, nil
		}
		c.Close()
	}
}

// clientConn is an admitted connection, with stallLimit for each write.
type clientConn struct {
	net.Conn
	leave func()
}

// Write implements io.Writer.
func (c *clientConn) Write(p []byte) (int, error) {
	setDeadline(c.SetWriteDeadline, stallLimit)
	return c.Conn.Write(p)
}

// CloseWrite lets net/http end a connection without resetting its last response.
func (c *clientConn) CloseWrite() error {
	if half, ok := c.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return errors.ErrUnsupported
}

// Close implements io.Closer.
func (c *clientConn) Close() error {
	defer c.leave()
	return c.Conn.Close()
}
