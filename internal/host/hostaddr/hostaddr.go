// SPDX-License-Identifier: BSD-2-Clause

// Package hostaddr chooses the address of this machine that a node advertises.
package hostaddr

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"time"
)

// lookupTimeout bounds the resolution of a host's name.
const lookupTimeout = 3 * time.Second

// Outside is looked up in the routing table to find the uplink; nothing is sent to it. It is reserved
// for documentation (RFC 5737), so only the default route or a VPN's replacement leads there.
var Outside = netip.MustParseAddr("203.0.113.1")

// Routes knows the addresses and routes of a machine.
type Routes interface {
	// Addrs returns its addresses with their prefix lengths, in the order of its interfaces.
	Addrs() ([]netip.Prefix, error)
	// Interface returns the name of the interface that has one of these, or "".
	Interface(addr netip.Prefix) (string, error)
	// Source returns the address from which it would reach a host. That is invalid if there is no route.
	Source(ctx context.Context, host string) netip.Addr
}

// Kernel has the Routes of this machine.
type Kernel struct{}

// Addrs implements Routes.
func (Kernel) Addrs() ([]netip.Prefix, error) {
	all, err := net.InterfaceAddrs()
	if err != nil {
		return nil, fmt.Errorf("list the addresses of this machine: %w", err)
	}
	return prefixes(all), nil
}

// Interface implements Routes.
func (Kernel) Interface(addr netip.Prefix) (string, error) {
	interfaces, err := net.Interfaces()
	if err != nil {
		return "", fmt.Errorf("list the interfaces of this machine: %w", err)
	}
	for _, ifi := range interfaces {
		own, err := ifi.Addrs()
		if err != nil {
			return "", fmt.Errorf("list the addresses of interface %s: %w", ifi.Name, err)
		}
		if slices.Contains(prefixes(own), addr) {
			return ifi.Name, nil
		}
	}
	return "", nil
}

func prefixes(addrs []net.Addr) (all []netip.Prefix) {
	for _, a := range addrs {
		if p, err := netip.ParsePrefix(a.String()); err == nil {
			all = append(all, p)
		}
	}
	return all
}

// Source implements Routes. Connecting a UDP socket looks up the route, and sends nothing.
func (Kernel) Source(ctx context.Context, host string) netip.Addr {
	dialer := net.Dialer{Timeout: lookupTimeout}
	for _, network := range []string{"udp4", "udp6"} {
		conn, err := dialer.DialContext(ctx, network, net.JoinHostPort(host, "9"))
		if err != nil {
			continue
		}
		source := conn.LocalAddr().(*net.UDPAddr).AddrPort().Addr()
		conn.Close()
		return source.Unmap()
	}
	return netip.Addr{}
}

// Machine chooses among the addresses of a machine.
type Machine struct {
	Routes
	Own func(netip.Addr) bool // reports whether an address is on one of satld's interfaces; may be nil
}

// Has reports whether an address belongs to the machine.
func (m Machine) Has(ctx context.Context, a netip.Addr) (bool, error) {
	if a.IsLoopback() || m.Source(ctx, a.String()) == a {
		return true, nil
	}
	addrs, err := m.ips()
	return slices.Contains(addrs, a), err
}

func (m Machine) ips() (ips []netip.Addr, _ error) {
	addrs, err := m.Addrs()
	for _, a := range addrs {
		ips = append(ips, a.Addr())
	}
	return ips, err
}

// Usable returns the addresses at which other hosts may reach the machine, and those of also that it has.
func (m Machine) Usable(also map[netip.Addr]bool) ([]netip.Addr, error) {
	addrs, err := m.ips()
	return slices.DeleteFunc(addrs, func(a netip.Addr) bool { return !m.usable(a) && (!also[a] || a.IsLoopback()) }), err
}

// Choose returns the address from which the machine reaches its peers, or else its main one. It prefers IPv4,
// which FreeBSD's tunnels need. While there is no route or no address, it returns last, because DHCP usually
// brings that back. If last is invalid too, the loopback address is enough for a cluster of one node.
func (m Machine) Choose(ctx context.Context, last netip.Addr, peers []string) (netip.Addr, error) {
	var sources []netip.Addr
	unrouted := false
	for _, host := range peers {
		source := m.Source(ctx, host)
		if !m.usable(source) {
			unrouted = unrouted || !source.IsLoopback()
			continue
		}
		if source == last {
			return last, nil
		}
		sources = append(sources, source)
	}
	if len(sources) == 0 && unrouted && m.usable(last) {
		return last, nil
	}
	addrs, err := m.ips()
	if err != nil {
		return last, err
	}
	if len(peers) == 0 {
		if sources, err = m.mainAddrs(ctx, last); err != nil {
			return last, err
		}
	}
	candidates := slices.DeleteFunc(append(sources, addrs...), func(a netip.Addr) bool { return !m.usable(a) })
	if i := slices.IndexFunc(candidates, netip.Addr.Is4); i >= 0 {
		return candidates[i], nil
	}
	if len(candidates) > 0 {
		return candidates[0], nil
	}
	if m.usable(last) {
		return last, nil
	}
	return netip.MustParseAddr("127.0.0.1"), nil
}

// mainAddrs returns the address of the default route, and then last, if the machine has them. The order of
// interfaces says less, because a bridge comes after all cards, also when it has taken over the address of the first.
func (m Machine) mainAddrs(ctx context.Context, last netip.Addr) (found []netip.Addr, _ error) {
	addrs, err := m.Addrs()
	outward := m.Source(ctx, Outside.String())
	// An address without a subnet is usually that of a VPN.
	if slices.ContainsFunc(addrs, func(p netip.Prefix) bool { return p.Addr() == outward && !p.IsSingleIP() }) {
		found = append(found, outward)
	}
	if slices.ContainsFunc(addrs, func(p netip.Prefix) bool { return p.Addr() == last }) {
		found = append(found, last)
	}
	return found, err
}

func (m Machine) usable(a netip.Addr) bool {
	return a.IsGlobalUnicast() && (m.Own == nil || !m.Own(a))
}
