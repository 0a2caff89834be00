// SPDX-License-Identifier: BSD-2-Clause

package restart

import (
	"hash/fnv"
	"time"

	"satld/internal/model/policy"
)

// Service labels that make the restart delay grow.
const (
	// LabelMaxDelay is the delay up to which it doubles with each failure in a row.
	LabelMaxDelay = "satl.restart.max-delay"
	// LabelResetAfter is how long a task must run for the delay to begin again.
	LabelResetAfter = "satl.restart.reset-after"
)

// DefaultResetAfter applies to services without LabelResetAfter.
const DefaultResetAfter = 10 * time.Minute

// derivedResetAfter is Docker's time for containers. A longer delay only adds to the outage of a task that serves between its crashes.
const derivedResetAfter = 10 * time.Second

// jitterShare is the inverse of the part of a delay that chance may take off.
const jitterShare = 4

// Backoff is how the restart delay of a service grows.
type Backoff struct {
	Max        time.Duration // 0 if it does not
	ResetAfter time.Duration
}

// BackoffOf reads the labels of a service. It ignores invalid ones, which the API refuses.
func BackoffOf(labels map[string]string) Backoff {
	read := func(name string, unset time.Duration) time.Duration {
		if value, ok := labels[name]; ok {
			if d, err := time.ParseDuration(value); err == nil && d > 0 {
				return d
			}
		}
		return unset
	}
	resetAfter := DefaultResetAfter
	if policy.Of(labels).Derived.Has(policy.MaxDelay) {
		resetAfter = derivedResetAfter
	}
	return Backoff{Max: read(LabelMaxDelay, 0), ResetAfter: read(LabelResetAfter, resetAfter)}
}

// Delay returns the longest restart delay after a number of earlier failures in a row.
func (b Backoff) Delay(first time.Duration, failures uint64) time.Duration {
	delay := first
	for ; failures > 0 && delay > 0 && delay < b.Max; failures-- {
		delay += min(delay, b.Max-delay)
	}
	return delay
}

// DelayAfter returns the restart delay after a task has failed. The jitter follows from the task's
// ID, so that each leader plans the same, and tasks that failed together do not return together.
func (p Policy) DelayAfter(taskID string, failures uint64) time.Duration {
	delay := p.Backoff.Delay(p.Delay, failures)
	h := fnv.New32a()
	h.Write([]byte(taskID))
	return max(p.Delay, delay-time.Duration(float64(delay/jitterShare)*float64(h.Sum32())/(1<<32)))
}

// Next returns the delay after a task has completed or failed, and the tally with that restart. The
// derived back-off is only for failures, because many workers exit with 0 by design.
func (p Policy) Next(taskID string, used Tally, completed bool, at time.Time) (time.Duration, Tally) {
	if completed && p.DerivedBackoff {
		p.Backoff.Max = 0
	}
	return p.DelayAfter(taskID, used.InRow), used.Plus(p, at)
}
