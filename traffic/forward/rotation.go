// SPDX-License-Identifier: BSD-2-Clause

package forward

import (
	"context"
	"net/netip"
	"slices"

	"satld/traffic/redirect"
)

// rotation hands out the endpoints of a pool in turn. The server's lock guards it.
type rotation struct {
	pool      redirect.Pool
	endpoints []*endpoint
	turn      int // index of the next endpoint
}

// endpoint is an address in a pool. Its context ends when it leaves the pool, and
// with it each attempt to connect to it.
type endpoint struct {
	addr   netip.AddrPort
	header bool // it expects a PROXY protocol header
	ctx    context.Context
	cancel context.CancelFunc
}

// set makes the rotation hold exactly the endpoints of to, which is normalised. Those that stay keep their place.
func (r *rotation) set(to redirect.Pool) {
	r.pool = to
	header := func(a netip.AddrPort) bool { return to.ProxyProtocol && !has(to.Plain, a) }
	var now []*endpoint
	stays := make(map[netip.AddrPort]bool)
	for _, e := range r.endpoints {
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
	r.endpoints = now
}

func has(sorted []netip.AddrPort, a netip.AddrPort) bool {
	_, found := slices.BinarySearchFunc(sorted, a, netip.AddrPort.Compare)
	return found
}

// next returns the endpoints in turn, except those that were tried. It returns nil if none is left.
func (r *rotation) next(tried []*endpoint) *endpoint {
	for range r.endpoints {
		e := r.endpoints[r.turn%len(r.endpoints)]
		r.turn = (r.turn + 1) % len(r.endpoints)
		if !slices.Contains(tried, e) {
			return e
		}
	}
	return nil
}
