// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"fmt"
	"hash/fnv"
	"time"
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

// maxBackoff bounds both labels. A longer time is probably in the wrong unit.
const maxBackoff = 24 * time.Hour

// jitterShare is the inverse of the part of a delay that chance may take off.
const jitterShare = 4

// Backoff is how the restart delay of a service grows.
type Backoff struct {
	Max        time.Duration // 0 if it does not
	ResetAfter time.Duration
}

// BackoffOf reads the labels of a service. Invalid ones give no back-off and an error.
func BackoffOf(labels map[string]string) (Backoff, error) {
	b := Backoff{ResetAfter: DefaultResetAfter}
	for _, field := range []struct {
		label string
		to    *time.Duration
	}{{LabelMaxDelay, &b.Max}, {LabelResetAfter, &b.ResetAfter}} {
		value, ok := labels[field.label]
		if !ok {
			continue
		}
		d, err := time.ParseDuration(value)
		if err != nil || d <= 0 || d > maxBackoff {
			return Backoff{}, fmt.Errorf("label %s must be a duration such as 5m, longer than 0 and at most %s, not %q", field.label, shortDuration(maxBackoff), value)
		}
		if *field.to = d; b.Max == 0 {
			return Backoff{}, fmt.Errorf("label %s needs %s", LabelResetAfter, LabelMaxDelay)
		}
	}
	return b, nil
}

// Delay returns the longest restart delay after a number of earlier failures in a row.
func (b Backoff) Delay(first time.Duration, failures uint64) time.Duration {
	delay := first
	for ; failures > 0 && delay > 0 && delay < b.Max; failures-- {
		delay = min(2*delay, b.Max)
	}
	return delay
}

// delayAfter returns the restart delay after a task has failed. The jitter follows from the task's
// ID, so that each leader plans the same, and tasks that failed together do not return together.
func (p policy) delayAfter(taskID string, failures uint64) time.Duration {
	delay := p.backoff.Delay(p.delay, failures)
	h := fnv.New32a()
	h.Write([]byte(taskID))
	return max(p.delay, delay-time.Duration(float64(delay/jitterShare)*float64(h.Sum32())/(1<<32)))
}
