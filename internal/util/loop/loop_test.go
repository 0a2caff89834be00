// SPDX-License-Identifier: BSD-2-Clause

package loop

import (
	"context"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestAttempts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), 15*time.Second)
		defer cancel()
		start := time.Now()
		var at, pauses []int
		for pause := range Attempts(ctx, time.Second, 5*time.Second) {
			at, pauses = append(at, int(time.Since(start)/time.Second)), append(pauses, int(pause/time.Second))
		}
		if !slices.Equal(at, []int{0, 1, 3, 7, 12}) || !slices.Equal(pauses, []int{1, 2, 4, 5, 5}) || time.Since(start) != 15*time.Second {
			t.Errorf("attempts at %v s with pauses %v s, ended after %v", at, pauses, time.Since(start))
		}
		if n := len(slices.Collect(Attempts(ctx, time.Second, time.Second))); n != 1 {
			t.Errorf("%d attempts after the end of the context, want 1", n)
		}
	})
}

func TestSignal(t *testing.T) {
	var s Signal
	s.Notify()
	first, second := s.Next(), s.Next()
	if Closed(first) {
		t.Error("a waiter sees an earlier change")
	}
	s.Notify()
	if !Closed(first) || !Closed(second) || Closed(s.Next()) {
		t.Error("Notify must wake exactly those that wait")
	}
}

func TestDouble(t *testing.T) {
	var last time.Duration
	for i, want := range []time.Duration{1, 2, 4, 5, 5, 5} {
		if last = Double(last, time.Second, 5*time.Second); last != want*time.Second {
			t.Errorf("pause %d is %v, want %v", i, last, want*time.Second)
		}
	}
}

func TestWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		start, done := time.Now(), Go(func() { time.Sleep(time.Minute) })
		if Wait(ctx, done, time.Second) || time.Since(start) != time.Second {
			t.Error("Wait must fail at its limit")
		}
		if !Wait(ctx, done, -1) || time.Since(start) != time.Minute {
			t.Error("Wait must succeed when the function returns")
		}
		if Wait(ctx, nil, -1) || time.Since(start) != time.Hour {
			t.Error("Wait must fail when the context ends")
		}
	})
}
