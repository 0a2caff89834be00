// SPDX-License-Identifier: BSD-2-Clause

// Package loop pauses and wakes loops that run in the background, and computes how long they wait.
package loop

import (
	"context"
	"time"
)

// Sleep waits for d or until ctx is done, and reports whether ctx is still active.
func Sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return ctx.Err() == nil
}

// Until calls done at once and then after each interval, and reports whether it returned true before ctx was done.
func Until(ctx context.Context, interval time.Duration, done func() bool) bool {
	for !done() {
		if !Sleep(ctx, interval) {
			return false
		}
	}
	return true
}

// Nudge sends on a channel with capacity 1 unless it is full.
func Nudge(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Wait reports whether done is closed or nudged within d and before ctx is done. A negative d means no limit.
func Wait(ctx context.Context, done <-chan struct{}, d time.Duration) bool {
	var expired <-chan time.Time
	if d >= 0 {
		expired = time.After(d)
	}
	select {
	case <-done:
		return true
	case <-expired:
	case <-ctx.Done():
	}
	return false
}

// Closed reports whether a channel is closed. Nothing may send on it.
func Closed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// CloseOnce closes a channel that may be closed already. The caller holds the lock that guards it.
func CloseOnce(c chan struct{}) {
	if !Closed(c) {
		close(c)
	}
}

// Go runs f in a goroutine, and returns a channel that is closed when f has returned.
func Go(f func()) <-chan struct{} {
	done := make(chan struct{})
	go func() {
		defer close(done)
		f()
	}()
	return done
}

// Earliest returns the earlier of two times. Zero stands for no time at all.
func Earliest(a, b time.Time) time.Time {
	if a.IsZero() || !b.IsZero() && b.Before(a) {
		return b
	}
	return a
}

// Earlier returns the earlier of two times. Unlike in Earliest, a zero time counts.
func Earlier(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}

// Later returns the later of two times.
func Later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
