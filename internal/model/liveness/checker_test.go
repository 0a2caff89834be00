// SPDX-License-Identifier: BSD-2-Clause

package liveness

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"satld/internal/util/loop"
)

type fakeNode struct {
	roundTrip time.Duration
	suspected bool
}

func (n fakeNode) Suspected(string) bool { return n.suspected }

func (fakeNode) Unreported(string) bool { return false }

func (fakeNode) Disowned(string) bool { return false }

func (n fakeNode) Ping(ctx context.Context, _ string) error {
	loop.Sleep(ctx, n.roundTrip)
	return ctx.Err()
}

func TestTimeUntilConfirmed(t *testing.T) {
	for name, c := range map[string]struct {
		node fakeNode
		want time.Duration
	}{
		"near":                     {fakeNode{roundTrip: time.Millisecond}, 0},
		"distant":                  {fakeNode{roundTrip: 2 * time.Second}, 2 * time.Second},
		"firewalled":               {fakeNode{roundTrip: time.Hour}, doubtLimit},
		"firewalled and suspected": {fakeNode{roundTrip: time.Hour, suspected: true}, doubtLimit},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				checker, began := NewChecker(c.node), time.Now()
				for time.Since(began) < time.Hour && (checker.Unreachable(t.Context(), "n") || !checker.Confirm(t.Context(), "n")) {
					time.Sleep(time.Second)
				}
				if got := time.Since(began).Truncate(time.Second); got != c.want {
					t.Errorf("confirmed after %v, want %v", got, c.want)
				}
			})
		})
	}
}

// reportingNode sends its first report at a given time.
type reportingNode struct {
	Nodes
	at    time.Time
	ended bool
}

func (n reportingNode) Unreported(string) bool { return time.Now().Before(n.at) }

func (n reportingNode) Disowned(id string) bool { return n.ended && !n.Unreported(id) }

func TestVouchedAwaitsTheFirstReport(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, c := range []struct {
			after       time.Duration
			ended, want bool
		}{{0, false, true}, {patience / 2, false, true}, {patience / 2, true, false}, {time.Hour, false, true}} {
			begun := time.Now()
			got := NewChecker(reportingNode{at: begun.Add(c.after), ended: c.ended}).Vouched(t.Context(), "task")
			if took := time.Since(begun); got != c.want || took != min(c.after, patience) {
				t.Errorf("%+v: got %v after %v", c, got, took)
			}
		}
	})
}
