// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"context"
	"errors"
	"maps"
	"math/rand/v2"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"satld/test/testutil"
	"satld/traffic/redirect"
)

func TestPutAndWithdrawAreConfirmed(t *testing.T) {
	f := &fakeFilter{takes: 20 * time.Millisecond}
	bubble(t, f, func(t *testing.T, tab *Table) {
		must(t, tab.Put(t.Context(), task(2)))
		time.Sleep(time.Second)
		if got := f.endpoints(); got != "" {
			t.Errorf("starting: %q, want an empty pool", got)
		}
		start := time.Now()
		must(t, tab.Put(t.Context(), task(2, serving)))
		if got := f.endpoints(); got != "10.88.0.2" {
			t.Errorf("Put returned and the pool is %q", got)
		}
		if took := time.Since(start); took != f.takes {
			t.Errorf("a single change took %s, the write alone takes %s", took, f.takes)
		}
		start = time.Now()
		confirmed := make(chan error)
		go func() { confirmed <- tab.Withdraw(t.Context(), "container000002") }()
		synctest.Wait()
		if got, known := tab.Lookup(netip.Addr{}, "web"); len(got) > 0 || !known {
			t.Errorf("withdrawn and still in DNS before the packet filter is written: %v", got)
		}
		must(t, <-confirmed)
		if got, took := f.endpoints(), time.Since(start); got != "" || took != f.takes {
			t.Errorf("withdrawn: %q after %s", got, took)
		}
		must(t, tab.Remove(t.Context(), "container000002"))
		if got := f.endpoints(); got != "none" {
			t.Errorf("removed: %q", got)
		}
		for _, id := range []string{"container000002", "never was"} {
			must(t, tab.Withdraw(t.Context(), id))
			must(t, tab.Remove(t.Context(), id))
		}
	})
}

// Changes during a write are combined into the next one.
func TestBurst(t *testing.T) {
	f := &fakeFilter{takes: 20 * time.Millisecond}
	bubble(t, f, func(t *testing.T, tab *Table) {
		before, _ := f.count()
		start := time.Now()
		var wg sync.WaitGroup
		for i := range 30 {
			wg.Go(func() {
				time.Sleep(time.Duration(i) * time.Millisecond / 10)
				must(t, tab.Put(t.Context(), task(byte(i+2), serving)))
			})
		}
		wg.Wait()
		after, _ := f.count()
		if n := after - before; n > 3 || time.Since(start) > 3*f.takes {
			t.Errorf("%d writes in %s for a burst", n, time.Since(start))
		}
		if n := len(strings.Fields(f.endpoints())); n != 30 {
			t.Errorf("%d endpoints", n)
		}
	})
}

// Case pool-4.
func TestFailedApplyIsRetried(t *testing.T) {
	f := &fakeFilter{}
	reg := prometheus.NewRegistry()
	bubble(t, f, func(t *testing.T, tab *Table) {
		must(t, tab.Put(t.Context(), task(2, serving)))
		must(t, tab.Put(t.Context(), task(3, serving)))
		fails := errors.New("exit status 1")
		n, _ := f.count()
		f.with(func() {
			f.applyErr = func(i int) error {
				if i == n+1 {
					return fails
				}
				return nil
			}
		})
		start := time.Now()
		confirmed := make(chan error)
		go func() { confirmed <- tab.Withdraw(t.Context(), "container000002") }()
		synctest.Wait()
		if err := tab.Health(); !errors.Is(err, fails) {
			t.Errorf("the failure is not reported: %v", err)
		}
		select {
		case err := <-confirmed:
			t.Errorf("confirmed before a successful write: %v", err)
		default:
		}
		must(t, <-confirmed)
		if took := time.Since(start); took > time.Second || f.endpoints() != "10.88.0.3" {
			t.Errorf("%q after %s", f.endpoints(), took)
		}
		synctest.Wait()
		if err := tab.Health(); err != nil {
			t.Errorf("after the successful retry: %v", err)
		}
		if got := counter(t, reg, "satl_traffic_applies_total", "failed"); got != 1 {
			t.Errorf("the metric counts %v failures", got)
		}
	}, func(c *Config) { c.Registerer = reg })
}

func counter(t *testing.T, reg *prometheus.Registry, name, label string) float64 {
	t.Helper()
	families, err := reg.Gather()
	must(t, err)
	for _, f := range families {
		if f.GetName() != name {
			continue
		}
		for _, m := range f.GetMetric() {
			if slices.ContainsFunc(m.GetLabel(), func(l *dto.LabelPair) bool { return l.GetValue() == label }) {
				return m.GetCounter().GetValue()
			}
		}
	}
	return 0
}

func TestLastingFailure(t *testing.T) {
	f := &fakeFilter{}
	bubble(t, f, func(t *testing.T, tab *Table) {
		must(t, tab.Put(t.Context(), task(2, serving)))
		broken := errors.New("nft is gone")
		f.with(func() { f.applyErr = func(int) error { return broken } })
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		err := tab.Withdraw(ctx, "container000002")
		if !errors.Is(err, context.DeadlineExceeded) || !strings.Contains(err.Error(), "nft is gone") {
			t.Errorf("%v", err)
		}
		if got, _ := tab.Lookup(netip.Addr{}, "web"); len(got) > 0 {
			t.Error("a withdrawn backend is in DNS until the packet filter is written")
		}
		before, _ := f.count()
		time.Sleep(time.Minute)
		if after, _ := f.count(); after-before < 11 || after-before > 16 {
			t.Errorf("%d attempts in a minute, want one each 5 s", after-before)
		}
		f.with(func() { f.applyErr = nil })
		time.Sleep(5 * time.Second)
		if f.endpoints() != "" || tab.Health() != nil {
			t.Errorf("the change was lost: %q, %v", f.endpoints(), tab.Health())
		}
	})
}

// A restarted daemon does not empty the pools that it left before it has found its tasks.
func TestRestartKeepsPools(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := &fakeFilter{}
		tab := New(Config{Redirector: f})
		ctx, stop := context.WithCancel(t.Context())
		done := make(chan error)
		go func() { done <- tab.Run(ctx) }()
		time.Sleep(900 * time.Millisecond)
		must(t, tab.Put(t.Context(), task(2, serving))) // does not wait
		if n, _ := f.count(); n > 0 {
			t.Error("written while settling")
		}
		tab.Settled()
		tab.Settled()
		synctest.Wait()
		if n, _ := f.count(); n != 1 || f.endpoints() != "10.88.0.2" {
			t.Errorf("%d writes, %q", n, f.endpoints())
		}
		stop()
		<-done
		if f.endpoints() != "10.88.0.2" {
			t.Error("stopping emptied the pools")
		}
		if err := tab.Put(t.Context(), task(3, serving)); err == nil {
			t.Error("a change after Run has returned is confirmed")
		}
		// Without Settled, it continues after a second.
		f2 := &fakeFilter{}
		tab = New(Config{Redirector: f2})
		ctx, stop = context.WithCancel(t.Context())
		go func() { done <- tab.Run(ctx) }()
		time.Sleep(settleWait)
		synctest.Wait()
		if n, _ := f2.count(); n != 1 {
			t.Errorf("%d writes a second after the start", n)
		}
		stop()
		<-done
	})
}

func TestSubnetsFollow(t *testing.T) {
	f := &fakeFilter{}
	var subnets []redirect.Subnet
	bubble(t, f, func(t *testing.T, tab *Table) {
		subnets = []redirect.Subnet{{Bridge: "b", Prefix: netip.MustParsePrefix("10.0.0.0/24")}, {Bridge: "a", Prefix: netip.MustParsePrefix("10.1.0.0/24")}}
		tab.Nudge()
		synctest.Wait()
		if len(f.rules.Subnets) != 2 || f.rules.Subnets[0].Bridge != "a" {
			t.Errorf("%v", f.rules.Subnets)
		}
	}, func(c *Config) { c.Subnets = func() []redirect.Subnet { return subnets } })
}

// openServices returns the IDs of the services that the table's status shows as failing open, sorted.
func openServices(t *Table) []string {
	t.mu.Lock()
	defer t.mu.Unlock()
	return slices.Sorted(maps.Keys(t.catalogue.open()))
}

func TestFailOpenIsSeen(t *testing.T) {
	f := &fakeFilter{}
	bubble(t, f, func(t *testing.T, tab *Table) {
		must(t, tab.Put(t.Context(), task(2, serving, failOpen)))
		must(t, tab.Put(t.Context(), task(2, unhealthy, failOpen)))
		synctest.Wait()
		if got := openServices(tab); !slices.Equal(got, []string{"s-web"}) || f.endpoints() != "10.88.0.2" {
			t.Errorf("%v, %q", got, f.endpoints())
		}
		// A container that is about to stop does not fail open.
		must(t, tab.Withdraw(t.Context(), "container000002"))
		if got := openServices(tab); len(got) > 0 || f.endpoints() != "" {
			t.Errorf("draining: %v, %q", got, f.endpoints())
		}
	})
}

func TestRedirectOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		tab := New(Config{})
		ctx, stop := context.WithCancel(t.Context())
		done := make(chan error)
		go func() { done <- tab.Run(ctx) }()
		tab.Settled()
		must(t, tab.Put(t.Context(), task(2, serving)))
		must(t, tab.Withdraw(t.Context(), "container000002"))
		stop()
		<-done
	})
}

// Case pool-3: 32 replicas, 1000 random steps, and one write in 20 fails. After each confirmed
// step the filter has exactly the endpoints of the backends that serve.
func TestRandomLives(t *testing.T) {
	seed := testutil.Seed(t)
	rnd, faults := rand.New(rand.NewPCG(seed, 1)), rand.New(rand.NewPCG(seed, 2))
	f := &fakeFilter{takes: 10 * time.Millisecond}
	f.applyErr = func(int) error { // in the loop's goroutine
		if faults.IntN(20) == 0 {
			return errors.New("exit status 1")
		}
		return nil
	}
	bubble(t, f, func(t *testing.T, tab *Table) {
		truth := map[byte]bool{} // present: serving?
		for step := range 1000 {
			n := byte(2 + rnd.IntN(32))
			id := task(n).ContainerID
			switch rnd.IntN(4) {
			case 0:
				must(t, tab.Put(t.Context(), task(n)))
				truth[n] = false
			case 1:
				must(t, tab.Put(t.Context(), task(n, serving)))
				truth[n] = true
			case 2:
				must(t, tab.Withdraw(t.Context(), id))
				if _, there := truth[n]; there {
					truth[n] = false
				}
			case 3:
				must(t, tab.Remove(t.Context(), id))
				delete(truth, n)
			}
			var want []netip.Addr
			for m, serves := range truth {
				if serves {
					want = append(want, addr(m))
				}
			}
			slices.SortFunc(want, netip.Addr.Compare)
			if got, _ := tab.Lookup(netip.Addr{}, "web"); !slices.Equal(got, want) {
				t.Fatalf("step %d: DNS has %v, want %v", step, got, want)
			}
			// Put waits only for backends that serve.
			time.Sleep(6 * time.Second)
			var texts []string
			for _, a := range want {
				texts = append(texts, a.String())
			}
			wantText := strings.Join(texts, " ")
			if len(truth) == 0 {
				wantText = "none"
			}
			if got := f.endpoints(); got != wantText {
				t.Fatalf("step %d: the pool has %q, want %q", step, got, wantText)
			}
		}
	})
}

// No change waits for a timer. BenchmarkWithdraw measures changes with a real packet filter.
func TestNoTimerOnTheWay(t *testing.T) {
	f := &fakeFilter{}
	bubble(t, f, func(t *testing.T, tab *Table) {
		start := time.Now()
		for n := range byte(50) {
			must(t, tab.Put(t.Context(), task(n+2, serving)))
		}
		for n := range byte(50) {
			must(t, tab.Withdraw(t.Context(), task(n+2).ContainerID))
		}
		if took := time.Since(start); took != 0 {
			t.Errorf("100 changes took %s of virtual time", took)
		}
	})
}
