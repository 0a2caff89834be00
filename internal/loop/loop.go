// SPDX-License-Identifier: BSD-2-Clause

// Package loop pauses and wakes loops that run in the background.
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

// Nudge sends on a channel with capacity 1 unless it is full.
func Nudge(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}
