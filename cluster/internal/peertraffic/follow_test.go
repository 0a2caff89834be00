// SPDX-License-Identifier: BSD-2-Clause

package peertraffic

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/remotes"
)

func TestSessionLeavesLostManagerOnlyForAnother(t *testing.T) {
	for _, hasOther := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			s, manager := simulate(t, "w")
			const addr = "m:2377"
			s.nodes.Store(addr, manager)
			w := s.start("w", nil, addr).exchange
			settle()
			want := addr
			if hasOther {
				want = "other"
				s.start(want, s.store)
				w.Remotes.Observe(api.Peer{Addr: want}, 1)
			}
			session, cancel := w.UntilManagerLost(t.Context(), addr)
			defer cancel()
			manager.hangs.Store(true)
			time.Sleep(2 * managerTimeout)
			if ended := session.Err() != nil; ended != hasOther {
				t.Errorf("another manager: %t; the session has ended: %t", hasOther, ended)
			}
			for range 20 {
				if got, err := w.AnsweringManagers().Select(); err != nil || got.Addr != want {
					t.Fatalf("selected %v, %v; want %s", got, err, want)
				}
			}
			for range 5 {
				w.Remotes.ObserveIfExists(api.Peer{Addr: "other"}, -remotes.DefaultObservationWeight)
			}
			for range 20 {
				if got, err := w.AnsweringManagers().Select(); err != nil || got.Addr != want {
					t.Fatalf("after failed sessions, selected %v, %v; want %s", got, err, want)
				}
			}
			manager.hangs.Store(false)
			time.Sleep(2 * managerTimeout)
			for range 100 {
				if got, err := w.AnsweringManagers().Select(); err == nil && got.Addr == addr {
					return
				}
			}
			t.Error("the manager that is back is never tried, although the other one keeps failing")
		})
	}
}
