// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"fmt"
	"testing"
	"time"
)

func TestFollow(t *testing.T) {
	now, addr := time.Unix(1e9, 0).UTC(), fromUint(1)
	of := func(id string, c Claim) Claim {
		c.NetworkID, c.ServiceID, c.ServiceName = "n", id, "shop"
		return c
	}
	shop := Service{Name: "shop", Networks: []string{"n"}, VIP: true}
	formerVIP := of("old", Claim{WasVIP: true, Ended: true, Orphaned: true, Since: now})
	for name, c := range map[string]struct {
		services   map[string]Service
		have, want Claim
	}{
		"removed":             {nil, of("old", Claim{VIP: true}), formerVIP},
		"in another network":  {map[string]Service{"old": {Name: "shop", VIP: true}}, of("old", Claim{VIP: true}), formerVIP},
		"back in the network": {map[string]Service{"old": shop}, formerVIP, of("old", Claim{VIP: true})},
		"replaced at once":    {map[string]Service{"new": shop}, of("old", Claim{VIP: true}), of("new", Claim{VIP: true})},
		"its task still runs": {map[string]Service{"new": shop}, of("old", Claim{}), of("old", Claim{})},
		"back without a virtual IP": {
			map[string]Service{"new": {Name: "shop", Networks: []string{"n"}}}, formerVIP, of("new", Claim{WasVIP: true, Ended: true, Since: now}),
		},
		"an older manager sends no names": {
			map[string]Service{"new": {Networks: []string{"n"}}},
			Claim{NetworkID: "n", Owner: Owner{ServiceID: "old"}, Ended: true}, Claim{NetworkID: "n", Owner: Owner{ServiceID: "old"}, Ended: true, Orphaned: true},
		},
	} {
		claims := Claims{addr: c.have}
		if claims.Follow(c.services, now); claims[addr] != c.want {
			t.Errorf("%s: got %+v, want %+v", name, claims[addr], c.want)
		}
	}
}

// Short-lived services have filled a subnet. The next task takes the oldest of their addresses, and none that web had.
func TestRemovedServicesGiveWay(t *testing.T) {
	now, claims := time.Unix(1e9, 0), Claims{}
	for i := range uint32(20) {
		c := Claim{Owner: Owner{ServiceID: "web"}, Ended: true, Since: now.Add(time.Duration(i)*time.Minute - time.Hour)}
		if i >= 3 {
			c.ServiceID, c.Orphaned = fmt.Sprint("preview", i), true
		}
		claims[fromUint(i)] = c
	}
	for _, service := range []string{"web", "blog"} {
		if got := claims.Reclaim(claims.Spare("", now), service, now); got != fromUint(3) {
			t.Errorf("%s gets %s of %s", service, got, claims[got].ServiceID)
		}
	}
}
