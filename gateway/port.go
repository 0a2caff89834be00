// SPDX-License-Identifier: BSD-2-Clause

package gateway

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"syscall"
	"time"

	"satld/internal/host/platform"
	"satld/internal/model/nodefault"
)

const (
	// Once another program has had a port for neighbourAfter, the gateway takes it only after it has been free for
	// vacantAfter. That program may only be restarting.
	neighbourAfter = 2 * time.Second
	vacantAfter    = 5 * time.Second
	// portRetry is the time between two looks at a port that the gateway cannot have.
	portRetry = 250 * time.Millisecond
)

// port is the gateway's port for HTTP or HTTPS. The daemon keeps its sockets open, so that clients wait while one
// gateway follows another.
type port struct {
	tls   bool
	addrs []netip.AddrPort // none if it is off
	fault nodefault.Label

	sockets []int // one for each address, or none

	err                 error  // why it has no sockets
	publisher           string // the service that has kept it from them
	clearing            bool   // its tasks are stopping
	busySince, lastBusy time.Time
}

// newPort returns a port without sockets. An unspecified address stands for those of both families.
func newPort(addr netip.AddrPort, tls bool, fault nodefault.Label) *port {
	p := &port{tls: tls, fault: fault}
	switch {
	case !addr.IsValid():
	case !addr.Addr().IsUnspecified():
		p.addrs = []netip.AddrPort{addr}
	default:
		p.addrs = []netip.AddrPort{netip.AddrPortFrom(netip.IPv4Unspecified(), addr.Port())}
		if platform.IPv6() {
			p.addrs = append(p.addrs, netip.AddrPortFrom(netip.IPv6Unspecified(), addr.Port()))
		}
	}
	return p
}

// adopt takes over its sockets from those of a running gateway, if that has them all.
func (p *port) adopt(listeners []listener, sockets []int) error {
	if p.sockets != nil || len(listeners) != len(sockets) {
		return nil
	}
	for _, addr := range p.addrs {
		i := slices.IndexFunc(listeners, func(l listener) bool { return l.Addr == addr })
		if i < 0 {
			p.close()
			return nil
		}
		fd, err := duplicate(sockets[i])
		if err != nil {
			p.close()
			return err
		}
		p.sockets = append(p.sockets, fd)
	}
	return nil
}

func (p *port) close() {
	closeSockets(p.sockets)
	p.sockets = nil
}

// release gives up the port, and forgets who else has had it.
func (p *port) release() {
	p.close()
	p.err, p.publisher, p.busySince, p.lastBusy = nil, "", time.Time{}, time.Time{}
}

// claim listens on the port unless that takes it from another program or a service.
func (p *port) claim(table Table, now time.Time) {
	if len(p.addrs) == 0 {
		return
	}
	name, stopping := table.Publisher(p.addrs[0])
	if p.clearing = stopping; name != "" {
		p.close()
		p.publisher = name
		p.block(fmt.Errorf("service %s publishes port %d", name, p.addrs[0].Port()), now)
		return
	}
	if p.publisher != "" && !table.HasService(p.publisher) {
		p.release() // it will not return
	}
	if p.sockets != nil {
		return
	}
	if err := p.listen(); err != nil {
		p.block(err, now)
		return
	}
	if p.lastBusy.Sub(p.busySince) >= neighbourAfter && now.Sub(p.lastBusy) < vacantAfter {
		p.close()
		return
	}
	p.err, p.publisher, p.busySince, p.lastBusy = nil, "", time.Time{}, time.Time{}
}

func (p *port) block(err error, now time.Time) {
	p.err, p.lastBusy = err, now
	if p.busySince.IsZero() {
		p.busySince = now
	}
}

// listen opens all sockets or none, because a site must not lead to another program over IPv4 than over IPv6.
func (p *port) listen() error {
	for _, addr := range p.addrs {
		fd, err := listenOn(addr)
		if err != nil {
			p.close()
			return explain(addr, err)
		}
		p.sockets = append(p.sockets, fd)
	}
	return nil
}

func explain(addr netip.AddrPort, err error) error {
	if errors.Is(err, syscall.EADDRINUSE) {
		return fmt.Errorf("another program listens on port %d", addr.Port())
	}
	return err
}

func listenOn(addr netip.AddrPort) (fd int, err error) {
	network := "tcp4"
	if addr.Addr().Is6() {
		network = "tcp6"
	}
	var config net.ListenConfig
	config.SetMultipathTCP(false)
	l, err := config.Listen(context.Background(), network, addr.String())
	if err != nil {
		return -1, err
	}
	defer l.Close()
	raw, err := l.(*net.TCPListener).SyscallConn()
	if err != nil {
		return -1, err
	}
	if failure := raw.Control(func(socket uintptr) { fd, err = duplicate(int(socket)) }); failure != nil {
		return -1, failure
	}
	return fd, err
}

// problem returns why the gateway lacks the port. A brief conflict, as with the sockets of a service that has just ended, is none.
func (p *port) problem() error {
	if p.clearing || p.lastBusy.Sub(p.busySince) < neighbourAfter {
		return nil
	}
	return p.err
}
