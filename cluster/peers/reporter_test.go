// SPDX-License-Identifier: BSD-2-Clause

package peers

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"satld/traffic"
)

func TestReportBypassesLateManager(t *testing.T) {
	for name, managers := range map[string][]string{"the only one": {"slow"}, "one of two": {"quick", "slow"}} {
		t.Run(name, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { testBypass(t, managers) }) })
	}
}

func testBypass(t *testing.T, managers []string) {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	table := traffic.New(traffic.Config{})
	var hangs atomic.Bool
	var direct atomic.Int32
	reporter := &Reporter{
		Sequence: NewReportSequence("b"), Own: table.LocalBackends, Log: quiet,
		Managers: func() []string { return managers },
		Send: func(ctx context.Context, addr string, _ Report) error {
			if addr == "slow" && hangs.Load() {
				<-ctx.Done()
			}
			return ctx.Err()
		},
		Peers: func(late []string) []string {
			if slices.Equal(late, []string{"slow"}) {
				return []string{"worker"}
			}
			return nil
		},
		SendPeer: func(context.Context, string, Report) error { direct.Add(1); return nil },
	}
	go reporter.Run(ctx)
	start := func(taskID string) {
		if err := table.Put(ctx, task("here", taskID, true).Backend); err != nil {
			t.Fatal(err)
		}
	}
	expect := func(after time.Duration, want int32, when string) {
		t.Helper()
		time.Sleep(after)
		synctest.Wait()
		if got := direct.Load(); got != want {
			t.Fatalf("%s: %d reports to the worker, want %d", when, got, want)
		}
	}
	start("a")
	expect(time.Minute+100*time.Millisecond, 0, "while all managers answer") // between two retries
	hangs.Store(true)
	start("b")
	expect(lateAfter-time.Millisecond, 0, "before the manager is late")
	expect(time.Millisecond, 1, "when it is late")
	expect(time.Minute, 1, "without a change")
	start("c")
	expect(0, 2, "at the next change")
	hangs.Store(false)
	time.Sleep(sendTimeout + 2*sendRetry)
	start("d")
	expect(time.Minute, 2, "after its return")
}
