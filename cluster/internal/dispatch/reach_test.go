// SPDX-License-Identifier: BSD-2-Clause

package dispatch

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"satld/cluster/internal/clones"
)

// stalledNodes count the checks of their addresses, and answer none.
type stalledNodes struct {
	Nodes
	asked atomic.Int64
}

func (s *stalledNodes) Reaches(ctx context.Context, _, _ string) bool {
	s.asked.Add(1)
	<-ctx.Done()
	return false
}

func TestChecksOfAddressesAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes := new(stalledNodes)
		leader := &term{Dispatcher: &Dispatcher{Nodes: nodes}, ctx: t.Context()}
		for round := int64(1); round <= 2; round++ {
			leader.mu.Lock()
			for range 3 * maxChecks {
				leader.checkReach(&node{instance: clones.Instance{Addr: "192.0.2.1:2377"}})
			}
			leader.mu.Unlock()
			leader.checks.Wait()
			if got := nodes.asked.Load(); got != round*maxChecks {
				t.Errorf("%d checks after round %d, want %d in each", got, round, maxChecks)
			}
		}
	})
}
