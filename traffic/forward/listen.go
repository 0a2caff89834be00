// SPDX-License-Identifier: BSD-2-Clause

package forward

import (
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"syscall"

	"golang.org/x/sys/unix"

	"satld/traffic/redirect"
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

func (at place) key() redirect.Key {
	return redirect.Key{Proto: at.proto, HostIP: at.Addr(), Published: at.Port()}
}

// socket is a bound socket, and the pool for what arrives there. It is no os.File, which would wake
// the daemon for each connection.
type socket struct {
	fd   int
	pool redirect.Pool
}

func (s socket) close() { unix.Close(s.fd) }

func allPorts(uint16) bool { return true }

// forwardable reports whether a pool can have sockets. UDP over IPv4 gets one only where nothing else would serve it, so
// that a published port 53 leaves 127.0.0.1 to the host's own resolver.
func forwardable(k redirect.Key) bool {
	return k.Proto == "tcp" || k.Proto == "udp" && (k.IPv6() || k.HostIP.IsLoopback())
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
				if at := netip.AddrPortFrom(a, p.key.Published); f.cfg.Yields == nil || !f.cfg.Yields(p.key.Proto, at) {
					out[place{p.key.Proto, at}] = p
				}
			}
		}
	}
	// Last, because an empty pool for one address hides the pool for every address.
	maps.DeleteFunc(out, func(_ place, p *pool) bool { return len(p.given.Endpoints) == 0 })
	for at := range f.sockets {
		// A socket on one address stays beside that on all, because closing it would reset the connections in its queue.
		all := place{at.proto, netip.AddrPortFrom(at.key().OnAnyHost().HostIP, at.Port())}
		if out[at] == nil && out[all] != nil {
			out[at] = out[all]
		}
	}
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
		if a.Is6() == p.key.IPv6() && (p.key.AnyHost() && !f.resolves(a, p.key.Published) || a == p.key.HostIP) && (!p.private || a.IsLoopback()) {
			out = append(out, a)
		}
	}
	if ip := p.key.HostIP; ip.IsLoopback() && !slices.Contains(out, ip) {
		out = append(out, ip) // such as 127.0.0.2
	}
	return out
}

// resolves reports whether satld's own resolver has a port on an address, as it does on the gateways of the networks.
func (f *Forwarder) resolves(a netip.Addr, port uint16) bool {
	const dns = 53
	return port == dns && slices.ContainsFunc(f.subnets, func(s redirect.Subnet) bool { return s.Gateway() == a })
}

// listen opens, updates and closes the sockets on some ports as the pools require; the caller holds the lock.
// Before the first Apply, it keeps those of the last daemon.
func (f *Forwarder) listen(ports func(uint16) bool) {
	if f.closed || f.applies == 0 {
		return
	}
	wanted := f.places(ports)
	var stops, serves []message
	maps.DeleteFunc(f.failures, func(at place, _ error) bool { return ports(at.Port()) && wanted[at] == nil })
	for at, p := range wanted {
		s, bound := f.sockets[at]
		if !bound && p.postponed {
			continue
		}
		if !bound {
			var err error
			if s.fd, err = f.bindBeside(at); err != nil {
				f.fail(at, err)
				continue
			}
		}
		if f.failures[at] != nil {
			f.log.Info("serving published port on this address again", "addr", at.String())
			delete(f.failures, at)
		}
		if !s.pool.Equal(p.given) {
			s.pool = p.given
			f.sockets[at] = s
			serves = append(serves, serveMessage(at, s))
		}
	}
	// Last, because a new socket may take over the clients of an old one.
	for at, s := range f.sockets {
		if ports(at.Port()) && wanted[at] == nil {
			s.close()
			delete(f.sockets, at)
			stops = append(stops, message{kind: kindStop, Proto: at.proto, Addr: at.AddrPort})
		}
	}
	if changes := append(serves, stops...); len(changes) > 0 {
		f.tell(changes...)
	}
}

// fail records why a place is not served; the caller holds the lock.
func (f *Forwarder) fail(at place, err error) {
	if isNew := f.failures[at] == nil || f.failures[at].Error() != err.Error(); isNew && !f.elsewhere(at, err) {
		f.log.Warn(warning(at, err))
	}
	f.failures[at] = err
}

// elsewhere reports whether a bind has failed because a port is published on an address that the host lacks. In a
// cluster, all nodes but one do. The caller holds the lock.
func (f *Forwarder) elsewhere(at place, err error) bool {
	return errors.Is(err, syscall.EADDRNOTAVAIL) && !at.Addr().IsLoopback() && f.pools[at.key()] != nil
}

// warning explains why a published port is not served.
func warning(at place, err error) string {
	if errors.Is(err, syscall.EADDRINUSE) {
		return fmt.Sprintf("%s is in use by another program, or by a container on the host's network: connections to it do not reach the service that publishes port %d; retrying", at, at.Port())
	}
	return fmt.Sprintf("cannot serve published port %d on %s: %v; retrying", at.Port(), at.Addr(), err)
}
