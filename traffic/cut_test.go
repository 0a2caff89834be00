// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"satld/traffic/redirect"
)

// Cases pool-1, pool-2 and pool-9.
func TestCutsAfterTheWrite(t *testing.T) {
	f := &fakeFilter{}
	bubble(t, f, func(t *testing.T, tab *Table) {
		must(t, tab.Put(t.Context(), task(2, serving)))
		must(t, tab.Put(t.Context(), task(3, serving)))
		synctest.Wait()
		f.mu.Lock()
		f.cuts, f.order = nil, nil
		f.mu.Unlock()
		must(t, tab.Withdraw(t.Context(), "container000002"))
		synctest.Wait()
		if !slices.Equal(f.order, []string{"apply", "cut"}) {
			t.Errorf("order %v", f.order)
		}
		for _, c := range f.cuts {
			if c.All || c.Endpoint.IsValid() {
				t.Errorf("a draining backend's established connections are cut: %+v", c)
			}
			if want := netip.AddrPortFrom(addr(3), map[string]uint16{"tcp": 80, "udp": 53}[c.Proto]); !slices.Equal(c.Keep, []netip.AddrPort{want}) {
				t.Errorf("%+v", c)
			}
		}
		if len(f.cuts) != 4 { // two ports in two address families
			t.Errorf("%+v", f.cuts)
		}
		// Connections that are aborted during the drain must not outlast the stop signal.
		f.with(func() { f.cuts = nil })
		tab.SetStage("container000002", HandedOver)
		synctest.Wait()
		if !slices.ContainsFunc(f.cuts, func(c redirect.Flow) bool { return c.Proto == "tcp" && !c.All && !c.Again }) {
			t.Errorf("before the signal: %+v", f.cuts)
		}
		// When its process ends, all its connections are cut, and a failure of that is
		// retried.
		once := errors.New("netlink")
		f.with(func() { f.cuts, f.cutErr = nil, func(int) error { return once } })
		must(t, tab.Remove(t.Context(), "container000002"))
		synctest.Wait()
		if err := tab.Health(); !errors.Is(err, once) {
			t.Errorf("%v", err)
		}
		f.with(func() { f.cutErr = nil })
		time.Sleep(time.Second)
		synctest.Wait()
		want := map[netip.AddrPort]bool{netip.AddrPortFrom(addr(2), 80): true, netip.AddrPortFrom(addr(2), 53): true}
		for _, c := range f.cuts {
			if c.All && want[c.Endpoint] {
				delete(want, c.Endpoint)
			}
		}
		if len(want) > 0 || tab.Health() != nil {
			t.Errorf("not cut: %v; %v", want, tab.Health())
		}
		// They are cut once more after the next audit, and then never again.
		time.Sleep(2 * auditEvery)
		synctest.Wait()
		n := len(f.cuts)
		time.Sleep(time.Minute)
		synctest.Wait()
		if len(f.cuts) != n {
			t.Errorf("connections are cut a third time: %+v", f.cuts[n:])
		}
	})
}

// However long it takes to cut the connections of a removed backend, no change of the pools
// waits for it. An endpoint that is back in its pool by the next attempt keeps its
// connections.
func TestNoChangeWaitsForCuts(t *testing.T) {
	f := &fakeFilter{}
	bubble(t, f, func(t *testing.T, tab *Table) {
		must(t, tab.Put(t.Context(), task(2, serving)))
		must(t, tab.Put(t.Context(), task(3, serving)))
		synctest.Wait()
		f.with(func() { f.cutTakes, f.cuts = time.Minute, nil })
		begun := time.Now()
		must(t, tab.Remove(t.Context(), "container000002"))
		must(t, tab.Withdraw(t.Context(), "container000003"))
		must(t, tab.Put(t.Context(), task(4, serving)))
		if took := time.Since(begun); took != 0 {
			t.Errorf("three changes took %v", took)
		}
		if got := f.endpoints(); got != "10.88.0.4" {
			t.Errorf("endpoints %s", got)
		}
		f.with(func() { f.cutErr = func(int) error { return errors.New("out of time") } })
		must(t, tab.Put(t.Context(), task(2, serving)))
		time.Sleep(time.Minute + time.Second) // the first cut fails, and the next one has begun
		if tab.Health() == nil {
			t.Error("the failure is not reported")
		}
		f.with(func() { f.cutTakes, f.cutErr = 0, nil })
		time.Sleep(2 * time.Minute)
		if tab.Health() != nil || len(f.cuts) == 0 {
			t.Errorf("cut %v, %v", f.cuts, tab.Health())
		}
		for _, c := range f.cuts {
			if c.Endpoint.Addr() == addr(2) {
				t.Errorf("connections of a current endpoint are cut: %+v", c)
			}
		}
	})
}

// A Cut that runs while a pool gets a new endpoint would cut the connections of that one too.
// It is stopped before the endpoint is written, and then repeated.
func TestCutYieldsToNewEndpoints(t *testing.T) {
	f := &fakeFilter{}
	bubble(t, f, func(t *testing.T, tab *Table) {
		must(t, tab.Put(t.Context(), task(2, serving)))
		must(t, tab.Put(t.Context(), task(3, serving)))
		synctest.Wait()
		f.with(func() { f.cutTakes = time.Minute })
		must(t, tab.Remove(t.Context(), "container000002"))
		synctest.Wait() // its connections are being cut
		f.with(func() { f.cuts, f.order, f.broken = nil, nil, nil })
		begun := time.Now()
		must(t, tab.Put(t.Context(), task(4, serving)))
		if took := time.Since(begun); took != 0 {
			t.Errorf("the new backend took %v", took)
		}
		f.with(func() {
			if !slices.Equal(f.broken, []int{0}) {
				t.Errorf("number of writes before each interrupted Cut: %v, want [0]", f.broken)
			}
			f.cutTakes = 0
		})
		time.Sleep(2 * time.Minute)
		synctest.Wait()
		kept := false
		for _, c := range f.cuts {
			if c.Endpoint.IsValid() {
				continue
			}
			if !slices.ContainsFunc(c.Keep, func(e netip.AddrPort) bool { return e.Addr() == addr(4) }) {
				t.Errorf("connections of the new backend are cut: %+v", c)
			}
			kept = true
		}
		if !kept {
			t.Errorf("the interrupted Cut is not repeated: %+v", f.cuts)
		}
	})
}

// A Cut that runs out of time is retried on its own: the rules are not written again, and the
// packet filter stays healthy.
func TestSlowCutIsRetriedAlone(t *testing.T) {
	f := &fakeFilter{}
	bubble(t, f, func(t *testing.T, tab *Table) {
		must(t, tab.Put(t.Context(), task(2, serving)))
		must(t, tab.Put(t.Context(), task(3, serving)))
		synctest.Wait()
		attempts := 0
		f.with(func() {
			f.cuts = nil
			f.cutErr = func(int) error {
				if attempts++; attempts <= 5 {
					return fmt.Errorf("list states: %w", context.DeadlineExceeded)
				}
				return nil
			}
		})
		must(t, tab.Remove(t.Context(), "container000002"))
		before, _ := f.count()
		for range 40 {
			synctest.Wait()
			if err := tab.Health(); err != nil {
				t.Fatalf("the packet filter counts as broken: %v", err)
			}
			time.Sleep(250 * time.Millisecond)
		}
		synctest.Wait()
		if after, _ := f.count(); after != before {
			t.Errorf("the rules were written %d times more", after-before)
		}
		if len(f.cuts) == 0 {
			t.Errorf("nothing was cut in %d attempts", attempts)
		}
	})
}
