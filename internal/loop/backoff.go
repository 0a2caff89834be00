// SPDX-License-Identifier: BSD-2-Clause

package loop

import (
	"context"
	"iter"
	"time"

	"github.com/cenkalti/backoff/v5"
)

// Backoff returns pauses that double from first up to most, without jitter.
func Backoff(first, most time.Duration) backoff.BackOff {
	return &backoff.ExponentialBackOff{InitialInterval: first, MaxInterval: most, Multiplier: 2}
}

// Attempts yields at once, even if ctx is done, and then after each pause of Backoff until ctx is
// done. The value is the pause that follows the attempt.
func Attempts(ctx context.Context, first, most time.Duration) iter.Seq[time.Duration] {
	return func(yield func(time.Duration) bool) {
		for pauses := Backoff(first, most); ; {
			if pause := pauses.NextBackOff(); !yield(pause) || !Sleep(ctx, pause) {
				return
			}
		}
	}
}

// Double returns the pause that follows last in Backoff(first, most), for callers that keep or
// store the pause themselves. After 0 that is first.
func Double(last, first, most time.Duration) time.Duration { return min(max(2*last, first), most) }
