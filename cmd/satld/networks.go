// SPDX-License-Identifier: BSD-2-Clause

package main

import (
	"context"
	"log/slog"
	"net/netip"
	"slices"

	"satld/network"
	"satld/network/senders"
	"satld/traffic"
	"satld/traffic/redirect"
	"satld/traffic/resolver"
)

// networks returns the configuration of this node's networks.
func (c Config) networks(log *slog.Logger) network.Config {
	own, overlay := c.pools()
	return network.Config{
		StateDir: c.StateDir, Name: c.NetworkName, Pool: own, OverlayPool: overlay, MTU: c.MTU, Teardown: c.teardown, Logger: log,
		PoolCommand: func(pool netip.Prefix) string {
			if c.file == nil || c.NetworkPool != "" && c.file.keys["network-pool"] == "" { // a flag overrides the file
				return ""
			}
			return c.file.setCommand("network_pool", pool.String())
		},
	}
}

// announcedNetworks are this node's networks. It tells DNS and the packet filter when a
// network is added, changed or removed.
type announcedNetworks struct {
	*network.Manager
	names  *resolver.Resolver
	table  *traffic.Table
	log    *slog.Logger
	joined func() // called after an overlay network was created or changed
}

// Ensure creates or updates a network and serves DNS on it.
func (a *announcedNetworks) Ensure(ctx context.Context, n network.Network) (network.Network, error) {
	old, known := a.Get(n.ID)
	current, err := a.Manager.Ensure(ctx, n)
	if err == nil && (!known || current != old) {
		if current.VNI != 0 {
			a.joined()
		}
		a.announce(ctx)
	}
	return current, err
}

// Remove deletes a network.
func (a *announcedNetworks) Remove(ctx context.Context, id string) error {
	err := a.Manager.Remove(ctx, id)
	if err == nil {
		a.announce(ctx)
	}
	return err
}

func (a *announcedNetworks) announce(ctx context.Context) {
	a.table.Nudge()
	if err := a.names.UpdateGateways(ctx); err != nil {
		a.log.Warn("cannot serve DNS at the gateway of every network; retrying", "err", err)
	}
}

// subnetsOf returns the networks in the form that the packet filter needs.
func subnetsOf(networks []network.Network) []redirect.Subnet {
	var out []redirect.Subnet
	for _, n := range network.Bridged(networks) {
		s := redirect.Subnet{Bridge: n.Bridge, Prefix: n.Subnet, Internal: n.Internal, BridgeAddr: n.Gateway, Tunnel: n.VNI != 0}
		if n.Encrypted {
			s.Underlay = network.InnerPool
		}
		out = append(out, s)
		if n.Subnet6.IsValid() {
			s.Prefix, s.BridgeAddr = n.Subnet6, n.Gateway6
			out = append(out, s)
		}
	}
	return out
}

// tunnelRules returns who may send to the tunnels. A node without tunnels or other nodes needs no rules.
func tunnelRules(inlets network.Inlets, nodes *senders.List) redirect.Tunnels {
	addrs, known := nodes.Addrs()
	if !known || len(addrs)+len(inlets.VNIs) == 0 {
		return redirect.Tunnels{}
	}
	if len(inlets.Guests) > 0 {
		addrs = slices.Compact(slices.SortedFunc(slices.Values(slices.Concat(addrs, inlets.Guests)), netip.Addr.Compare))
	}
	return redirect.Tunnels{Port: inlets.Port, Senders: addrs, VNIs: inlets.VNIs, Local: inlets.Local}
}

// namedNetwork returns a network in the form that names need. The node's own network has the name
// that the API gives it.
func namedNetwork(networks *network.Manager, id string) traffic.Network {
	n, _ := networks.Get(id)
	out := traffic.Network{ID: id, Name: n.Name, App: n.App, Overlay: n.VNI != 0, Internal: n.Internal, Default: id == network.DefaultID}
	if out.Default {
		out.Name = "bridge"
	}
	return out
}
