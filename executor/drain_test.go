// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/moby/swarmkit/v2/agent/exec"

	"satld/traffic"
)

// stopSteps returns the steps of a stop in the journal, up to the first signal.
func stopSteps(b *bench) string {
	var steps []string
	for _, l := range b.j.all() {
		if verb, _, _ := strings.Cut(l, " "); slices.Contains([]string{"withdraw", "stage", "confirm", "kill"}, verb) {
			if steps = append(slices.Compact(steps), l); verb == "kill" {
				break
			}
		}
	}
	return strings.Join(steps, ", ")
}

func TestStagesOfStop(t *testing.T) {
	for name, tc := range map[string]struct {
		stop func(context.Context, exec.Controller) error
		want string
	}{
		"planned": {
			func(ctx context.Context, c exec.Controller) error { return c.Shutdown(ctx) },
			"withdraw, stage draining, confirm, stage handed-over, confirm, kill 15",
		},
		"killed": {
			func(ctx context.Context, c exec.Controller) error { return c.Terminate(ctx) },
			"withdraw, stage handed-over, kill 9",
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			b := newBench(t)
			defer b.close()
			_, c := running(t, b, nil, nil)
			if err := tc.stop(t.Context(), c); err != nil {
				t.Fatal(err)
			}
			if got := stopSteps(b); got != tc.want {
				t.Errorf("%s: %s; want %s", name, got, tc.want)
			}
		})
	}
}

func TestUnhealthyTaskIsHandedOverAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		defer b.close()
		bad := failingSwitch(b)
		_, c := running(t, b, everySecond(2), nil)
		bad.Store(true)
		if err := c.Wait(t.Context()); err == nil {
			t.Error("an unhealthy task did not fail")
		}
		if got, want := stopSteps(b), "withdraw, stage handed-over, withdraw, kill 15"; got != want {
			t.Errorf("%s; want %s", got, want)
		}
	})
}

func TestPlainContainerHasNoStages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBench(t)
		defer b.close()
		id := created(t, b, nil)
		if err := b.node.Start(t.Context(), id); err != nil {
			t.Fatal(err)
		}
		if err := b.node.Stop(t.Context(), id, nil, ""); err != nil {
			t.Fatal(err)
		}
		if got, want := stopSteps(b), "withdraw, kill 15"; got != want {
			t.Errorf("%s; want %s", got, want)
		}
	})
}

// The next daemon has the stage before it first writes the packet filter.
func TestNextDaemonPublishesStage(t *testing.T) {
	for at, want := range map[time.Duration]traffic.Stage{time.Second: traffic.Draining, 4 * time.Second: traffic.HandedOver} {
		synctest.Test(t, func(t *testing.T) {
			b := newBench(t)
			b.rt.ignoreTerm = true
			_, c := running(t, b, nil, drainOf("3s"))
			ctx, cancel := context.WithTimeout(t.Context(), at)
			defer cancel()
			if err := c.Shutdown(ctx); err == nil {
				t.Fatal("the stop has ended too early")
			}
			b.close()
			clear(b.traffic.backends)
			b.open()
			defer b.close()
			if got := b.traffic.backend(taskContainerID("task1")).Stage; got != want {
				t.Errorf("after %v the stage is %q, want %q", at, got, want)
			}
		})
	}
}
