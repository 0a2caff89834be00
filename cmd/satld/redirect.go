// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"satld/internal/host/firewall"
	"satld/internal/host/platform"
	"satld/network"
	"satld/traffic"
	"satld/traffic/forward"
	"satld/traffic/nft"
	"satld/traffic/redirect"
)

// newRedirector returns the packet filter that --redirect names. Its rules carry
// the mark of the state directory, so that several daemons can share a host.
func newRedirector(ctx context.Context, cfg Config, networks *network.Manager, log *slog.Logger) (traffic.Redirector, error) {
	switch cfg.Redirect {
	case "off":
		return traffic.NoRedirector{}, nil
	case "pf", pfCheck:
		return newPF(ctx, cfg, networks, log)
	}
	forwarder := forward.New(forward.Config{Logger: log, IPv4Redirected: true, NoIPv6: !platform.IPv6()})
	filter, err := nft.New(nft.Config{Table: "satl_" + networks.Mark(), Egress: cfg.EgressIf, Logger: log, Keeper: forwarder})
	if err != nil {
		return nil, err
	}
	bridges := func(ctx context.Context) []string { return networks.Check(ctx, cfg.networks(log)).Bridges }
	return &withForwarder{packetFilter: filter, forwarder: forwarder, others: firewall.NewWatcher(bridges, log)}, nil
}

// packetFilter is nftables or pf.
type packetFilter interface {
	traffic.Redirector
	// Established counts some of the TCP connections that it tracks.
	Established(ctx context.Context, counts func(redirect.Connection) bool) (int, error)
}

// withForwarder redirects connections with a packet filter, and forwards those that the
// filter cannot redirect.
type withForwarder struct {
	packetFilter
	forwarder *forward.Forwarder
	others    *firewall.Watcher               // nil with pf
	pools     atomic.Pointer[[]redirect.Pool] // of the last Apply
}

// Apply replaces the rules of both. The forwarder comes first, because it cannot fail: a
// withdrawn task leaves it even if the packet filter hangs.
func (r *withForwarder) Apply(ctx context.Context, rules redirect.Rules) error {
	r.pools.Store(&rules.Pools)
	return errors.Join(r.forwarder.Apply(ctx, rules), r.packetFilter.Apply(ctx, rules))
}

// Cut ends the given flows in both. Neither waits for the other.
func (r *withForwarder) Cut(ctx context.Context, flows []redirect.Flow) error {
	forwarded := make(chan error, 1)
	go func() { forwarded <- r.forwarder.Cut(ctx, flows) }()
	return errors.Join(r.packetFilter.Cut(ctx, flows), <-forwarded)
}

// mostChecked limits the IPv6 ports that are checked, and so named in a finding. A node can have thousands.
const mostChecked = 20

// proxiedPorts returns the ports on which the forwarder accepts connections of other hosts, by their family.
func proxiedPorts(pools []redirect.Pool) (ipv4, ipv6 []firewall.Port) {
	for _, p := range pools {
		port := firewall.Port{Proto: p.Proto, First: int(p.Published)}
		switch {
		case !p.Proxied() || p.HostIP.IsLoopback():
		case !p.Key().IPv6() && !slices.Contains(ipv4, port):
			ipv4 = append(ipv4, port)
		case p.Key().IPv6() && len(ipv6) < mostChecked && !slices.Contains(ipv6, port):
			ipv6 = append(ipv6, port)
		}
	}
	return ipv4, ipv6
}

// Run forwards connections, and watches the host's other firewalls, until ctx ends.
func (r *withForwarder) Run(ctx context.Context) error {
	parts, ctx := errgroup.WithContext(ctx)
	parts.Go(func() error { return r.forwarder.Run(ctx) })
	if r.others != nil {
		parts.Go(func() error { return r.others.Run(ctx) })
	}
	return parts.Wait()
}
