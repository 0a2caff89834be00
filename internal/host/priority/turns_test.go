// SPDX-License-Identifier: BSD-2-Clause

package priority

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestQuickToolGetsNoTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), turnLength/2)
		defer cancel()
		changed := func() { t.Error("its priority was changed") }
		make(turns, 1).share(ctx, changed, changed)
	})
}

// Busy tasks let a tool run only in its turn, which tools that hang must not keep from it.
func TestToolsTakeTurns(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const hanging, starved = 3, 20
		queue, begun := make(turns, 1), time.Now()
		var raised atomic.Int32
		raise := func() {
			if n := raised.Add(1); n > 1 {
				t.Errorf("%d tools rank above the tasks", n)
			}
		}
		lower := func() { raised.Add(-1) }
		hang, kill := context.WithCancel(t.Context())
		var stuck, working sync.WaitGroup
		for range hanging {
			stuck.Go(func() { queue.share(hang, raise, lower) })
		}
		for range starved {
			ctx, exit := context.WithCancel(t.Context())
			working.Go(func() { queue.share(ctx, func() { raise(); lower(); exit() }, lower) })
		}
		working.Wait()
		if took := time.Since(begun); took > (1+hanging)*turnLength {
			t.Errorf("the starved tools took %v", took)
		}
		synctest.Wait()
		raised.Store(-hanging) // a tool that ends is not lowered
		kill()
		stuck.Wait()
	})
}

func TestToolIsRaisedBeforeItsDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
		defer cancel()
		taken, begun := make(turns, 1), time.Now()
		taken <- struct{}{}
		var after time.Duration
		taken.pace(ctx, func() { after = time.Since(begun) }, func() { t.Error("it was lowered") })
		if after != 5*time.Second {
			t.Errorf("raised after %v", after)
		}
	})
}
