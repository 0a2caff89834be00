// SPDX-License-Identifier: BSD-2-Clause

package resolver

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"

	"satld/internal/host/dnssockets"
	"satld/network"
	"satld/traffic/dns"
)

// UpdateGateways serves DNS at the gateways of exactly the current networks, for build steps,
// processes of the host, and containers that were started with a gateway as their resolver.
// After an error, Run retries.
func (r *Resolver) UpdateGateways(ctx context.Context) (err error) {
	r.settingGateways.Lock()
	defer r.settingGateways.Unlock()
	clients := make(map[netip.Addr]dns.Client)
	for _, n := range network.Bridged(r.cfg.Networks.List()) {
		clients[n.Gateway] = dns.Client{Subnet: n.Subnet, Internal: n.Internal}
	}
	r.gateways.Store(&clients)
	addrs := slices.SortedFunc(maps.Keys(clients), netip.Addr.Compare)

	wanted, bound := make(map[key]*listener), port
	if r.divertsGateways() {
		bound = divertedPort
		wanted[key(fmt.Sprintf("rules %x", sha256.Sum256(fmt.Append(nil, addrs))))] = &listener{
			open: func(context.Context) (sockets, error) { return divertGateways(addrs) },
		}
	}
	for _, a := range addrs {
		at := netip.AddrPortFrom(a, bound)
		wanted[key("gateway "+at.String())] = &listener{
			open: func(context.Context) (sockets, error) { return dnssockets.Listen(at) },
			addr: netip.AddrPortFrom(a, port),
			client: func() dns.Client {
				c, known := (*r.gateways.Load())[a]
				c.Detached = !known
				return c
			},
		}
	}
	for k, l := range wanted {
		l.reopen = reopenGateway
		err = errors.Join(err, r.add(ctx, k, l))
	}
	r.remove(func(k key) bool { return !k.ofContainer() && wanted[k] == nil })
	return err
}
