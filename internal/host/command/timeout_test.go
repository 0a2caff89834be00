// SPDX-License-Identifier: BSD-2-Clause

package command

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"
)

// slow simulates a tool that takes d.
func slow(d *time.Duration) Runner {
	return func(ctx context.Context, c Command) (string, error) {
		ctx, cancel := context.WithTimeout(ctx, c.Timeout)
		defer cancel()
		select {
		case <-time.After(*d):
			return "done", nil
		case <-ctx.Done():
			return "", &Error{Command: c, Status: -1, Err: ctx.Err()}
		}
	}
}

// On a host whose tools take seconds, a call runs out of time a few times and then never
// again, even with many quick calls in between. When the host recovers, so does the timeout.
func TestTimeoutAdaptsToHost(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &AdaptiveTimeout{Min: 3 * time.Second, Max: 24 * time.Second}
		takes := 10 * time.Second
		run := p.Runner(slow(&takes))
		for i, want := range []time.Duration{6 * time.Second, 12 * time.Second} {
			if _, err := run(t.Context(), New("tool")); !errors.Is(err, context.DeadlineExceeded) || p.Current() != want {
				t.Fatalf("%d: %v, bound %v, want %v", i, err, p.Current(), want)
			}
		}
		for range 30 { // an hour of it
			takes = 10 * time.Second
			if out, err := run(t.Context(), New("tool")); out != "done" || err != nil {
				t.Fatalf("a tool that takes %v runs out of time after %v: %v", takes, p.Current(), err)
			}
			takes = 100 * time.Millisecond
			for range 20 {
				if _, err := run(t.Context(), New("tool")); err != nil {
					t.Fatal(err)
				}
				time.Sleep(5 * time.Second)
			}
		}
		for range 200 {
			_, _ = run(t.Context(), New("tool"))
			time.Sleep(5 * time.Second)
		}
		if p.Current() != p.Min {
			t.Errorf("the timeout stays at %v", p.Current())
		}
	})
}

// A tool that hangs takes no longer than the maximum. A caller that gives up does not raise
// the timeout.
func TestTimeoutMaximum(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &AdaptiveTimeout{Min: 3 * time.Second, Max: 20 * time.Second}
		takes := time.Hour
		run := p.Runner(slow(&takes))
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := run(ctx, New("tool")); err == nil || p.Current() != p.Min {
			t.Fatalf("%v, bound %v", err, p.Current())
		}
		err := p.Do(ctx, func(ctx context.Context) error { return ctx.Err() })
		if err == nil || p.Current() != p.Min {
			t.Fatalf("%v, bound %v", err, p.Current())
		}
		for range 10 {
			begun := time.Now()
			if _, err := run(t.Context(), New("tool")); err == nil {
				t.Fatal("done")
			}
			if took := time.Since(begun); took > p.Max {
				t.Fatalf("took %v", took)
			}
		}
		if p.Current() != p.Max {
			t.Errorf("bound %v", p.Current())
		}
		// Several calls that hang at the same time raise it only once.
		p = &AdaptiveTimeout{Min: time.Second, Max: time.Minute}
		done := make(chan error)
		for range 5 {
			go func() {
				done <- p.Do(t.Context(), func(ctx context.Context) error { <-ctx.Done(); return ctx.Err() })
			}()
		}
		for range 5 {
			if err := <-done; !errors.Is(err, context.DeadlineExceeded) {
				t.Error(err)
			}
		}
		if p.Current() != 2*time.Second {
			t.Errorf("bound %v", p.Current())
		}
	})
}

// The timeout is never outside its limits, and changes by at most a factor of two.
func TestTimeoutProperties(t *testing.T) {
	rapid.Check(t, func(r *rapid.T) {
		p := &AdaptiveTimeout{Min: time.Second, Max: 10 * time.Second}
		for range rapid.IntRange(1, 50).Draw(r, "calls") {
			bound := p.Current()
			took := time.Duration(rapid.Int64Range(0, int64(bound)).Draw(r, "took"))
			p.note(bound, took, rapid.Bool().Draw(r, "expired"))
			p.lastNeeded = p.lastNeeded.Add(-time.Duration(rapid.Int64Range(0, int64(2*DecayAfter)).Draw(r, "ago")))
			if b := p.Current(); b < p.Min || b > p.Max || b < bound/2 || b > 2*bound {
				r.Fatalf("%v after %v", b, bound)
			}
		}
	})
}
