// SPDX-License-Identifier: BSD-2-Clause

package world

import (
	"context"
	"net/netip"
	"slices"

	"satld/cluster/peers"
	"satld/network"
)

// claims is what a machine has last heard of the addresses that services claim in overlay networks.
type claims network.ClusterClaims

// virtualIP returns that of a service in a network, or an invalid address.
func (c claims) virtualIP(serviceID, networkID string) netip.Addr {
	for addr, claim := range c.Overlays {
		if claim.VIP && claim.ServiceID == serviceID && claim.NetworkID == networkID {
			return addr
		}
	}
	return netip.Addr{}
}

// fakeClaims implements traffic.Addresses for overlay networks.
type fakeClaims struct{ d *daemon }

// update implements cluster.Config.Reach. Like the real one, it does not wait.
func (f fakeClaims) update(r peers.Reach) {
	f.d.m.w.locked(func() {
		if !f.d.dead && !r.SameEntries {
			f.d.m.tunnels = slices.Clone(r.Entries)
		}
	})
	if r.SameClaims || r.Claims.Services == nil {
		return
	}
	f.d.m.w.locked(func() {
		if !f.d.dead {
			f.d.m.claims = claims(r.Claims)
		}
	})
	f.d.table.ClaimsChanged()
}

// Claims returns those in the machine's networks. An address has not ended while a container there still has it.
func (f fakeClaims) Claims() (own network.Claims, services map[string]network.Service) {
	m := f.d.m
	own = network.Claims{}
	m.w.locked(func() {
		services = m.claims.Services
		for addr, claim := range m.claims.Overlays {
			if m.networks[claim.NetworkID].Subnet.Contains(addr) {
				claim.Ended = claim.Ended && !m.hasLeased(addr)
				own[addr] = claim
			}
		}
	})
	return own, services
}

func (m *machine) hasLeased(addr netip.Addr) bool {
	for _, lease := range m.leases {
		if slices.ContainsFunc(lease, func(a network.Attachment) bool { return a.Addr.Addr() == addr }) {
			return true
		}
	}
	return false
}

func (f fakeClaims) NamedVIP(serviceID, networkID string) (vip netip.Addr) {
	m := f.d.m
	m.w.locked(func() {
		if m.claims.Services[serviceID].Named {
			vip = m.claims.virtualIP(serviceID, networkID)
		}
	})
	return vip
}

func (fakeClaims) Take(context.Context, []netip.Addr, []netip.Addr) error  { return nil }
func (fakeClaims) Relay(context.Context, []netip.Addr, []netip.Addr) error { return nil }
func (fakeClaims) Used([]netip.Addr)                                       {}
