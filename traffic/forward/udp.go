// SPDX-License-Identifier: BSD-2-Clause

package forward

import (
	"context"
	"errors"
	"math"
	"net"
	"net/netip"
	"sync/atomic"
	"syscall"
	"time"

	"golang.org/x/net/ipv6"
)

// idleUDP is how long a session without datagrams lasts, as in the packet filter of Linux.
const idleUDP = 2 * time.Minute

// maxSessions limits the memory that a flood of datagrams with false addresses can use. Beyond it, the
// session of a port that has been idle longest ends.
const maxSessions = 1024

// maxDatagram is the size of the largest UDP payload.
const maxDatagram = 65507

// relay forwards the datagrams that arrive at a published port. Those of one client go to one
// endpoint, until that leaves the pool.
type relay struct {
	owner  *server
	turns  *rotation
	conn   *ipv6.PacketConn
	socket syscall.Conn // of conn

	sessions  map[peers]*session // guarded by the server's lock
	datagrams atomic.Uint64
}

// peers are the ends of a session: the client, and the address of the host that it uses over IPv6.
type peers struct {
	client netip.AddrPort
	host   netip.Addr
}

// session connects a client with an endpoint.
type session struct {
	server   *net.UDPConn
	endpoint *endpoint
	used     atomic.Uint64 // relay.datagrams at its last datagram
}

// touch records a datagram of a session, in either direction.
func (r *relay) touch(s *session) {
	s.used.Store(r.datagrams.Add(1))
	_ = s.server.SetReadDeadline(time.Now().Add(idleUDP)) // fails only if it is closed
}

func newRelay(owner *server, conn net.PacketConn, bound netip.Addr, turns *rotation) (*relay, error) {
	r := &relay{owner: owner, turns: turns, conn: ipv6.NewPacketConn(conn), socket: conn.(syscall.Conn), sessions: make(map[peers]*session)}
	if bound.Is4() { // never on every address
		return r, nil
	}
	// Answers must come from the address that the client has used.
	if err := r.conn.SetControlMessage(ipv6.FlagDst, true); err != nil {
		return nil, errors.Join(err, conn.Close())
	}
	return r, nil
}

// Close ends the relay and its sessions; the caller holds the server's lock.
func (r *relay) Close() error {
	for _, s := range r.sessions {
		s.server.Close()
	}
	r.turns = nil
	return r.conn.Close()
}

// run forwards the datagrams of clients until the relay is closed.
func (r *relay) run() {
	// Most ports of a long range never get a datagram here, and 10,000 buffers are 625 MiB.
	if err := awaitDatagram(r.socket); errors.Is(err, net.ErrClosed) {
		return
	}
	buffer := make([]byte, maxDatagram)
	for {
		n, info, from, err := r.conn.ReadFrom(buffer)
		if errors.Is(err, net.ErrClosed) {
			return
		}
		client, ok := from.(*net.UDPAddr)
		if err != nil || !ok {
			continue // an error that an earlier answer has caused
		}
		var host netip.Addr
		if info != nil {
			host, _ = netip.AddrFromSlice(info.Dst)
		}
		if s := r.session(peers{client.AddrPort(), host}); s != nil {
			r.touch(s)
			_, _ = s.server.Write(buffer[:n]) // datagrams may get lost
		}
	}
}

// awaitDatagram blocks until a read of the socket would return, and leaves the datagram there.
func awaitDatagram(socket syscall.Conn) error {
	raw, err := socket.SyscallConn()
	if err != nil {
		return err
	}
	return raw.Read(func(fd uintptr) bool {
		_, _, err := syscall.Recvfrom(int(fd), make([]byte, 1), syscall.MSG_PEEK|syscall.MSG_DONTWAIT) //nolint:gosec // a descriptor
		return !errors.Is(err, syscall.EAGAIN)
	})
}

// session returns the session of a client. It creates one if there is none, or if the endpoint
// has left the pool. It returns nil if it has no endpoint to offer.
func (r *relay) session(of peers) *session {
	r.owner.mu.Lock()
	defer r.owner.mu.Unlock()
	if r.turns == nil { // closed
		return nil
	}
	if s := r.sessions[of]; s != nil && s.endpoint.ctx.Err() == nil {
		return s
	}
	delete(r.sessions, of)
	e := r.turns.next(nil)
	if e == nil {
		return nil
	}
	if len(r.sessions) >= maxSessions {
		r.evict()
	}
	server, err := net.DialUDP("udp", nil, net.UDPAddrFromAddrPort(e.addr))
	if err != nil {
		r.owner.log.Debug("cannot reach endpoint", "addr", e.addr.String(), "err", err)
		return nil
	}
	s := &session{server: server, endpoint: e}
	r.sessions[of] = s
	r.owner.spawn(func() { r.answer(of, s) })
	return s
}

// evict ends the session that has been idle longest; the caller holds the server's lock.
func (r *relay) evict() {
	var idlest peers
	least := uint64(math.MaxUint64)
	for of, s := range r.sessions {
		if used := s.used.Load(); used < least {
			idlest, least = of, used
		}
	}
	r.sessions[idlest].server.Close()
	delete(r.sessions, idlest)
}

// answer sends the endpoint's datagrams to the client until the session is idle, the endpoint
// leaves the pool, or nothing listens on its port.
func (r *relay) answer(to peers, s *session) {
	stop := context.AfterFunc(s.endpoint.ctx, func() { s.server.Close() })
	defer func() {
		stop()
		s.server.Close()
		r.owner.mu.Lock()
		defer r.owner.mu.Unlock()
		if r.sessions[to] == s {
			delete(r.sessions, to)
		}
	}()
	client, source := net.UDPAddrFromAddrPort(to.client), &ipv6.ControlMessage{Src: to.host.AsSlice()}
	buffer := make([]byte, maxDatagram)
	for {
		n, err := s.server.Read(buffer)
		if err != nil {
			return
		}
		r.touch(s)
		_, _ = r.conn.WriteTo(buffer[:n], source, client) // datagrams may get lost
	}
}
