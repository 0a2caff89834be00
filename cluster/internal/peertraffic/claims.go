// SPDX-License-Identifier: BSD-2-Clause

package peertraffic

import (
	"maps"
	"net/netip"
	"slices"

	"github.com/moby/swarmkit/v2/api"

	"satld/cluster/allocator"
	"satld/internal/store/records"
	"satld/internal/util/nested"
	"satld/network"
	"satld/swarmspec"
)

// place is an address in an overlay network.
type place struct {
	networkID string
	addr      netip.Addr
}

// claimView follows the claims in overlay networks, and who has their addresses. Its result is that of
// allocator.ReadClusterClaims.
type claimView struct {
	// stored is by address and network ID: the subnets of removed networks may overlap others.
	stored  map[netip.Addr]map[string]network.Claim
	holders map[place]map[string]network.Owner // by the holder's key
	places  map[string][]place                 // likewise
	touched map[netip.Addr]bool                // the addresses whose claim may have changed
}

func newClaimView() claimView {
	return claimView{stored: map[netip.Addr]map[string]network.Claim{}, holders: map[place]map[string]network.Owner{}, places: map[string][]place{}}
}

func (c *claimView) touch(a netip.Addr) {
	if c.touched == nil {
		c.touched = make(map[netip.Addr]bool)
	}
	c.touched[a] = true
}

func (c *claimView) touchNetwork(id string) {
	for a, claims := range c.stored {
		if _, has := claims[id]; has {
			c.touch(a)
		}
	}
}

func (c *claimView) setClaim(r *api.Resource, exists bool) {
	var claim allocator.StoredClaim
	if records.Decode(r, &claim) != nil {
		return // the allocator logs it
	}
	if c.touch(claim.Addr); exists {
		nested.Put(c.stored, claim.Addr, claim.NetworkID, claim.Claim)
	} else {
		nested.Delete(c.stored, claim.Addr, claim.NetworkID)
	}
}

func (c *claimView) setNode(id string, n *api.Node) {
	if c.release("node " + id); n != nil && len(n.Attachments) > 0 {
		c.hold("node "+id, allocator.Holders([]*api.Node{n}, nil))
	}
}

func (c *claimView) setTask(id string, t *api.Task) {
	if c.release("task " + id); t != nil && swarmspec.InOverlay(t) {
		c.hold("task "+id, allocator.Holders(nil, []*api.Task{t}))
	}
}

func (c *claimView) hold(holder string, byNetwork map[string]map[netip.Addr]network.Owner) {
	for id, addrs := range byNetwork {
		for a, owner := range addrs {
			nested.Put(c.holders, place{id, a}, holder, owner)
			c.places[holder] = append(c.places[holder], place{id, a})
			c.touch(a)
		}
	}
}

func (c *claimView) release(holder string) {
	for _, p := range c.places[holder] {
		nested.Delete(c.holders, p, holder)
		c.touch(p.addr)
	}
	delete(c.places, holder)
}

// at returns the claim on an address as nodes need it, or nil.
func (c *claimView) at(a netip.Addr, networks map[string]*api.Network) (claim *network.Claim) {
	for _, id := range slices.Sorted(maps.Keys(c.stored[a])) {
		stored, holders := c.stored[a][id], c.holders[place{id, a}]
		if stored.ServiceID == "" {
			continue
		}
		held := len(holders) > 0
		if networks[id] != nil && (!held || holders[slices.Max(slices.Collect(maps.Keys(holders)))].ServiceID == stored.ServiceID) {
			claim = &network.Claim{NetworkID: id, Owner: stored.Owner, VIP: stored.VIP && !held, Ended: !stored.VIP && !held}
		}
	}
	return claim
}
