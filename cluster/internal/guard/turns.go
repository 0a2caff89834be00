// SPDX-License-Identifier: BSD-2-Clause

package guard

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/moby/swarmkit/v2/api"
	"github.com/moby/swarmkit/v2/manager/state/store"
	"golang.org/x/sync/semaphore"
	"google.golang.org/grpc/status"

	"satld/internal/model/route"
	"satld/internal/store/limits"
	"satld/internal/store/storepeek"
)

// sharedTurns is how many services may be created at a time.
const sharedTurns = 16

// turns keeps a check valid until its write has ended. Otherwise concurrent requests could exceed a
// limit together, or get the same published port, which SwarmKit too checks before the transaction.
// Only the leader writes, so its own lock is enough.
type turns struct {
	held *semaphore.Weighted

	mu       sync.Mutex
	creating map[string]*api.ServiceSpec // those with a shared turn, by name
}

func newTurns() *turns {
	return &turns{held: semaphore.NewWeighted(sharedTurns), creating: map[string]*api.ServiceSpec{}}
}

// alone waits until no other write is underway.
func (t *turns) alone(ctx context.Context) (release func(), err error) {
	if err := t.held.Acquire(ctx, sharedTurns); err != nil {
		return nil, status.FromContextError(err).Err()
	}
	return func() { t.held.Release(sharedTurns) }, nil
}

// share lets a service be created beside others, if it fits together with all of them. On a busy
// leader each write waits for the store, and in single file these waits would add up.
// If ok is false, only a check in a turn of its own can decide.
func (t *turns) share(ctx context.Context, s *store.MemoryStore, spec *api.ServiceSpec) (release func(), ok bool) {
	if spec == nil || choosesPorts(spec) || route.In(spec.Annotations.Labels) || t.held.Acquire(ctx, 1) != nil {
		return nil, false
	}
	defer func() {
		if !ok {
			t.held.Release(1)
		}
	}()
	name := spec.Annotations.Name
	t.mu.Lock()
	defer t.mu.Unlock()
	s.View(func(tx store.ReadTx) {
		// In a check, a spec replaces the one with its name. So those that are stored by now count once.
		ok = t.creating[name] == nil && storepeek.ServiceNamed(tx, name) == nil &&
			limits.CheckServices(tx, append(slices.Collect(maps.Values(t.creating)), spec)...) == nil
	})
	if !ok {
		return nil, false
	}
	t.creating[name] = spec
	return func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		delete(t.creating, name)
		t.held.Release(1)
	}, true
}
