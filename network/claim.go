// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"cmp"
	"maps"
	"net/netip"
	"slices"
	"time"
)

// maxSpare is how many addresses of ended containers a network keeps for their owners.
const maxSpare = 512

// Owner is whom an address is kept for: a service, or else the container with a name.
type Owner struct {
	ServiceID string `json:",omitempty"`
	Container string `json:",omitempty"`
}

// Claim keeps an address for an owner, because clients may have learned it: the virtual IP of a
// service, or the address of a container, also after its end. Nodes exchange it as JSON.
type Claim struct {
	NetworkID string
	Owner
	Addr6 netip.Addr `json:",omitzero"`  // the IPv6 address of the same container
	VIP   bool       `json:",omitempty"` // no container ever has it
	Ended bool       `json:",omitempty"` // its container has ended
	Since time.Time  `json:",omitzero"`  // when it was made, or its container ended
	Used  time.Time  `json:",omitzero"`  // when a client last connected to it after that end
}

// Claims are claims by their IPv4 address.
type Claims map[netip.Addr]Claim

// Spare returns the addresses of ended containers in a network, in the order in which others may get
// them: first those that no client has used since, and of these and of the rest the oldest first.
func (c Claims) Spare(networkID string) []netip.Addr {
	spare := slices.DeleteFunc(slices.Collect(maps.Keys(c)), func(a netip.Addr) bool {
		return c[a].NetworkID != networkID || !c[a].Ended
	})
	slices.SortFunc(spare, func(a, b netip.Addr) int {
		return cmp.Or(c[a].Used.Compare(c[b].Used), c[a].Since.Compare(c[b].Since), a.Compare(b))
	})
	return spare
}

// Trim ends the claims that exceed a network's limit.
func (c Claims) Trim(networkID string) {
	spare := c.Spare(networkID)
	for _, a := range spare[:max(0, len(spare)-maxSpare)] {
		delete(c, a)
	}
}

// Service is what the claims of a service depend on. Nodes exchange it as JSON.
type Service struct {
	Networks []string // IDs
	VIP      bool     `json:",omitempty"` // it has a virtual IP in each network
	Named    bool     `json:",omitempty"` // its name resolves to that
	Distinct bool     `json:",omitempty"` // no task can stand in for another
}

// ClusterClaims is what the cluster says about claims.
type ClusterClaims struct {
	Services map[string]Service // by ID; nil if the manager is too old to say
	Overlays Claims             // in overlay networks
}
