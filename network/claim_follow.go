// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"cmp"
	"slices"
	"time"
)

// Follow brings claims up to date with the services that exist, which are given by ID.
//
// A claim outlives its service, because a proxy that has resolved the name keeps sending to the address. It is spare
// until a service with that name is in the network again, as after `compose down` and `up`, and then passes to that one.
func (c Claims) Follow(services map[string]Service, now time.Time) {
	ids := make(map[string]string, len(services)) // by name
	for id, s := range services {
		if s.Name != "" {
			ids[s.Name] = id
		}
	}
	for a, claim := range c {
		if claim.ServiceID == "" {
			continue
		}
		_, exists := services[claim.ServiceID]
		hasTask := !claim.VIP && !claim.Ended
		successor := ids[claim.ServiceName]
		if !exists && !hasTask && slices.Contains(services[successor].Networks, claim.NetworkID) {
			claim.ServiceID = successor
		}
		c[a] = claim.follow(services[claim.ServiceID], now)
	}
}

// follow returns the claim for the present state of its service. The zero value is a removed service.
func (c Claim) follow(s Service, now time.Time) Claim {
	c.ServiceName = cmp.Or(s.Name, c.ServiceName)
	vip := Claim{NetworkID: c.NetworkID, Owner: c.Owner, ServiceName: c.ServiceName, VIP: true}
	if c.WasVIP && !s.Releases(vip) {
		return vip
	}
	if c.VIP && s.Releases(c) {
		c.VIP, c.WasVIP, c.Ended, c.Since = false, true, true, now.UTC().Round(0)
	}
	c.Orphaned = s.Releases(c)
	return c
}
