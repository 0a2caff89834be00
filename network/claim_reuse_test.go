// SPDX-License-Identifier: BSD-2-Clause

package network

import (
	"fmt"
	"net/netip"
	"testing"
	"time"
)

// A client has learned an address of web, and is quiet. No number of updates of another service takes that.
func TestBusyServiceReusesItsOwnAddresses(t *testing.T) {
	for _, c := range []struct {
		subnet string
		pause  time.Duration // between two updates
		used   bool          // clients connect to each address of the busy service after its task's end
		most   int           // addresses that the busy service gets
	}{
		{"10.88.0.0/24", time.Hour, false, manySpare + 8},
		{"10.88.0.0/24", time.Second, false, 256},
		{"10.88.0.0/24", time.Hour, true, 256},
		{"10.88.0.0/27", time.Hour, false, 32},
		{"10.88.0.0/20", time.Hour, false, hoardedSpare + 8},
		{"10.88.0.0/20", time.Hour, true, 4096},
	} {
		s, now, subnet := newState("boot"), time.Unix(1e9, 0), netip.MustParsePrefix(c.subnet)
		s.setNetwork(Network{ID: DefaultID, Subnet: subnet, Gateway: subnet.Addr().Next()})
		start := func(id, service string) netip.Addr {
			t.Helper()
			at, wait, err := s.lease(id, []Place{{NetworkID: DefaultID, Owner: Owner{ServiceID: service}}}, now)
			if err != nil || wait > 0 {
				t.Fatalf("%+v: %s waits for %v: %v", c, id, wait, err)
			}
			return at[0].Addr.Addr()
		}
		learned := start("web-1", "web")
		start("web-2", "web")
		s.release("web-1", now)
		now = now.Add(time.Hour)
		got, running := make(map[netip.Addr]bool), make(map[int]netip.Addr)
		for i := range 8 * 70 {
			if i%8 == 0 {
				now = now.Add(c.pause)
			}
			running[i] = start(fmt.Sprint("busy", i), "busy")
			got[running[i]] = true
			s.release(fmt.Sprint("busy", i-8), now)
			if claim, ok := s.Claims[running[i-8]]; ok && c.used {
				claim.Used = now
				s.Claims[running[i-8]] = claim
			}
		}
		if len(got) > c.most {
			t.Errorf("%+v: the busy service got %d addresses", c, len(got))
		}
		now = now.Add(time.Hour)
		if !c.used { // else the learned address is the only one that seems unused
			start("new", "new")
		}
		if claim := s.Claims[learned]; claim.ServiceID != "web" {
			t.Errorf("%+v: %s now has the claim %+v", c, learned, claim)
		}
	}
}

// Neither rule gives a task an address that clients use, while there is another.
func TestUsedAddressIsNoSurplus(t *testing.T) {
	claims, now, subnet := Claims{}, time.Unix(1e9, 0), netip.MustParsePrefix("10.88.0.0/24")
	for i := range uint32(manySpare) {
		claims[fromUint(i)] = Claim{Owner: Owner{ServiceID: "web"}, Ended: true, Used: now}
	}
	if got := claims.Surplus(claims.Spare("", now), subnet, "web", now); got.IsValid() {
		t.Errorf("all are in use, but %s is surplus", got)
	}
	unused := fromUint(7)
	claims[unused] = Claim{Owner: Owner{ServiceID: "web"}, Ended: true, Since: now.Add(-time.Hour)}
	claims[fromUint(99)] = Claim{Owner: Owner{ServiceID: "db"}, Ended: true}
	spare := claims.Spare("", now)
	if surplus, reclaimed := claims.Surplus(spare, subnet, "web", now), claims.Reclaim(spare, "web", now); surplus != unused || reclaimed != unused {
		t.Errorf("got %s and %s, want %s", surplus, reclaimed, unused)
	}
}
