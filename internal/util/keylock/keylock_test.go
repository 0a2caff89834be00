// SPDX-License-Identifier: BSD-2-Clause

package keylock

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
)

func TestLocks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l Locks
		unlock := l.Lock("a")
		l.Lock("b")() // another key is free

		ctx, cancel := context.WithCancel(t.Context())
		gaveUp := make(chan error, 1)
		go func() { _, err := l.LockContext(ctx, "a"); gaveUp <- err }()
		locked := make(chan func(), 1)
		go func() { locked <- l.Lock("a") }()
		synctest.Wait()
		if len(gaveUp) > 0 || len(locked) > 0 {
			t.Fatal("a held key was locked again")
		}
		cancel()
		if err := <-gaveUp; !errors.Is(err, context.Canceled) {
			t.Errorf("cancelled wait returned %v, want the context's error", err)
		}
		unlock()
		(<-locked)()

		if _, err := l.LockContext(ctx, "a"); !errors.Is(err, context.Canceled) {
			t.Errorf("a free key with a cancelled context: %v, want the context's error", err)
		}
		if len(l.locks) > 0 {
			t.Errorf("%d unused locks are kept", len(l.locks))
		}
	})
}
