// SPDX-License-Identifier: BSD-2-Clause

package traffic

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"satld/internal/util/loop"
	"satld/traffic/redirect"
)

// No change waits for a slow audit. If none completes, everything is still written once a minute.
func TestChangeGoesBeforeAnAudit(t *testing.T) {
	f := &fakeFilter{}
	bubble(t, f, func(t *testing.T, tab *Table) {
		must(t, tab.Put(t.Context(), task(2, serving)))
		f.with(func() { f.looks = 20 * time.Second })
		time.Sleep(auditEvery + time.Second) // in the middle of one
		start := time.Now()
		must(t, tab.Withdraw(t.Context(), "container000002"))
		if took := time.Since(start); took != 0 || f.endpoints() != "" {
			t.Errorf("the withdrawal took %s, endpoints %q", took, f.endpoints())
		}
		applied, _ := f.count()
		for i := range 120 {
			start = time.Now()
			for range 2 { // the second one changes no rule
				must(t, tab.Put(t.Context(), task(byte(3+i), serving)))
			}
			if took := time.Since(start); took != 0 {
				t.Fatalf("change %d took %s", i, took)
			}
			time.Sleep(3 * time.Second)
		}
		if after, _ := f.count(); after-applied < 125 || after-applied > 127 {
			t.Errorf("%d writes for 120 changes in six minutes", after-applied)
		}
	})
}

// Cases pool-3 and pool-6.
func TestDriftIsRepaired(t *testing.T) {
	f := &fakeFilter{}
	bubble(t, f, func(t *testing.T, tab *Table) {
		must(t, tab.Put(t.Context(), task(2, serving)))
		for _, broken := range []error{nil, errors.New("cannot list")} {
			f.mu.Lock()
			f.rules, f.drifted, f.auditErr = redirect.Rules{}, true, broken
			f.mu.Unlock()
			time.Sleep(auditEvery)
			synctest.Wait()
			if got := f.endpoints(); got != "10.88.0.2" {
				t.Errorf("after a flush and %s: %q", auditEvery, got)
			}
			f.with(func() { f.auditErr = nil })
		}
		// If no audit sees the difference, the rules are restored within a minute.
		f.mu.Lock()
		f.rules = redirect.Rules{}
		f.mu.Unlock()
		time.Sleep(reassertEvery)
		synctest.Wait()
		if got := f.endpoints(); got != "10.88.0.2" {
			t.Errorf("not written again within a minute: %q", got)
		}
		applies, audits := f.count()
		time.Sleep(10 * time.Minute)
		a, b := f.count()
		if a-applies > 11 || b-audits > 121 || b-audits < 100 {
			t.Errorf("in 10 idle minutes %d writes and %d audits", a-applies, b-audits)
		}
	})
}

// If a repair fails, the state of the filter is unknown, and even a change that affects no
// rule is not confirmed.
func TestUnknownStateIsNotConfirmed(t *testing.T) {
	f := &fakeFilter{}
	bubble(t, f, func(t *testing.T, tab *Table) {
		must(t, tab.Put(t.Context(), task(2, serving)))
		f.with(func() { f.drifted, f.applyErr = true, func(int) error { return errors.New("busy") } })
		time.Sleep(auditEvery)
		synctest.Wait()
		soon, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		if err := tab.Put(soon, task(2, serving)); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("%v", err)
		}
	})
}

// watchedFilter reports a loss for each element of flushes.
type watchedFilter struct {
	*fakeFilter
	flushes chan struct{}
}

func (w watchedFilter) Watch(ctx context.Context, lost func()) error {
	for loop.Wait(ctx, w.flushes, -1) {
		lost()
	}
	return nil
}

func TestReportedLossIsRepairedAtOnce(t *testing.T) {
	f := &fakeFilter{}
	var flushes chan struct{}
	bubble(t, f, func(t *testing.T, tab *Table) {
		must(t, tab.Put(t.Context(), task(2, serving)))
		f.with(func() { f.rules, f.drifted = redirect.Rules{}, true })
		flushes <- struct{}{}
		synctest.Wait()
		if got := f.endpoints(); got != "10.88.0.2" {
			t.Errorf("endpoints after a flush: %q", got)
		}
	}, func(c *Config) {
		flushes = make(chan struct{})
		c.Redirector = watchedFilter{f, flushes}
	})
}
