// SPDX-License-Identifier: BSD-2-Clause

// Package sockets samples the sockets of a network stack: a namespace on Linux, a VNET jail on
// FreeBSD. It also keeps the packet filters from cutting a TCP connection that is about to be established.
package sockets

import (
	"cmp"
	"errors"
	"net/netip"
	"slices"
	"time"
)

// Sample is the state of a network stack at one moment.
type Sample struct {
	// Conns are the TCP connections to other stacks.
	Conns []Conn
	// Listeners are the addresses that TCP sockets listen on, by port. An address is invalid or unspecified
	// for all addresses.
	Listeners []netip.AddrPort
	// Accepted counts the TCP connections that the stack has accepted so far. It is 0 if no TCP
	// socket listens for other stacks.
	Accepted uint64
	// Opened counts the TCP connections that the stack has opened so far. It is 0 like Accepted.
	Opened int64
	// Datagrams counts the UDP datagrams that it has received so far. It is 0 if it has no UDP
	// server, so that answers to its own queries do not look like clients.
	Datagrams uint64
}

// Conn is a TCP connection. Within this package it is any socket; one that is not connected has the remote port 0.
type Conn struct {
	Local, Remote netip.AddrPort
	Inbound       bool          // a listener of the stack has accepted it
	Closed        bool          // it only waits for late packets
	Unsent        int           // bytes that the other end has not acknowledged
	Unread        int           // bytes that the container has not read
	Idle          time.Duration // since data passed or it was closed; on FreeBSD since any packet arrived
	// Unanswered means that the last data came from the other end. FreeBSD does not tell.
	Unanswered bool
	// Tied means that it may have: both ends sent their last data in the same tick of the kernel's clock.
	Tied bool
	// Asked is the time since the other end sent data, or negative if the system does not tell.
	Asked time.Duration

	// Connecting means that the stack waits for the other end to accept it, and Awaiting that it sent the last data. FreeBSD tells neither.
	Connecting, Awaiting bool

	// cookie tells it from other sockets with its addresses.
	cookie [2]uint32 //nolint:unused // only Linux has one
}

// Sending reports whether the stack has data that it has not delivered yet.
func (s Sample) Sending() bool {
	return slices.ContainsFunc(s.Conns, func(c Conn) bool { return c.Unsent > 0 })
}

// Ports tells on which TCP ports a container listens for other stacks. It is cheap enough to be asked
// every second, and starts no process.
type Ports interface {
	// Listening returns the ports, in no order. If all those in expected are among them, it may leave out others.
	Listening(expected []uint16) ([]uint16, error)
	Close() error
}

// hasAll reports whether something is expected, and ports has all of it.
func hasAll(ports, expected []uint16) bool {
	return len(expected) > 0 && !slices.ContainsFunc(expected, func(p uint16) bool { return !slices.Contains(ports, p) })
}

// serves reports whether the socket is open to any peer in other stacks.
func (c Conn) serves() bool { return c.Remote.Port() == 0 && !c.Local.Addr().IsLoopback() }

// connections returns the connections to other stacks among TCP sockets, and whether any socket
// listens for more.
func connections(tcp []Conn) (conns []Conn, listens bool) {
	listeners := make(map[uint16]bool)
	for _, s := range tcp {
		if s.serves() {
			listeners[s.Local.Port()] = true
		}
	}
	for _, s := range tcp {
		if peer := s.Remote.Addr(); s.Remote.Port() != 0 && !peer.IsLoopback() && peer != s.Local.Addr() {
			s.Inbound = listeners[s.Local.Port()]
			conns = append(conns, s)
		}
	}
	return conns, len(listeners) > 0
}

// listeners returns the addresses of the TCP sockets that listen, by port.
func listeners(tcp []Conn) (all []netip.AddrPort) {
	for _, s := range tcp {
		if s.Remote.Port() == 0 && s.Local.Port() != 0 {
			all = append(all, s.Local)
		}
	}
	slices.SortFunc(all, func(a, b netip.AddrPort) int { return cmp.Or(cmp.Compare(a.Port(), b.Port()), a.Compare(b)) })
	return all
}

// hasServer reports whether any of the UDP sockets belongs to a server. Clients need not connect
// their sockets either, but the system gives them ports from firstEphemeral on.
func hasServer(udp []Conn, firstEphemeral uint16) bool {
	return slices.ContainsFunc(udp, func(s Conn) bool {
		return s.serves() && s.Local.Port() != 0 && s.Local.Port() < firstEphemeral
	})
}

// ErrCannotDrop means that a Linux kernel cannot reset connections.
var ErrCannotDrop = errors.New("the kernel lacks CONFIG_INET_DIAG_DESTROY")
