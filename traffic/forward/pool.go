// SPDX-License-Identifier: BSD-2-Clause

package forward

import (
	"slices"

	"satld/traffic/redirect"
)

// pool is a published port with its endpoints. The Forwarder's lock guards it.
type pool struct {
	key     redirect.Key
	given   redirect.Pool // to set
	proxied bool          // by the last Apply: no packet filter redirects the port for other hosts
	// public is set if the port is served to all clients, not only to the host. It still is
	// after the port is no longer proxied, until the next Apply: by then the packet filter
	// redirects it.
	public bool
	// private is set if the port is served on loopback addresses only. It leads into an internal
	// network, and no redirect would keep other hosts from a listener on another address.
	private bool
}

// set replaces the pool by one of normalised rules, and reports whether that makes a difference.
func (p *pool) set(to redirect.Pool, rules redirect.Rules) (changed bool) {
	private := to.Proxied() && rules.Internal(to)
	if p.given.Equal(to) && p.private == private {
		return false
	}
	proxied := to.Proxied() && !private
	p.public = proxied || p.proxied && len(to.Endpoints) > 0
	p.given, p.proxied, p.private = to, proxied, private
	return true
}

// setPools replaces the pools by those of rules, and returns the ports whose sockets may have to change, some of
// them repeatedly. The urgent ones are about to lose their redirect in the packet filter, while they have clients.
// The caller holds the lock.
func (f *Forwarder) setPools(rules redirect.Rules) (changed, urgent []number) {
	for n := range f.unfinished {
		if p := f.ports[n]; p != nil {
			for _, own := range p.pools {
				own.public = own.proxied
			}
			changed = append(changed, n)
		}
	}
	f.unfinished = make(map[number]bool)
	rules = redirect.Rules{Pools: rules.Pools, Subnets: rules.Subnets}.Normalise()
	was, is := redirect.Differing(f.rules, rules)
	for _, old := range was.Pools {
		_, stays := slices.BinarySearchFunc(is.Pools, old, redirect.Pool.Compare)
		if k := old.Key(); !stays && f.forwards(k) {
			f.port(numberOf(k)).removePool(k)
			changed = append(changed, numberOf(k))
		}
	}
	if !slices.Equal(f.rules.Subnets, rules.Subnets) {
		is.Pools = rules.Pools // any of them may lead into an internal network now
		changed = append(changed, number{"tcp", dnsPort}, number{"udp", dnsPort})
	}
	f.rules = rules
	for _, to := range is.Pools {
		k := to.Key()
		if !f.forwards(k) {
			continue
		}
		p := f.port(numberOf(k))
		own := p.pool(k)
		if own == nil {
			own = &pool{key: k}
			p.pools = append(p.pools, own)
		}
		wasRedirected := len(own.given.Endpoints) > 0 && !own.proxied
		if !own.set(to, rules) {
			continue
		}
		if own.public && !own.proxied {
			f.unfinished[p.number] = true
		}
		if wasRedirected && own.proxied {
			urgent = append(urgent, p.number)
		} else {
			changed = append(changed, p.number)
		}
	}
	return changed, urgent
}

// forwards reports whether a pool can have sockets. UDP over IPv4 gets one only where nothing else would serve it, so
// that a published port 53 leaves 127.0.0.1 to the host's own resolver.
func (f *Forwarder) forwards(k redirect.Key) bool {
	if k.IPv6() && f.cfg.NoIPv6 {
		return false
	}
	return k.Proto == "tcp" || k.Proto == "udp" && (k.IPv6() || k.HostIP.IsLoopback())
}
