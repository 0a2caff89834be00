// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"context"
	"errors"
	"log/slog"

	"satld/internal/platform"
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
	filter, err := nft.New(nft.Config{Table: "satl_" + networks.Mark(), Egress: cfg.EgressIf, Logger: log})
	if err != nil {
		return nil, err
	}
	return &withForwarder{filter, forward.New(forward.Config{Logger: log, IPv4Redirected: true, NoIPv6: !platform.IPv6()})}, nil
}

// packetFilter is what package nft and package pf have in common.
type packetFilter interface {
	traffic.Redirector
	Warnings(ctx context.Context, bridges []string) []string
}

// withForwarder redirects connections with a packet filter, and forwards those that the
// filter cannot redirect.
type withForwarder struct {
	packetFilter
	forwarder *forward.Forwarder
}

// Apply replaces the rules of both. The forwarder comes first, because it cannot fail: a
// withdrawn task leaves it even if the packet filter hangs.
func (r *withForwarder) Apply(ctx context.Context, rules redirect.Rules) error {
	return errors.Join(r.forwarder.Apply(ctx, rules), r.packetFilter.Apply(ctx, rules))
}

// Resume implements traffic.Resumer.
func (r *withForwarder) Resume(ctx context.Context, rules redirect.Rules) error {
	return r.forwarder.Apply(ctx, rules)
}

// Cut ends the given flows in both.
func (r *withForwarder) Cut(ctx context.Context, flows []redirect.Flow) error {
	return errors.Join(r.forwarder.Cut(ctx, flows), r.packetFilter.Cut(ctx, flows))
}

// Warnings returns the warnings of both.
func (r *withForwarder) Warnings(ctx context.Context, bridges []string) []string {
	return append(r.packetFilter.Warnings(ctx, bridges), r.forwarder.Warnings()...)
}

// Watch implements traffic.Watcher. Only nftables reports changes.
func (r *withForwarder) Watch(ctx context.Context, lost func()) error {
	if w, ok := r.packetFilter.(traffic.Watcher); ok {
		return w.Watch(ctx, lost)
	}
	return nil
}

// Run forwards connections until ctx ends.
func (r *withForwarder) Run(ctx context.Context) error { return r.forwarder.Run(ctx) }
