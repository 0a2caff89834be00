// SPDX-License-Identifier: BSD-2-Clause

package forward

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/netip"
	"slices"
	"syscall"
)

var (
	loopback  = netip.AddrFrom4([4]byte{127, 0, 0, 1})
	loopback6 = netip.IPv6Loopback()
)

// place is where a published port is served.
type place struct {
	proto string
	netip.AddrPort
}

type listener struct {
	io.Closer // called with the Forwarder's lock
	pool      *pool
}

// places returns where to listen on some ports, and for which pool. On an address, a port that is published
// there has precedence over one that is published on every address.
func (f *Forwarder) places(ports func(uint16) bool) map[place]*pool {
	out := make(map[place]*pool)
	for _, anyHost := range []bool{true, false} {
		for _, p := range f.pools {
			if p.key.AnyHost() != anyHost || !ports(p.key.Published) {
				continue
			}
			for _, a := range f.addrsOf(p) {
				out[place{p.key.Proto, netip.AddrPortFrom(a, p.key.Published)}] = p
			}
		}
	}
	// Last, because an empty pool for one address hides the pool for every address.
	maps.DeleteFunc(out, func(_ place, p *pool) bool { return len(p.endpoints) == 0 })
	return out
}

// addrsOf returns the addresses on which a pool is served.
func (f *Forwarder) addrsOf(p *pool) (out []netip.Addr) {
	if p.public {
		return []netip.Addr{p.key.HostIP}
	}
	if !p.key.IPv6() && f.cfg.IPv4Redirected {
		return nil
	}
	for _, a := range append([]netip.Addr{loopback, loopback6}, f.addrs...) {
		if a.Is6() == p.key.IPv6() && (p.key.AnyHost() || a == p.key.HostIP) && (!p.private || a.IsLoopback()) {
			out = append(out, a)
		}
	}
	if ip := p.key.HostIP; ip.IsLoopback() && !slices.Contains(out, ip) {
		out = append(out, ip) // such as 127.0.0.2
	}
	return out
}

// listen opens and closes the listeners on some ports as the pools require; the caller holds the lock.
func (f *Forwarder) listen(ports func(uint16) bool) {
	if f.closed {
		return
	}
	wanted := f.places(ports)
	for at, l := range f.listeners {
		if ports(at.Port()) && wanted[at] != l.pool {
			l.Close()
			delete(f.listeners, at)
		}
	}
	maps.DeleteFunc(f.failures, func(at place, _ error) bool { return ports(at.Port()) && wanted[at] == nil })
	for at, p := range wanted {
		if f.listeners[at] != nil {
			continue
		}
		l, err := f.open(at, p)
		if err != nil {
			if f.failures[at] == nil || f.failures[at].Error() != err.Error() {
				f.log.Warn(warning(at, err))
			}
			f.failures[at] = err
			continue
		}
		if f.failures[at] != nil {
			f.log.Info("serving published port on this address again", "addr", at.String())
			delete(f.failures, at)
		}
		f.listeners[at] = &listener{Closer: l, pool: p}
	}
}

// open begins to serve a pool at a place.
func (f *Forwarder) open(at place, p *pool) (io.Closer, error) {
	if at.proto == "udp" {
		r, err := newRelay(f, at.AddrPort, p)
		if err != nil {
			return nil, err
		}
		f.wg.Go(r.run)
		return r, nil
	}
	network := "tcp4"
	if at.Addr().Is6() {
		network = "tcp6" // without IPv4, even on [::]
	}
	l, err := net.ListenTCP(network, net.TCPAddrFromAddrPort(at.AddrPort))
	if err != nil {
		return nil, err
	}
	f.wg.Go(func() { f.accept(l, p) })
	return l, nil
}

// warning explains why a published port is not served.
func warning(at place, err error) string {
	if errors.Is(err, syscall.EADDRINUSE) {
		return fmt.Sprintf("%s is in use by another program, or by a container on the host's network: connections to it do not reach the service that publishes port %d; retrying", at, at.Port())
	}
	return fmt.Sprintf("cannot serve published port %d on %s: %v; retrying", at.Port(), at.Addr(), err)
}
