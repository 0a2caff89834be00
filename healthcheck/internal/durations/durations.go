// SPDX-License-Identifier: BSD-2-Clause

// Package durations computes with the times that users set, which may be too long to add.
package durations

import "time"

// Forever is the longest duration. It stands for never.
const Forever = time.Duration(1<<63 - 1)

// Sum adds durations that are not negative. It stops at Forever.
func Sum(durations ...time.Duration) time.Duration {
	var total time.Duration
	for _, d := range durations {
		if total += d; total < 0 {
			return Forever
		}
	}
	return total
}

// Times multiplies a duration that is not negative. It stops at Forever.
func Times(n int, d time.Duration) time.Duration {
	if d > 0 && time.Duration(n) > Forever/d {
		return Forever
	}
	return time.Duration(n) * d
}
