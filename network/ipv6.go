// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"crypto/sha256"
	"fmt"
	"net/netip"

	"github.com/containerd/errdefs"
)

// LocalSubnet returns the IPv6 subnet of a network for which the user chose none: one of the
// private ones (RFC 4193), which is the same on every node.
func LocalSubnet(networkID string) netip.Prefix {
	sum := sha256.Sum256([]byte(networkID))
	var a [16]byte
	a[0] = 0xfd
	copy(a[1:8], sum[:])
	return netip.PrefixFrom(netip.AddrFrom16(a), 64)
}

// OverlayAddr6 returns the IPv6 address of a container or node that has the address a in an overlay
// network: a is as far from the start of subnet as the result is from the start of subnet6. So
// each node can compute those of all others, and only IPv4 addresses are assigned. The result is
// invalid if the network has no IPv6 subnet. subnet6 must have room for as many addresses as subnet.
func OverlayAddr6(subnet, subnet6 netip.Prefix, a netip.Addr) netip.Addr {
	if !subnet6.IsValid() || !subnet.Contains(a) {
		return netip.Addr{}
	}
	from, addr := subnet.Masked().Addr().As4(), a.As4()
	out := subnet6.Masked().Addr().As16()
	for i := range addr {
		out[12+i] |= addr[i] &^ from[i]
	}
	return netip.AddrFrom16(out)
}

// OverlayAddr4 is the inverse of OverlayAddr6. The result is invalid if no address of subnet goes with a.
func OverlayAddr4(subnet, subnet6 netip.Prefix, a netip.Addr) netip.Addr {
	out, from, addr := subnet.Masked().Addr().As4(), subnet6.Masked().Addr().As16(), a.As16()
	for i := range out {
		out[i] |= addr[12+i] &^ from[12+i]
	}
	if a4 := netip.AddrFrom4(out); OverlayAddr6(subnet, subnet6, a4) == a {
		return a4
	}
	return netip.Addr{}
}

// addr6 returns the IPv6 address that goes with an IPv4 address of an overlay network, such as
// that of a Peer. Both have the same MAC address. It is invalid if the network has no IPv6 subnet.
func (n Network) addr6(a netip.Addr) netip.Addr { return OverlayAddr6(n.Subnet, n.Subnet6, a) }

// gateway6 returns the bridge's IPv6 address: this node's in an overlay network, and otherwise the
// first one of the subnet, unless the user chose another. It is invalid if the network has no IPv6 subnet.
func (n Network) gateway6() netip.Addr {
	if n.VNI != 0 {
		return n.addr6(n.Gateway)
	}
	if n.Gateway6.IsValid() || !n.Subnet6.IsValid() {
		return n.Gateway6
	}
	return n.Subnet6.Masked().Addr().Next()
}

// checkIPv6 returns an error if the IPv6 subnet of a new network overlaps that of another, or one
// of the host's.
func (n Network) checkIPv6(others []Network, used []usedPrefix) error {
	for _, u := range used {
		if n.Subnet6.IsValid() && u.obstructs(n.Subnet6) {
			return fmt.Errorf("network %s: subnet %s overlaps %s (%s): %w", n.Name, n.Subnet6, u.Prefix, u.By, errdefs.ErrConflict)
		}
	}
	for _, o := range others {
		if n.Subnet6.IsValid() && o.Subnet6.Overlaps(n.Subnet6) {
			return fmt.Errorf("network %s: subnet %s overlaps %s (network %s): %w", n.Name, n.Subnet6, o.Subnet6, o.Name, errdefs.ErrConflict)
		}
	}
	return nil
}

// chooseIPv6 returns the wanted IPv6 address if a container can have it, or the first free one
// if none is wanted. It is invalid if the network has no IPv6 subnet.
func (s *state) chooseIPv6(n Network, wanted netip.Addr, taken map[netip.Addr]bool) (netip.Prefix, error) {
	gateway := n.gateway6()
	switch {
	case wanted.IsValid() && !n.Subnet6.Contains(wanted):
		return netip.Prefix{}, fmt.Errorf("network %s: Invalid address %s: It does not belong to any of this network's subnets: %w", n.Name, wanted, errdefs.ErrInvalidArgument)
	case wanted.IsValid() && (taken[wanted] || wanted == gateway):
		return netip.Prefix{}, s.inUse(n, wanted.String(), wanted)
	case wanted.IsValid():
		return netip.PrefixFrom(wanted, n.Subnet6.Bits()), nil
	case !n.Subnet6.IsValid():
		return netip.Prefix{}, nil
	}
	from := n.Subnet6
	if n.Range6.IsValid() {
		from = n.Range6
	}
	claimed := make(map[netip.Addr]bool)
	for _, c := range s.Claims {
		claimed[c.Addr6] = true
	}
	for _, avoid := range []map[netip.Addr]bool{claimed, nil} {
		for a := from.Masked().Addr(); from.Contains(a); a = a.Next() {
			_, recent := s.Released[a]
			if n.Subnet6.Masked().Addr().Less(a) && a != gateway && !taken[a] && !recent && !avoid[a] {
				return netip.PrefixFrom(a, n.Subnet6.Bits()), nil
			}
		}
	}
	return netip.Prefix{}, fmt.Errorf("network %s: no free address in %s: %w", n.Name, from, errdefs.ErrResourceExhausted)
}
