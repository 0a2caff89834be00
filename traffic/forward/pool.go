// SPDX-License-Identifier: BSD-2-Clause

package forward

import (
	"context"
	"net/netip"
	"slices"

	"satld/traffic/redirect"
)

// pool is a published port with its endpoints. The Forwarder's lock guards it.
type pool struct {
	key       redirect.Key
	given     redirect.Pool // to set
	wanted    uint64        // the number of the last Apply that had it
	endpoints []*endpoint
	turn      int  // index of the next endpoint
	proxied   bool // by the last Apply: no packet filter redirects the port for other hosts
	// public is set if the port is served to all clients, not only to the host. It still is
	// after the port is no longer proxied, until the next Apply: by then the packet filter
	// redirects it.
	public bool
	// private is set if the port is served on loopback addresses only. It leads into an internal
	// network, and no redirect would keep other hosts from a listener on another address.
	private bool
}

// endpoint is an address in a pool. Its context ends when it leaves the pool, and
// with it each attempt to connect to it.
type endpoint struct {
	addr   netip.AddrPort
	header bool // it expects a PROXY protocol header
	ctx    context.Context
	cancel context.CancelFunc
}

// holds reports whether set would change nothing.
func (p *pool) holds(to redirect.Pool) bool { return p.public == p.proxied && p.given.Equal(to) }

// set makes the pool hold exactly the endpoints of to, which is normalised. Those that stay keep their
// place. proxied says that no packet filter redirects the port for other hosts.
func (p *pool) set(to redirect.Pool, proxied bool) {
	p.given, p.proxied, p.public = to, proxied, proxied || p.proxied
	header := func(a netip.AddrPort) bool { return to.ProxyProtocol && !has(to.Plain, a) }
	var now []*endpoint
	stays := make(map[netip.AddrPort]bool)
	for _, e := range p.endpoints {
		if has(to.Endpoints, e.addr) && e.header == header(e.addr) {
			now, stays[e.addr] = append(now, e), true
		} else {
			e.cancel()
		}
	}
	for _, a := range to.Endpoints {
		if !stays[a] {
			e := &endpoint{addr: a, header: header(a)}
			e.ctx, e.cancel = context.WithCancel(context.Background())
			now = append(now, e)
		}
	}
	p.endpoints = now
}

func has(sorted []netip.AddrPort, a netip.AddrPort) bool {
	_, found := slices.BinarySearchFunc(sorted, a, netip.AddrPort.Compare)
	return found
}

// next returns the endpoints in turn, except those that were tried. It returns nil if none is left.
func (p *pool) next(tried []*endpoint) *endpoint {
	for range p.endpoints {
		e := p.endpoints[p.turn%len(p.endpoints)]
		p.turn = (p.turn + 1) % len(p.endpoints)
		if !slices.Contains(tried, e) {
			return e
		}
	}
	return nil
}
