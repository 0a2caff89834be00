// SPDX-License-Identifier: BSD-2-Clause

package peertraffic

import (
	"context"
	"sync"
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/cluster/internal/rpc"
	"satld/internal/util/loop"
)

// A worker finds a silent manager within twice managerTimeout. That is long enough for a manager that is only busy.
const managerInterval, managerTimeout = 2 * time.Second, 3 * time.Second

// silentManagers has the managers that have not answered a worker's last ping. The detector finds only lost
// machines, and polls go only to nodes with tasks.
type silentManagers struct {
	mu      sync.Mutex
	addrs   map[string]bool
	changed loop.Signal
}

func (s *silentManagers) has(addr string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.addrs[addr]
}

func (s *silentManagers) set(addr string, silent bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.addrs[addr] == silent {
		return
	}
	if s.addrs == nil {
		s.addrs = make(map[string]bool)
	}
	s.addrs[addr] = silent
	s.changed.Notify()
}

// keep forgets all addresses but those of the managers.
func (s *silentManagers) keep(managers map[api.Peer]int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	kept := make(map[string]bool, len(managers))
	for m := range managers {
		kept[m.Addr] = s.addrs[m.Addr]
	}
	s.addrs = kept
}

// pingManagers keeps t.silent up to date until ctx is done.
func (t *Exchange) pingManagers(ctx context.Context) {
	for begun := time.Now(); loop.Sleep(ctx, managerInterval-time.Since(begun)); {
		begun = time.Now()
		managers := t.Remotes.Weights()
		t.silent.keep(managers)
		hasChoice := len(managers) > 1
		var pings sync.WaitGroup
		for manager := range managers {
			pings.Go(func() { t.silent.set(manager.Addr, hasChoice && t.missesPing(ctx, manager.Addr)) })
		}
		pings.Wait()
	}
}

func (t *Exchange) missesPing(ctx context.Context, addr string) bool {
	ctx, cancel := context.WithTimeout(ctx, managerTimeout)
	defer cancel()
	err := t.Conns.CallManager(ctx, addr, rpc.CallPing, struct{}{}, nil)
	return unanswered(err) || ctx.Err() != nil
}
