// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"satld/internal/host/cpuwait"
)

// runQueue lets a task wait all the time while it is long.
type runQueue struct {
	long    atomic.Bool
	samples atomic.Int32
}

func (q *runQueue) CPUWait(string) (cpuwait.Sample, error) {
	q.samples.Add(1)
	return cpuwait.Sample{At: time.Now(), Queued: q.long.Load()}, nil
}

func (*runQueue) OwnCPUWait() (cpuwait.Threads, error) { return cpuwait.Threads{}, nil }

func TestStarvationIsInTheCondition(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b, probes := newBench(t, withLeader), new(hanging)
		queue := &b.rt.runQueue
		defer b.close()
		b.node.taskExecutor.probes.newProbe = probes.NewProbe
		if err := prepared(t, b, webTask(everySecond(1000))).Start(t.Context()); err != nil {
			t.Fatal(err)
		}
		if time.Sleep(time.Minute); queue.samples.Load() > 0 {
			t.Error("a task that passes is sampled")
		}
		probes.Store(true)
		for i, long := range []bool{false, true, false} {
			queue.long.Store(long)
			time.Sleep(2 * starvationKept)
			if got := b.node.List()[0].Condition.Starved; got != long {
				t.Errorf("step %d: starved is %v", i, got)
			}
		}
	})
}
