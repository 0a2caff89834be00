// SPDX-License-Identifier: BSD-2-Clause

package registries

import (
	"context"
	"maps"
	"net"
	"slices"
)

// connect opens a connection, and records its local address.
func (c *Client) connect(ctx context.Context, network, addr string) (net.Conn, error) {
	conn, err := c.dial(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if local, ok := conn.LocalAddr().(*net.TCPAddr); ok && !slices.ContainsFunc(c.localAddrs, local.IP.Equal) {
		c.localAddrs = append(c.localAddrs, local.IP)
	}
	return conn, nil
}

// dropStalePools discards the pools if the host has lost an address from which they have connected. The kernel
// does not end such a connection, so a request on it would wait for stallTimeout. Requests under way continue.
func (c *Client) dropStalePools() {
	c.mu.Lock()
	if !c.lostAddress() {
		c.mu.Unlock()
		return
	}
	stale := maps.Clone(c.transports)
	clear(c.transports)
	c.localAddrs = nil
	c.mu.Unlock()
	for _, t := range stale {
		t.CloseIdleConnections()
	}
}

// lostAddress reports whether the host may have lost one of localAddrs. The caller holds the lock.
func (c *Client) lostAddress() bool {
	if len(c.localAddrs) == 0 {
		return false
	}
	current, err := c.hostAddrs()
	if err != nil {
		return true // a new connection works in any case
	}
	return slices.ContainsFunc(c.localAddrs, func(ip net.IP) bool { return !hasIP(current, ip) })
}

func hasIP(addrs []net.Addr, ip net.IP) bool {
	return slices.ContainsFunc(addrs, func(a net.Addr) bool {
		prefix, ok := a.(*net.IPNet)
		return ok && prefix.IP.Equal(ip)
	})
}
