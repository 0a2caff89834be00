// SPDX-License-Identifier: BSD-2-Clause

package shutdown

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"satld/internal/util/loop"
)

// fake records the steps. If it hangs, each takes all the time that it gets.
type fake struct {
	begun time.Time
	hangs bool
	steps []string
}

var errStuck = errors.New("stuck")

func (f *fake) step(ctx context.Context, name string) {
	f.steps = append(f.steps, fmt.Sprint(name, " ", time.Since(f.begun)))
	if f.hangs {
		<-ctx.Done()
	}
}

func (f *fake) BeginShutdown()                      { f.steps = append(f.steps, "503") }
func (f *fake) AnnounceShutdown()                   { f.steps = append(f.steps, "announce") }
func (f *fake) AwaitSuccessors(ctx context.Context) { f.step(ctx, "successors") }
func (f *fake) AwaitReported(ctx context.Context)   { f.step(ctx, "reports") }
func (f *fake) HandOver(ctx context.Context) error  { f.step(ctx, "hand over"); return ctx.Err() }

func (f *fake) StopAll(ctx context.Context, _ time.Time) error {
	if f.step(ctx, "stop"); f.hangs {
		return errStuck
	}
	return nil
}

func TestSteps(t *testing.T) {
	const sec = time.Second
	for _, c := range []struct {
		name        string
		limits      Limits
		hangs       bool
		connections time.Duration // when the last one ends
		want        string
	}{
		{"quick", Limits{time.Minute, 0}, false, 0, "successors 0s, stop 0s, reports 0s, hand over 0s"},
		{"notice", Limits{time.Minute, 8 * sec}, false, 10 * sec, "successors 0s, stop 8s, reports 8s, hand over 10s"},
		{"long notice", Limits{time.Minute, time.Hour}, false, 0, "successors 0s, stop 30s, reports 30s, hand over 30s"},
		{"endless connection", Limits{time.Minute, 0}, false, time.Hour, "successors 0s, stop 0s, reports 0s, hand over 20s"},
		{"everything hangs", Limits{time.Minute, 8 * sec}, true, time.Hour, "successors 2s, stop 20s, reports 1m0s, hand over 1m0s"},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := &fake{begun: time.Now(), hangs: c.hangs}
			n := &Node{Containers: f, Cluster: f, Log: slog.New(slog.DiscardHandler), Connections: func(context.Context) (int, error) {
				return int(max(c.connections-time.Since(f.begun), 0)), nil
			}}
			afterStop := false
			n.StopGateway = func(context.Context) error {
				afterStop = n.Step().Stage == Connections
				return nil
			}
			// The first client leaves, and the second gets the outcome of the same shutdown.
			gone, leave := context.WithCancel(t.Context())
			left := loop.Go(func() { _ = n.Run(gone, c.limits) })
			synctest.Wait()
			leave()
			<-left
			if err := n.Run(t.Context(), Limits{}); errors.Is(err, errStuck) != c.hangs || !afterStop {
				t.Errorf("%s: got %v; the gateway has outlasted the containers: %t", c.name, err, afterStop)
			}
			if got, want := strings.Join(f.steps, ", "), "503, hand over 0s, announce, "+c.want; got != want {
				t.Errorf("%s:\ngot  %s\nwant %s", c.name, got, want)
			}
		})
	}
}
