// SPDX-License-Identifier: BSD-2-Clause

// Package memnet is a TCP network in memory, for tests in virtual time. A broken link delays data
// until it is repaired, as retransmissions do, and reports no error.
package memnet

import (
	"context"
	"math/rand/v2"
	"net"
	"net/netip"
	"sync"
	"syscall"
	"time"
)

// Network connects hosts. A host is known by its first address, also after SetAddr.
type Network struct {
	mu        sync.Mutex // guards all processes and connections too
	random    *rand.Rand
	latency   time.Duration
	cuts      map[[2]netip.Addr]int
	listeners map[netip.AddrPort]*listener // by host and port
	moved     map[netip.Addr]netip.Addr    // the addresses that SetAddr has given to hosts
	conns     map[*conn]bool
}

// New returns a network whose connections have latencies of up to most, which follow from the seed.
func New(seed uint64, most time.Duration) *Network {
	return &Network{
		random: rand.New(rand.NewPCG(seed, 0)), latency: most, moved: map[netip.Addr]netip.Addr{},
		cuts: map[[2]netip.Addr]int{}, listeners: map[netip.AddrPort]*listener{}, conns: map[*conn]bool{},
	}
}

// Cut breaks the link between two hosts until repair is called. Cuts may overlap.
func (n *Network) Cut(a, b netip.Addr) (repair func()) {
	add := func(d int) {
		n.change(func() { n.cuts[[2]netip.Addr{a, b}] += d; n.cuts[[2]netip.Addr{b, a}] += d })
	}
	add(1)
	return func() { add(-1) }
}

// Linked reports whether packets pass between two hosts.
func (n *Network) Linked(a, b netip.Addr) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.linked(a, b)
}

func (n *Network) linked(a, b netip.Addr) bool { return a == b || n.cuts[[2]netip.Addr{a, b}] == 0 }

// change calls f with the lock held, and wakes all readers.
func (n *Network) change(f func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	f()
	for c := range n.conns {
		c.changed.Broadcast()
	}
}

// Process owns sockets on a host.
type Process struct {
	net           *Network
	host          netip.Addr
	frozen, ended bool
}

// Process returns a new process on a host.
func (n *Network) Process(host netip.Addr) *Process { return &Process{net: n, host: host} }

// Freeze stops or resumes the data from and to the process. Its host still accepts connections.
func (p *Process) Freeze(frozen bool) { p.net.change(func() { p.frozen = frozen }) }

// End closes the sockets of the process, and drops the data that it has not delivered.
func (p *Process) End() { p.net.change(func() { p.ended, p.frozen = true, false }) }

// Listen opens a port, on all addresses of the host.
func (p *Process) Listen(addr string) (net.Listener, error) {
	at, err := netip.ParseAddrPort(addr)
	if err != nil {
		return nil, err
	}
	p.net.mu.Lock()
	defer p.net.mu.Unlock()
	port := netip.AddrPortFrom(p.host, at.Port())
	if p.net.listeners[port].open() {
		return nil, syscall.EADDRINUSE
	}
	l := &listener{owner: p, addr: at, changed: sync.NewCond(&p.net.mu)}
	p.net.listeners[port] = l
	return l, nil
}

// Dial connects to a port. Over a broken link, and while no host has the address, it retries each second.
func (p *Process) Dial(ctx context.Context, addr string) (net.Conn, error) {
	to, err := netip.ParseAddrPort(addr)
	if err != nil {
		return nil, err
	}
	for wait := time.Millisecond; ; wait = time.Second {
		select {
		case <-ctx.Done():
			return nil, ctx.Err()
		case <-time.After(wait):
		}
		if host, ok := p.route(to.Addr()); ok {
			return p.connect(host, to)
		}
	}
}

func (p *Process) connect(host netip.Addr, to netip.AddrPort) (net.Conn, error) {
	n := p.net
	n.mu.Lock()
	defer n.mu.Unlock()
	l := n.listeners[netip.AddrPortFrom(host, to.Port())]
	if p.ended || !l.open() {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Addr: net.TCPAddrFromAddrPort(to), Err: syscall.ECONNREFUSED}
	}
	latency := time.Duration(n.random.Float64() * float64(n.latency))
	from := netip.AddrPortFrom(p.source(to.Addr()), uint16(32768+n.random.IntN(28000)))
	client, server := newConn(p, from, latency), newConn(l.owner, to, latency)
	client.peer, server.peer = server, client
	l.backlog = append(l.backlog, server)
	l.changed.Broadcast()
	return client, nil
}

type listener struct {
	owner   *Process
	addr    netip.AddrPort
	changed *sync.Cond
	backlog []*conn
	closed  bool
}

func (l *listener) open() bool { return l != nil && !l.closed && !l.owner.ended }

func (l *listener) Accept() (net.Conn, error) {
	l.changed.L.Lock()
	defer l.changed.L.Unlock()
	for len(l.backlog) == 0 {
		if l.closed {
			return nil, net.ErrClosed
		}
		l.changed.Wait()
	}
	c := l.backlog[0]
	l.backlog = l.backlog[1:]
	return c, nil
}

func (l *listener) Close() error {
	l.changed.L.Lock()
	defer l.changed.L.Unlock()
	l.closed = true
	l.changed.Broadcast()
	return nil
}

func (l *listener) Addr() net.Addr { return net.TCPAddrFromAddrPort(l.addr) }
