// SPDX-License-Identifier: BSD-2-Clause

package loop

import (
	"context"
	"iter"
	"time"
)

// Double returns the pause that follows last in a back-off that doubles from first up to most,
// without jitter. After 0 that is first. It has no state, so a caller can store the pause.
func Double(last, first, most time.Duration) time.Duration { return min(max(2*last, first), most) }

// Attempts yields at once, even if ctx is done, and then after each pause of Double until ctx is
// done. The value is the pause that follows the attempt.
func Attempts(ctx context.Context, first, most time.Duration) iter.Seq[time.Duration] {
	return func(yield func(time.Duration) bool) {
		for pause := first; yield(pause) && Sleep(ctx, pause); {
			pause = Double(pause, first, most)
		}
	}
}
