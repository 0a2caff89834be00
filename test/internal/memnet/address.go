// SPDX-License-Identifier: BSD-2-Clause

package memnet

import (
	"context"
	"net/netip"
)

// SetAddr gives a host another address, or with the zero value none. Its connections get no more data, and no error.
func (n *Network) SetAddr(host, addr netip.Addr) { n.change(func() { n.moved[host] = addr }) }

// Addr returns the address that a host has now.
func (n *Network) Addr(host netip.Addr) netip.Addr {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.addr(host)
}

func (n *Network) addr(host netip.Addr) netip.Addr {
	if addr, ok := n.moved[host]; ok {
		return addr
	}
	return host
}

// Addrs returns the addresses of the process's host.
func (p *Process) Addrs() ([]netip.Prefix, error) {
	if addr := p.net.Addr(p.host); addr.IsValid() {
		return []netip.Prefix{netip.PrefixFrom(addr, addr.BitLen())}, nil
	}
	return nil, nil
}

// Interface returns the name of the host's only interface.
func (p *Process) Interface(netip.Prefix) (string, error) { return "eth0", nil }

// Source returns the address from which the process reaches other hosts.
func (p *Process) Source(context.Context, string) netip.Addr { return p.net.Addr(p.host) }

func (p *Process) source(to netip.Addr) netip.Addr {
	if to.IsLoopback() {
		return to
	}
	return p.net.addr(p.host)
}

func (p *Process) has(addr netip.Addr) bool { return p.source(addr) == addr }

// route returns the host that has an address, if the process reaches it.
func (p *Process) route(to netip.Addr) (host netip.Addr, ok bool) {
	n := p.net
	n.mu.Lock()
	defer n.mu.Unlock()
	if p.has(to) {
		return p.host, true
	}
	for port := range n.listeners { // it keeps the closed ones, so it has every host that has ever listened
		if host := port.Addr(); n.addr(host) == to {
			return host, p.source(to).IsValid() && n.linked(p.host, host)
		}
	}
	return host, false
}
