// SPDX-License-Identifier: BSD-2-Clause

package forward

import (
	"cmp"
	"net/netip"
	"slices"

	"satld/traffic/redirect"
)

// number is a port number of one protocol, on all addresses.
type number struct {
	proto     string
	published uint16
}

func numberOf(k redirect.Key) number { return number{k.Proto, k.Published} }

func (n number) compare(o number) int {
	if n.proto != o.proto {
		return cmp.Compare(n.proto, o.proto)
	}
	return cmp.Compare(n.published, o.published)
}

// port is all that a Forwarder has on one number. No other port affects it, so the work for a change
// does not grow with the ports of other services. The Forwarder's lock guards it.
type port struct {
	number
	pools    []*pool
	sockets  map[netip.Addr]*socket
	failures map[netip.Addr]error // why there is no socket
	queued   bool                 // it is in the backlog, and its sockets may be outdated
}

// port returns the port with a number, which it adds if there is none. The caller holds the lock.
func (f *Forwarder) port(n number) *port {
	if f.ports[n] == nil {
		f.ports[n] = &port{number: n}
	}
	return f.ports[n]
}

func (p *port) place(a netip.Addr) place { return place{p.proto, netip.AddrPortFrom(a, p.published)} }

// pool returns the pool with a key, or nil.
func (p *port) pool(k redirect.Key) *pool {
	for _, own := range p.pools {
		if own.key == k {
			return own
		}
	}
	return nil
}

func (p *port) removePool(k redirect.Key) {
	p.pools = slices.DeleteFunc(p.pools, func(own *pool) bool { return own.key == k })
}

func (p *port) addSocket(a netip.Addr, s *socket) {
	if p.sockets == nil {
		p.sockets = make(map[netip.Addr]*socket)
	}
	p.sockets[a] = s
}

func (p *port) unused() bool { return len(p.pools)+len(p.sockets)+len(p.failures) == 0 }

// container returns the address of an endpoint that the port has, or still leads to. It is invalid if there is none.
// The ports of one service have the same.
func (p *port) container() netip.Addr {
	for _, own := range p.pools {
		if len(own.given.Endpoints) > 0 {
			return own.given.Endpoints[0].Addr()
		}
	}
	var least netip.Addr // the order of a map would split a range
	for _, s := range p.sockets {
		for _, e := range s.pool.Endpoints {
			if !least.IsValid() || e.Addr().Less(least) {
				least = e.Addr()
			}
		}
	}
	return least
}
