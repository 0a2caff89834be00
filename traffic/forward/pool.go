// SPDX-License-Identifier: BSD-2-Clause

package forward

import (
	"satld/traffic/redirect"
)

// pool is a published port with its endpoints. The Forwarder's lock guards it.
type pool struct {
	key     redirect.Key
	given   redirect.Pool // to set
	wanted  uint64        // the number of the last Apply that had it
	proxied bool          // by the last Apply: no packet filter redirects the port for other hosts
	// public is set if the port is served to all clients, not only to the host. It still is
	// after the port is no longer proxied, until the next Apply: by then the packet filter
	// redirects it.
	public bool
	// private is set if the port is served on loopback addresses only. It leads into an internal
	// network, and no redirect would keep other hosts from a listener on another address.
	private bool
	// postponed is set while the port waits for Run to bind its sockets.
	postponed bool
}

// holds reports whether set would change nothing.
func (p *pool) holds(to redirect.Pool) bool { return p.public == p.proxied && p.given.Equal(to) }

// set replaces the pool by to, which is normalised. proxied says that no packet filter redirects the port for other hosts.
func (p *pool) set(to redirect.Pool, proxied bool) {
	p.given, p.proxied, p.public = to, proxied, proxied || p.proxied
	p.postponed = p.postponed && len(to.Endpoints) > 0
}
