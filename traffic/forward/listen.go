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

const dnsPort = 53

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

// places returns the addresses on which to listen for a port, and for which pool. On an address, a port that is published
// there has precedence over one that is published on every address.
func (f *Forwarder) places(p *port) map[netip.Addr]*pool {
	if !p.container().IsValid() {
		return nil
	}
	out := make(map[netip.Addr]*pool)
	for _, anyHost := range []bool{true, false} {
		for _, own := range p.pools {
			if own.key.AnyHost() != anyHost {
				continue
			}
			for _, a := range f.addrsOf(own) {
				if f.cfg.Yields == nil || !f.cfg.Yields(p.proto, p.place(a).AddrPort) {
					out[a] = own
				}
			}
		}
	}
	// Last, because an empty pool for one address hides the pool for every address.
	maps.DeleteFunc(out, func(_ netip.Addr, own *pool) bool { return len(own.given.Endpoints) == 0 })
	for a := range p.sockets {
		// A socket on one address stays beside that on all, because closing it would reset the connections in its queue.
		all := p.place(a).key().OnAnyHost().HostIP
		if out[a] == nil && out[all] != nil {
			out[a] = out[all]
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
	return port == dnsPort && slices.ContainsFunc(f.rules.Subnets, func(s redirect.Subnet) bool { return s.Gateway() == a })
}

// listen opens, updates and closes the sockets on some ports as the pools require; the caller holds the lock.
// Before the first Apply, it keeps those of the last daemon.
func (f *Forwarder) listen(ports []number) {
	if f.closed || !f.applied {
		return
	}
	var changes []message
	for _, n := range ports {
		p := f.ports[n]
		if p == nil {
			continue
		}
		changes, p.queued = append(changes, f.updateSockets(p)...), false
		if p.unused() {
			delete(f.ports, n)
		}
	}
	if len(changes) > 0 {
		f.tell(changes...)
	}
}

// updateSockets is listen for one port. It returns what the server must be told.
func (f *Forwarder) updateSockets(p *port) (changes []message) {
	wanted := f.places(p)
	maps.DeleteFunc(p.failures, func(a netip.Addr, _ error) bool { return wanted[a] == nil })
	for a, own := range wanted {
		at := p.place(a)
		if p.sockets[a] == nil {
			fd, err := f.bindBeside(p, at)
			if err != nil {
				f.fail(p, at, err)
				continue
			}
			p.addSocket(a, &socket{fd: fd})
		}
		if p.failures[a] != nil {
			f.log.Info("serving published port on this address again", "addr", at.String())
			delete(p.failures, a)
		}
		if s := p.sockets[a]; !s.pool.Equal(own.given) {
			s.pool = own.given
			changes = append(changes, serveMessage(at, *s))
		}
	}
	// Last, because a new socket may take over the clients of an old one.
	for a, s := range p.sockets {
		if wanted[a] == nil {
			s.close()
			delete(p.sockets, a)
			changes = append(changes, message{kind: kindStop, Proto: p.proto, Addr: p.place(a).AddrPort})
		}
	}
	return changes
}

// fail records why a place is not served; the caller holds the lock.
func (f *Forwarder) fail(p *port, at place, err error) {
	before := p.failures[at.Addr()]
	if isNew := before == nil || before.Error() != err.Error(); isNew && !p.elsewhere(at, err) {
		f.log.Warn(warning(at, err))
	}
	if p.failures == nil {
		p.failures = make(map[netip.Addr]error)
	}
	p.failures[at.Addr()], f.unfinished[p.number] = err, true
}

// elsewhere reports whether a bind has failed because a port is published on an address that the host lacks. In a
// cluster, all nodes but one do.
func (p *port) elsewhere(at place, err error) bool {
	return errors.Is(err, syscall.EADDRNOTAVAIL) && !at.Addr().IsLoopback() && p.pool(at.key()) != nil
}

// warning explains why a published port is not served.
func warning(at place, err error) string {
	if errors.Is(err, syscall.EADDRINUSE) {
		return fmt.Sprintf("%s is in use by another program, or by a container on the host's network: connections to it do not reach the service that publishes port %d; retrying", at, at.Port())
	}
	return fmt.Sprintf("cannot serve published port %d on %s: %v; retrying", at.Port(), at.Addr(), err)
}
