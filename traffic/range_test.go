// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"context"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"satld/traffic/redirect"
)

const firstOfRange = 20000

// withRange makes a task one of another service, which publishes n consecutive UDP ports.
func withRange(n int) func(*Backend) {
	return func(b *Backend) {
		b.ServiceID, b.ServiceName, b.Ports = "range", "range", nil
		for i := range n {
			port := uint16(firstOfRange + i)
			b.Ports = append(b.Ports, redirect.Port{Proto: "udp", Published: port, Target: port})
		}
	}
}

// postponingFilter needs a value from proceed for each wait for the range.
type postponingFilter struct {
	*fakeFilter
	proceed chan struct{}
}

func (f postponingFilter) AwaitPorts(_ context.Context, ports []redirect.Port) error {
	if slices.ContainsFunc(ports, func(p redirect.Port) bool { return p.Published == firstOfRange }) {
		<-f.proceed
	}
	return nil
}

func TestOnlyItsOwnServiceWaitsForARange(t *testing.T) {
	f := postponingFilter{fakeFilter: &fakeFilter{}}
	bubble(t, f.fakeFilter, func(t *testing.T, tab *Table) {
		ctx, many, web := t.Context(), task(3, serving, withRange(100)), task(2, serving)
		for _, step := range []struct {
			name string
			do   func() error
		}{
			{"Put", func() error { return tab.Put(ctx, many) }},
			{"Withdraw", func() error { return tab.Withdraw(ctx, many.ContainerID) }},
			{"FlushPorts", func() error { return tab.FlushPorts(ctx, many.ContainerID) }},
			{"Remove", func() error { return tab.Remove(ctx, many.ContainerID) }},
		} {
			done := make(chan error, 1)
			go func() { done <- step.do() }()
			synctest.Wait()
			must(t, tab.Put(ctx, web))
			must(t, tab.Withdraw(ctx, web.ContainerID))
			must(t, tab.FlushPorts(ctx, web.ContainerID))
			must(t, tab.Confirm(ctx))
			if len(done) > 0 {
				t.Fatalf("%s has not waited for the range", step.name)
			}
			f.proceed <- struct{}{}
			must(t, <-done)
		}
	}, func(c *Config) {
		f.proceed = make(chan struct{})
		c.Redirector = f
	})
}

// BenchmarkRange measures the work of the loop that all services share, beside a service with 10,000 ports.
func BenchmarkRange(b *testing.B) {
	many, web := task(3, serving, withRange(10000)), task(2, serving)
	for name, switched := range map[string]Backend{"other service": web, "own service": many} {
		b.Run(name, func(b *testing.B) {
			tab := New(Config{Logger: slog.New(slog.DiscardHandler)})
			r := newReconciler(tab)
			put := func(backend Backend) {
				if err := tab.Put(b.Context(), backend); err != nil { // it does not wait before Settled
					b.Fatal(err)
				}
				if r.reconcile(b.Context(), time.Time{}); r.cuts.running != nil {
					r.cuts.finish(b.Context(), <-r.cuts.done())
				}
				r.cuts.once = nil
			}
			put(many)
			put(web)
			for b.Loop() {
				switched.Serving = !switched.Serving
				put(switched)
			}
		})
	}
}
