// SPDX-License-Identifier: BSD-2-Clause

package replicated

import (
	"context"
	"net"

	"satld/test/e2e/internal/harness"
)

// A client has the network and the DNS server of an application's task.
type client struct{ netns string }

func (c client) lookup(ctx context.Context, host string) ([]string, error) {
	if net.ParseIP(host) != nil {
		return []string{host}, nil
	}
	resolver := net.Resolver{PreferGo: true, Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
		return harness.DialIn(ctx, c.netns, network, "127.0.0.11:53")
	}}
	return resolver.LookupHost(ctx, host+".")
}

func (c client) dial(ctx context.Context, network, addr string) (net.Conn, error) {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return nil, err
	}
	addrs, err := c.lookup(ctx, host)
	if err != nil {
		return nil, err
	}
	return harness.DialIn(ctx, c.netns, network, net.JoinHostPort(addrs[0], port))
}
