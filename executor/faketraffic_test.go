// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"maps"
	"net/netip"
	"slices"
	"sync"
	"time"

	"satld/internal/model/condition"
	"satld/internal/util/loop"
	"satld/traffic"
)

type fakeTraffic struct {
	j          *journal
	mu         sync.Mutex
	backends   map[string]traffic.Backend
	stuckUntil time.Time     // Withdraw is not confirmed before this time
	peersNeed  time.Duration // for each Confirm

	incomplete  bool      // other nodes have not reported yet
	back        time.Time // when the services last began to serve
	removeStuck bool      // Remove is never confirmed
	putStuck    bool      // Put of a serving backend is never confirmed
}

func (f *fakeTraffic) Put(ctx context.Context, m traffic.Backend) error {
	f.mu.Lock()
	f.backends[m.ContainerID] = m
	f.j.add("put serving=%t", m.Serving)
	f.mu.Unlock()
	if f.putStuck && m.Serving {
		<-ctx.Done()
		return ctx.Err()
	}
	return nil
}

func (f *fakeTraffic) Withdraw(ctx context.Context, id string) error {
	f.mu.Lock()
	m := f.backends[id]
	m.Serving, m.Unhealthy = false, false
	f.backends[id] = m
	stuck := time.Until(f.stuckUntil)
	f.mu.Unlock()
	if stuck > 0 {
		select {
		case <-time.After(stuck):
		case <-ctx.Done():
			f.j.add("withdraw unconfirmed")
			return ctx.Err()
		}
	}
	f.j.add("withdraw")
	return nil
}

func (f *fakeTraffic) Flush(ctx context.Context) error {
	f.mu.Lock()
	stuck := time.Until(f.stuckUntil)
	f.mu.Unlock()
	loop.Sleep(ctx, max(stuck, 0))
	return ctx.Err()
}

func (f *fakeTraffic) SetStage(id string, stage traffic.Stage) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if m, ok := f.backends[id]; ok && m.Stage != stage {
		m.Stage = stage
		f.backends[id] = m
		f.j.add("stage %s", stage)
	}
}

func (f *fakeTraffic) Confirm(ctx context.Context) error {
	defer f.j.add("confirm")
	if f.peersNeed > 0 {
		loop.Sleep(ctx, f.peersNeed)
	}
	return f.Flush(ctx)
}

func (*fakeTraffic) AnnounceStop(context.Context, string) error { return nil }
func (*fakeTraffic) SetListeners(string, []netip.AddrPort)      {}

// Choice ejects every task that fails.
func (f *fakeTraffic) Choice(id string) (condition.Choice, bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	b, known := f.backends[id]
	c := condition.Choice{Standing: b.Standing()}
	switch {
	case b.Failing:
		c.Reason = condition.ReasonEjected
	case !b.Serving:
		c.Reason = condition.ReasonWithdrawn
	}
	for _, other := range f.backends {
		c.Replaced = c.Replaced || other.ContainerID != id && other.ServiceID == b.ServiceID && other.Serving && other.Process
	}
	c.BesideCalm = c.Replaced && c.Load != condition.Calm
	return c, known
}

func (f *fakeTraffic) HasAddr(serviceID string, addr netip.Addr) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, b := range f.backends {
		if b.ServiceID == serviceID && len(b.Endpoints) > 0 && b.Endpoints[0].Addr == addr {
			return true
		}
	}
	return false
}

func (f *fakeTraffic) Served(serviceID string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return slices.ContainsFunc(slices.Collect(maps.Values(f.backends)), func(b traffic.Backend) bool {
		return b.ServiceID == serviceID && b.Serving && b.Process
	})
}

// stick leaves Withdraw and Flush unconfirmed for d.
func (f *fakeTraffic) stick(d time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.stuckUntil = time.Now().Add(d)
}

func (f *fakeTraffic) Remove(ctx context.Context, id string) error {
	if f.removeStuck {
		<-ctx.Done()
		return ctx.Err()
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	delete(f.backends, id)
	f.j.add("remove")
	return nil
}

func (f *fakeTraffic) backend(id string) traffic.Backend {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.backends[id]
}

func (f *fakeTraffic) serving(id string) bool {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.backends[id].Serving
}

func (*fakeTraffic) FlushPorts(context.Context, string) error { return nil }
func (*fakeTraffic) Distinct(string) bool                     { return false }
func (*fakeTraffic) ServiceAt(netip.Addr) (string, bool)      { return "", true }
