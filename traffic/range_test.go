// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"pgregory.net/rapid"

	"satld/internal/model/condition"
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

func (postponingFilter) Resume(context.Context, redirect.Rules) error { return nil }
func (postponingFilter) Taken() []string                              { return nil }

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
		c.Redirector, c.Forwarder = f, f
	})
}

// In reverse order, ports form no range, so each one is planned by itself.
func TestRangeHasThePoolsOfItsPorts(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		backends := rapid.SliceOfNDistinct(anyBackend, 1, 5, func(b Backend) string { return b.ContainerID }).Draw(t, "backends")
		together := pickAll(backends)
		var single []*record
		for _, r := range together {
			if len(r.Ports) > 0 && rapid.Bool().Draw(t, "yields") {
				r.choice.Yields = []condition.Pool{poolOfPort(rapid.SampledFrom(r.Ports).Draw(t, "port"))}
			}
			reversed := *r
			reversed.Ports = slices.Clone(r.Ports)
			slices.SortFunc(reversed.Ports, func(a, b redirect.Port) int { return cmp.Compare(b.Published, a.Published) })
			single = append(single, &reversed)
		}
		got, want := planPools(together, nil), planPools(single, nil)
		if !slices.EqualFunc(got, want, redirect.Pool.Equal) {
			t.Fatalf("got %v\nwant %v", got, want)
		}
		lists := indexPools(got)
		for _, p := range got {
			if found, all := lists.endpoints(p.Key()), (redirect.Rules{Pools: got}).Endpoints(p.Key()); !slices.Equal(found, all) {
				t.Fatalf("%s has the endpoints %v, want %v", p.Key(), found, all)
			}
		}
	})
}

// Each port that is planned by itself allocates.
func TestRangeIsPlannedAsOneValue(t *testing.T) {
	allocations := func(ports int) float64 {
		many := task(3, serving, withRange(ports))
		many.Ports[len(many.Ports)-1].Target = 80
		records := pickAll([]Backend{many, task(2, serving)})
		return testing.AllocsPerRun(3, func() { planPools(records, nil) })
	}
	if short, long := allocations(100), allocations(10000); long > 2*short {
		t.Errorf("%v allocations for 10,000 ports, and %v for 100", long, short)
	}
}

func TestRangeUpToTheLastPort(t *testing.T) {
	b := task(2, serving)
	b.Ports = []redirect.Port{{Proto: "udp", Published: 65534, Target: 65534}, {Proto: "udp", Published: 65535, Target: 65535}}
	r := pickAll([]Backend{b})[0]
	pools := newPlanner(false).update(inputs{changes: map[string]change{b.ContainerID: {now: r}}, claims: new(claimView)}).Pools
	if len(pools) != 4 || pools[3].Published != 65535 || pools[3].Endpoints[0].Port() != 65535 {
		t.Errorf("got %v", pools)
	}
}

// A Cut that is stopped begins again, and the change waits until it has stopped.
func TestOtherServiceLetsTheCutOfARangeRun(t *testing.T) {
	f := &fakeFilter{cutTakes: time.Second}
	bubble(t, f, func(t *testing.T, tab *Table) {
		must(t, tab.Put(t.Context(), task(3, serving, withRange(100))))
		synctest.Wait()
		must(t, tab.Put(t.Context(), task(2, serving)))
		f.with(func() {
			if len(f.broken) > 0 {
				t.Error("the cut was stopped")
			}
		})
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
