// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"net/netip"
	"slices"
	"sort"

	"github.com/containerd/errdefs"

	"satld/traffic/redirect"
)

// group identifies the backends that share pools: the tasks of one service, or a
// single container.
func (b Backend) group() string {
	if b.ServiceID != "" {
		return b.ServiceID
	}
	return "container " + b.ContainerID
}

// Check returns an error if the packet filter cannot express the backend's ports or
// addresses.
func (b Backend) Check() error {
	if b.ContainerID == "" {
		return fmt.Errorf("backend without a container ID: %w", errdefs.ErrInvalidArgument)
	}
	for _, p := range b.Ports {
		k := p.Key()
		switch {
		case k.HostIP.Zone() != "":
			return fmt.Errorf("published port %s: host address has a zone: %w", k, errdefs.ErrInvalidArgument)
		case p.Proto != "tcp" && p.Proto != "udp" && p.Proto != "sctp":
			return fmt.Errorf("published port %s: unknown protocol %q: %w", k, p.Proto, errdefs.ErrInvalidArgument)
		case p.Published == 0 || p.Target == 0:
			return fmt.Errorf("published port %s->%d: port 0 is not valid: %w", k, p.Target, errdefs.ErrInvalidArgument)
		}
	}
	for _, e := range b.Endpoints {
		if !e.Addr.Is4() {
			return fmt.Errorf("address %s of container %s is not IPv4: %w", e.Addr, b.ContainerID, errdefs.ErrInvalidArgument)
		}
		if e.Addr6.IsValid() && (!e.Addr6.Is6() || e.Addr6.Is4In6() || e.Addr6.Zone() != "") {
			return fmt.Errorf("address %s of container %s is not a plain IPv6 address: %w", e.Addr6, b.ContainerID, errdefs.ErrInvalidArgument)
		}
	}
	return nil
}

// addr6 returns the address that receives the backend's connections over IPv6: its first IPv6
// address in a network of this node that is not internal. That network has its default route
// for IPv6. Without one, they go to its first IPv4 address.
func (b Backend) addr6(subnets []redirect.Subnet) netip.Addr {
	for _, e := range b.Endpoints {
		if e.Addr6.IsValid() && slices.ContainsFunc(subnets, func(s redirect.Subnet) bool { return !s.Internal && s.Prefix.Contains(e.Addr6) }) {
			return e.Addr6
		}
	}
	return b.Endpoints[0].Addr
}

// published yields ports in each address family in which they are published.
func published(ports []redirect.Port) iter.Seq2[redirect.Key, redirect.Port] {
	return func(yield func(redirect.Key, redirect.Port) bool) {
		for _, p := range ports {
			for _, k := range p.Keys() {
				if !yield(k, p) {
					return
				}
			}
		}
	}
}

// Plan computes the rules that the packet filter should hold:
//
//   - There is a pool for each port that any backend publishes, and for each address family.
//   - It holds the backends that condition.Pick chooses. Plan itself ejects none, and leaves out those that are Ejected.
//   - A pool belongs to one service. Two services may publish the same port for a
//     moment, while one replaces the other. Then the one with endpoints gets the
//     port, or the one with the smaller ID.
//   - The pool for one address hides that for all addresses. So it also has the endpoints of
//     that pool that belong to its service, as while an update adds or removes the address.
//   - An address belongs to one backend. If two have the same, one whose process
//     lives gets it.
//   - The backends of this node see the client's address, those of other nodes do not.
func Plan(backends []Backend, subnets []redirect.Subnet) redirect.Rules {
	var here, there []netip.Addr
	given := make([]Backend, len(backends))
	for i, b := range backends {
		given[i] = b.ejectedAsGiven()
		if b.Remote {
			there = append(there, b.redirectedTo(subnets)...)
		} else {
			here = append(here, b.redirectedTo(subnets)...)
		}
	}
	slices.SortFunc(here, netip.Addr.Compare)
	slices.SortFunc(there, netip.Addr.Compare)
	rules := placed(here, there, subnets)
	rules.Pools = planPools(pickAll(given), subnets)
	return rules
}

// planPools returns the pools of Plan. It reorders the backends.
func planPools(backends []*record, subnets []redirect.Subnet) []redirect.Pool {
	slices.SortFunc(backends, func(a, b *record) int {
		return cmp.Or(compareBool(b.choice.Alive(), a.choice.Alive()), cmp.Compare(a.ContainerID, b.ContainerID))
	})
	owner := make(map[netip.Addr]string)
	claims := make(map[redirect.Key][]claim)
	edges := edgesOf(backends)
	for _, b := range backends {
		if len(b.Endpoints) == 0 {
			continue
		}
		addr, addr6, group := b.Endpoints[0].Addr, b.addr6(subnets), b.group()
		if _, owned := owner[addr]; !owned {
			owner[addr] = b.ContainerID
		}
		for k, p := range published(edges.at(b.Ports)) {
			rivals := claims[k]
			i := slices.IndexFunc(rivals, func(c claim) bool { return c.group == group })
			if i < 0 {
				i, rivals = len(rivals), append(rivals, claim{group: group})
				claims[k] = rivals
			}
			c := &rivals[i]
			c.targets = append(c.targets, p.Target)
			c.proxied = c.proxied || p.ProxyProtocol
			at := netip.AddrPortFrom(addr, p.Target)
			if k.IPv6() {
				at = netip.AddrPortFrom(addr6, p.Target)
			}
			if owner[addr] == b.ContainerID && b.choice.In(poolOfPort(p)) {
				c.endpoints = append(c.endpoints, at)
				if !p.ProxyProtocol {
					c.plain = append(c.plain, at)
				}
			}
		}
	}
	includeAnyHost(claims)
	rules := redirect.Rules{Pools: make([]redirect.Pool, 0, len(claims))}
	// In order, so that Normalise need not merge them.
	for _, k := range slices.SortedFunc(maps.Keys(claims), redirect.Key.Compare) {
		c := winner(claims[k])
		slices.SortFunc(c.endpoints, netip.AddrPort.Compare)
		pool := redirect.Pool{
			Port:      redirect.Port{Proto: k.Proto, HostIP: k.HostIP, Published: k.Published, Target: mostCommon(c.targets), ProxyProtocol: c.proxied},
			Endpoints: c.endpoints,
		}
		if c.proxied {
			pool.Plain = c.plain
		}
		rules.Pools = append(rules.Pools, pool)
	}
	return edges.expand(rules.Normalise().Pools)
}

// redirectedTo returns the addresses at which the backend gets redirected connections. It ignores whether
// it serves, so that a withdrawal does not change the result of placed.
func (b Backend) redirectedTo(subnets []redirect.Subnet) []netip.Addr {
	if len(b.Endpoints) == 0 || len(b.Ports) == 0 {
		return nil
	}
	return slices.Compact([]netip.Addr{b.Endpoints[0].Addr, b.addr6(subnets)})
}

// placed returns rules with Subnets and Local. here and there are the sorted addresses at which
// backends of this node and of others get redirected connections.
func placed(here, there []netip.Addr, subnets []redirect.Subnet) (rules redirect.Rules) {
	for _, s := range subnets {
		if s.Remote = len(within(there, s.Prefix)) > 0; s.Remote && !s.Internal {
			rules.Local = append(rules.Local, within(here, s.Prefix)...)
		}
		rules.Subnets = append(rules.Subnets, s)
	}
	return rules.Normalise()
}

// within returns the part of a sorted list of addresses that is in a network.
func within(sorted []netip.Addr, network netip.Prefix) []netip.Addr {
	first, _ := slices.BinarySearchFunc(sorted, network.Masked().Addr(), netip.Addr.Compare)
	sorted = sorted[first:]
	return sorted[:sort.Search(len(sorted), func(i int) bool { return !network.Contains(sorted[i]) })]
}

// claim is what one group contributes to the pool of a port.
type claim struct {
	group     string
	endpoints []netip.AddrPort
	targets   []uint16         // of all its backends, serving or not
	proxied   bool             // one of its backends, serving or not, expects a PROXY protocol header
	plain     []netip.AddrPort // the endpoints that expect none
}

// includeAnyHost adds to each claim on one address what its group publishes there on all addresses.
func includeAnyHost(claims map[redirect.Key][]claim) {
	for k, rivals := range claims {
		if k.AnyHost() {
			continue
		}
		for _, wide := range claims[k.OnAnyHost()] {
			i := slices.IndexFunc(rivals, func(c claim) bool { return c.group == wide.group })
			if i < 0 {
				continue
			}
			c := &rivals[i]
			c.endpoints, c.plain = append(c.endpoints, wide.endpoints...), append(c.plain, wide.plain...)
			c.proxied = c.proxied || wide.proxied
		}
	}
}

// winner returns the claim of the group that gets the port.
func winner(rivals []claim) claim {
	return slices.MinFunc(rivals, func(a, b claim) int {
		return cmp.Or(compareBool(len(b.endpoints) > 0, len(a.endpoints) > 0), cmp.Compare(a.group, b.group))
	})
}

// mostCommon returns the most frequent port, the smallest one on a tie.
func mostCommon(ports []uint16) (most uint16) {
	count := make(map[uint16]int)
	for _, p := range ports {
		count[p]++
	}
	for p, n := range count {
		if most == 0 || cmp.Or(cmp.Compare(n, count[most]), cmp.Compare(most, p)) > 0 {
			most = p
		}
	}
	return most
}

// compareBool orders false before true.
func compareBool(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return 1
	}
	return -1
}
