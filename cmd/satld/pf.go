// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"context"
	"log/slog"
	"net/netip"

	"satld/internal/host/platform"
	"satld/network"
	"satld/pf"
	"satld/traffic"
	"satld/traffic/forward"
)

// pfCheck is --redirect pf-check: pfctl checks the rules, and none are loaded.
const pfCheck = "pf-check"

// uplinksOr returns a function for pf.Config.Uplinks: the configured interface, or else those that are found.
func (c Config) uplinksOr(find func(context.Context) ([]string, error)) func(context.Context) ([]string, error) {
	if c.EgressIf == "" {
		return find
	}
	return func(context.Context) ([]string, error) { return []string{c.EgressIf}, nil }
}

// newPF returns a redirector that writes pf's anchors satl/nat and satl/rdr, and forwards
// connections of the host itself, which pf does not redirect. Unless the state directory
// is the default one, the names of the anchors have a suffix.
func newPF(ctx context.Context, cfg Config, networks *network.Manager, log *slog.Logger) (traffic.Redirector, error) {
	suffix := networks.Mark()
	if cfg.StateDir == defaults("freebsd").StateDir {
		suffix = ""
	}
	filter, err := pf.New(ctx, pf.Config{
		Suffix: suffix, Group: networks.Group(), Uplinks: cfg.uplinksOr(networks.Uplinks), StateDir: cfg.StateDir,
		CheckOnly: cfg.Redirect == pfCheck, Logger: log,
	})
	if err != nil || cfg.Redirect == pfCheck {
		return filter, err
	}
	local := forward.New(forward.Config{Logger: log, NoIPv6: !platform.IPv6(), Yields: filter.Yields, Addrs: func(ctx context.Context) ([]netip.Addr, error) {
		if seen, err := filter.FiltersLocal(ctx); seen || err != nil {
			return nil, err
		}
		return pf.HostAddrs()
	}})
	return &withForwarder{packetFilter: filter, forwarder: local}, nil
}
