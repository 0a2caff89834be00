// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"satld/executor/internal/stop"
	"satld/internal/util/loop"
)

// laggingTraffic spans a node that learns of a stop only after lag.
type laggingTraffic struct {
	*fakeTraffic
	lag time.Duration
}

func (l laggingTraffic) AnnounceStop(ctx context.Context, _ string) error {
	loop.Sleep(ctx, l.lag)
	return ctx.Err()
}

func TestTaskServesUntilAllNodesKnowItsSuccessor(t *testing.T) {
	for lag, want := range map[time.Duration]time.Duration{3 * time.Second: 3 * time.Second, time.Hour: stop.AnnounceLimit} {
		synctest.Test(t, func(t *testing.T) {
			b := newBench(t)
			defer b.close()
			c := startedTask(t, b, webTask(nil))
			synctest.Wait()
			c.(*controller).executor.backends.traffic = laggingTraffic{b.traffic, lag}
			stopped := make(chan error)
			go func() { stopped <- c.Shutdown(t.Context()) }()
			time.Sleep(want - time.Millisecond)
			before := b.traffic.serving(taskContainerID("task1"))
			time.Sleep(2 * time.Millisecond)
			if after := b.traffic.serving(taskContainerID("task1")); !before || after {
				t.Errorf("lag %v: serving %t just before %v, %t just after", lag, before, want, after)
			}
			if err := <-stopped; err != nil {
				t.Fatal(err)
			}
		})
	}
}
