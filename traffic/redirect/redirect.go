// SPDX-License-Identifier: BSD-2-Clause

// Package redirect defines what the packet filter of a node should hold: a pool
// of endpoints for each published port, virtual addresses, and the container networks.
// Package traffic computes it; nft, pf and forward apply it.
package redirect

import (
	"cmp"
	"fmt"
	"net/netip"
	"slices"
	"strings"
)

// Port is a published port: connections to Published on the host go to Target in
// a container.
type Port struct {
	Proto     string     // "tcp", "udp" or "sctp"
	HostIP    netip.Addr // invalid: every address of the host; 0.0.0.0 and ::: every one of that family
	Published uint16
	Target    uint16
	// ProxyProtocol is set if the container expects a PROXY protocol header at the start
	// of each connection. Only package forward can send it, not a packet filter. TCP only.
	ProxyProtocol bool `json:",omitempty"`
}

// Key returns the port's identity in IPv4, or in IPv6 if it is published on an IPv6 address.
func (p Port) Key() Key {
	k := Key{Proto: p.Proto, HostIP: p.HostIP.Unmap(), Published: p.Published}
	if !k.HostIP.IsValid() {
		k.HostIP = netip.IPv4Unspecified()
	}
	return k
}

// SortedPorts returns a copy in which the ports of a range follow each other. Docker's CLI shuffles them.
func SortedPorts(ports []Port) []Port {
	return slices.SortedStableFunc(slices.Values(ports), func(a, b Port) int { return a.Key().Compare(b.Key()) })
}

// Keys returns the port's identity in each address family in which it is published.
func (p Port) Keys() []Key {
	if p.HostIP.IsValid() {
		return []Key{p.Key()}
	}
	return []Key{
		{Proto: p.Proto, HostIP: netip.IPv4Unspecified(), Published: p.Published},
		{Proto: p.Proto, HostIP: netip.IPv6Unspecified(), Published: p.Published},
	}
}

// Key identifies a published port on the host's addresses of one family: there is one pool for
// each.
type Key struct {
	Proto     string
	HostIP    netip.Addr // 0.0.0.0 or ::: every address of that family
	Published uint16
}

// AnyHost reports whether the port is published on every address of its family.
func (k Key) AnyHost() bool { return !k.HostIP.IsValid() || k.HostIP.IsUnspecified() }

// OnAnyHost returns the key of the same port on every address of its family.
func (k Key) OnAnyHost() Key {
	if k.IPv6() {
		k.HostIP = netip.IPv6Unspecified()
	} else {
		k.HostIP = netip.IPv4Unspecified()
	}
	return k
}

// IPv6 reports whether clients connect to the port over IPv6.
func (k Key) IPv6() bool { return k.HostIP.Is6() }

// Overlaps reports whether two ports cannot be published at the same time.
func (k Key) Overlaps(o Key) bool {
	return k.Proto == o.Proto && k.Published == o.Published && k.IPv6() == o.IPv6() &&
		(k.AnyHost() || o.AnyHost() || k.HostIP == o.HostIP)
}

// String returns the key as logs show it: 8080/tcp, 192.0.2.1:8080/tcp or [::]:8080/tcp.
func (k Key) String() string {
	if k.AnyHost() && !k.IPv6() {
		return fmt.Sprintf("%d/%s", k.Published, k.Proto)
	}
	return fmt.Sprintf("%s/%s", netip.AddrPortFrom(k.HostIP, k.Published), k.Proto)
}

// Compare orders keys by protocol, host address and port.
func (k Key) Compare(o Key) int {
	if k.Proto == o.Proto && k.HostIP == o.HostIP { // most keys, and much cheaper than ordering them
		return cmp.Compare(k.Published, o.Published)
	}
	return cmp.Or(cmp.Compare(k.Proto, o.Proto), k.HostIP.Compare(o.HostIP))
}

// Pool is a published port and the endpoints that share its connections.
//
// Target is set even while there are no endpoints: pf's rule contains it, and the
// rule must not change with the endpoints.
type Pool struct {
	Port
	Endpoints []netip.AddrPort // sorted, without duplicates; empty refuses connections
	// Plain has those endpoints of a pool with ProxyProtocol that expect no header. During
	// a rollout that turns the header on or off, a pool has both kinds.
	Plain []netip.AddrPort
}

// Proxied reports whether no packet filter can redirect the connections: the endpoints expect a PROXY protocol
// header, or have addresses of another family than the clients. Package forward accepts them on the host.
func (p Pool) Proxied() bool {
	return len(p.Endpoints) > 0 && p.ProxyProtocol || slices.ContainsFunc(p.Endpoints, func(e netip.AddrPort) bool { return e.Addr().Is6() != p.Key().IPv6() })
}

// Equal reports whether both are the same.
func (p Pool) Equal(o Pool) bool {
	return p.Port == o.Port && Same(p.Endpoints, o.Endpoints) && Same(p.Plain, o.Plain)
}

// Compare orders pools as in Rules.
func (p Pool) Compare(o Pool) int { return p.Key().Compare(o.Key()) }

// Check returns an error if the pool is invalid.
func (p Pool) Check() error {
	if p.Proto != "tcp" && p.Proto != "udp" && p.Proto != "sctp" {
		return fmt.Errorf("pool %s: unknown protocol %q", p.Key(), p.Proto)
	}
	if p.HostIP.Zone() != "" {
		return fmt.Errorf("pool %s: host address has a zone", p.Key())
	}
	ipv6 := p.Key().IPv6()
	for _, e := range p.Endpoints {
		if !e.IsValid() || e.Port() == 0 || e.Addr().Is6() && !ipv6 {
			return fmt.Errorf("pool %s: endpoint %s is not an address of that family with a port", p.Key(), e)
		}
	}
	return nil
}

// Subnet is a container network, or its part in one address family.
type Subnet struct {
	Bridge   string
	Prefix   netip.Prefix
	Internal bool // no way out of the host
	// BridgeAddr is the bridge's address; invalid means the first one of Prefix.
	BridgeAddr netip.Addr
	// Remote is set if endpoints in the network are on other nodes. They would answer
	// the client through their own node, so they must see this node as the client.
	Remote bool
	// Tunnel is set if the bridge also gets frames from containers on other nodes.
	Tunnel bool
	// Underlay is the range of the addresses between which an encrypted network has its tunnels. Only our
	// own interfaces may send there. It is invalid for other networks.
	Underlay netip.Prefix
}

// Gateway returns the bridge's address.
func (s Subnet) Gateway() netip.Addr {
	if s.BridgeAddr.IsValid() {
		return s.BridgeAddr
	}
	return s.Prefix.Masked().Addr().Next()
}

// Rules is everything that the packet filter of a node should hold.
type Rules struct {
	Pools   []Pool   // sorted by key, one for each
	Subnets []Subnet // sorted by Bridge; a network with IPv6 has two
	// Local has the endpoints of this node that are in a network with Remote set, sorted.
	// They see the client's address, as endpoints in all other networks do.
	Local   []netip.Addr
	Virtual Virtual
	Tunnels Tunnels
}

// LocalIn returns the part of Local that is in a network.
func (r Rules) LocalIn(s Subnet) (in []netip.Addr) {
	for _, a := range r.Local {
		if s.Prefix.Contains(a) {
			in = append(in, a)
		}
	}
	return in
}

// Internal reports whether an endpoint of the pool is in an internal network, which other hosts
// cannot reach.
func (r Rules) Internal(p Pool) bool {
	return slices.ContainsFunc(p.Endpoints, func(e netip.AddrPort) bool {
		return slices.ContainsFunc(r.Subnets, func(s Subnet) bool { return s.Internal && s.Prefix.Contains(e.Addr()) })
	})
}

// Family returns the part of the rules for packets of IPv6, or that for packets of IPv4.
func (r Rules) Family(ipv6 bool) Rules {
	r.Pools = slices.DeleteFunc(slices.Clone(r.Pools), func(p Pool) bool { return p.Key().IPv6() != ipv6 })
	r.Subnets = slices.DeleteFunc(slices.Clone(r.Subnets), func(s Subnet) bool { return s.Prefix.Addr().Is6() != ipv6 })
	r.Local = slices.DeleteFunc(slices.Clone(r.Local), func(a netip.Addr) bool { return a.Is6() != ipv6 })
	r.Virtual = r.Virtual.family(ipv6)
	return r
}

// Normalise returns the rules in canonical form: sorted, with one pool for each
// key. Pools with the same key are merged. If they have that form already, the result shares their endpoints.
func (r Rules) Normalise() Rules {
	out := Rules{Subnets: slices.Clone(r.Subnets), Local: slices.Clone(r.Local), Virtual: r.Virtual, Tunnels: r.Tunnels}
	if canonical(r.Pools) {
		out.Pools = append(out.Pools, r.Pools...)
	} else {
		out.Pools = merge(r.Pools)
	}
	slices.SortFunc(out.Subnets, func(a, b Subnet) int {
		return cmp.Or(strings.Compare(a.Bridge, b.Bridge), a.Prefix.Addr().Compare(b.Prefix.Addr()))
	})
	slices.SortFunc(out.Local, netip.Addr.Compare)
	out.Local = slices.Compact(out.Local)
	return out
}

// canonical reports whether merge would return the same pools.
func canonical(pools []Pool) bool {
	var last Key
	for i := range pools {
		p := &pools[i]
		k := p.Key()
		if k.HostIP != p.HostIP || i > 0 && last.Compare(k) >= 0 || !ascending(p.Endpoints) || !ascending(p.Plain) {
			return false
		}
		last = k
	}
	return true
}

func ascending(endpoints []netip.AddrPort) bool {
	for i := 1; i < len(endpoints); i++ {
		if endpoints[i-1].Compare(endpoints[i]) >= 0 {
			return false
		}
	}
	return true
}

// merge returns one pool for each key, sorted.
func merge(all []Pool) (out []Pool) {
	pools := make(map[Key]Pool, len(all))
	for _, p := range all {
		k := p.Key()
		merged := pools[k]
		merged.Port = Port{
			Proto: k.Proto, HostIP: k.HostIP, Published: k.Published, Target: cmp.Or(merged.Target, p.Target),
			ProxyProtocol: merged.ProxyProtocol || p.ProxyProtocol,
		}
		merged.Endpoints = append(merged.Endpoints, p.Endpoints...)
		merged.Plain = append(merged.Plain, p.Plain...)
		pools[k] = merged
	}
	for _, p := range pools {
		p.Endpoints, p.Plain = sorted(p.Endpoints), sorted(p.Plain)
		out = append(out, p)
	}
	slices.SortFunc(out, Pool.Compare)
	return out
}

func sorted(endpoints []netip.AddrPort) []netip.AddrPort {
	slices.SortFunc(endpoints, netip.AddrPort.Compare)
	return slices.Compact(endpoints)
}

// Equal reports whether two normalised sets of rules are the same.
func (r Rules) Equal(o Rules) bool {
	sameNetworks := Same(r.Subnets, o.Subnets) && Same(r.Local, o.Local) && r.Tunnels.Equal(o.Tunnels)
	return sameNetworks && r.Virtual.Equal(o.Virtual) && slices.EqualFunc(r.Pools, o.Pools, Pool.Equal)
}

// Serves reports whether any pool has an endpoint at the address.
func (r Rules) Serves(a netip.Addr) bool {
	return slices.ContainsFunc(r.Virtual.Pools, func(p VirtualPool) bool { return has(p.Endpoints, a) }) || slices.ContainsFunc(r.Pools, func(p Pool) bool {
		return slices.ContainsFunc(p.Endpoints, func(e netip.AddrPort) bool { return e.Addr() == a })
	})
}

// Endpoints returns the endpoints of all pools with the protocol, address family and published
// port of the key, whatever their host address.
func (r Rules) Endpoints(k Key) (out []netip.AddrPort) {
	for _, p := range r.Pools {
		if p.Proto == k.Proto && p.Published == k.Published && p.Key().IPv6() == k.IPv6() {
			out = append(out, p.Endpoints...)
		}
	}
	return out
}
