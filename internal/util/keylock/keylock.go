// SPDX-License-Identifier: BSD-2-Clause

// Package keylock provides a mutex per key, so that work on one container or layer
// waits only for other work on it.
package keylock

import (
	"context"
	"sync"
)

// Locks has a lock for each key. The zero value is ready to use.
type Locks struct {
	mu    sync.Mutex
	locks map[string]*lock // those held or waited for
}

type lock struct {
	held  chan struct{} // holds a token while locked
	users int           // holder and waiters
}

// Lock locks key and returns the function that unlocks it.
func (l *Locks) Lock(key string) (unlock func()) {
	unlock, _ = l.LockContext(context.Background(), key) // fails only with its context
	return unlock
}

// LockContext locks key, or returns ctx's error if that ends first. The caller must
// call unlock once.
func (l *Locks) LockContext(ctx context.Context, key string) (unlock func(), err error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	l.mu.Lock()
	if l.locks == nil {
		l.locks = make(map[string]*lock)
	}
	k := l.locks[key]
	if k == nil {
		k = &lock{held: make(chan struct{}, 1)}
		l.locks[key] = k
	}
	k.users++
	l.mu.Unlock()

	leave := func() {
		l.mu.Lock()
		defer l.mu.Unlock()
		if k.users--; k.users == 0 {
			delete(l.locks, key)
		}
	}
	select {
	case k.held <- struct{}{}:
		return func() { <-k.held; leave() }, nil
	case <-ctx.Done():
		leave()
		return nil, ctx.Err()
	}
}
