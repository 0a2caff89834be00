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
	closed := func(c <-chan struct{}) bool {
		select {
		case <-c:
			return true
		default:
			return false
		}
	}
	var s Signal
	s.Notify()
	first, second := s.Next(), s.Next()
	if closed(first) {
		t.Error("a waiter sees an earlier change")
	}
	s.Notify()
	if !closed(first) || !closed(second) || closed(s.Next()) {
		t.Error("Notify must wake exactly those that wait")
	}
}
