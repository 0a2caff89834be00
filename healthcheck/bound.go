// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import (
	"time"

	"satld/healthcheck/internal/durations"
	"satld/healthcheck/internal/judge"
)

// Sustained returns how long a healthy container must fail without a break until it
// is unhealthy, if each probe fails as soon as it begins.
func Sustained(s Settings) time.Duration {
	return durations.Times(s.Retries, s.Interval)
}

// SustainedReplace returns how long a healthy container must fail without a
// break until it is replaced. It is the longest duration if it never is.
func SustainedReplace(s Settings) time.Duration {
	if s.Action != Replace {
		return durations.Forever
	}
	return durations.Times(s.replaceAfter(), s.Interval)
}

// WorstCase returns the longest time that a container may get traffic after it has
// stopped answering. grace is its grace period when it is stopped. The result is the
// longest duration if traffic never stops.
//
// Rule: docs/reference/health/healthchecks.md, "How long a dead container keeps its traffic".
func WorstCase(s Settings, grace time.Duration) time.Duration {
	switch {
	case s.Action == None:
		return durations.Forever
	case s.Action == Unroute || s.replaceAfter() > s.Retries:
		grace = 0 // it leaves traffic before it is stopped
	}
	return durations.Sum(detection(s, s.Retries), grace, PoolRepair)
}

// WorstReplace returns the longest time from when a container stops answering until
// it has been stopped to be replaced, with grace as its grace period. It is the
// longest duration if the container is never replaced.
func WorstReplace(s Settings, grace time.Duration) time.Duration {
	if s.Action != Replace {
		return durations.Forever
	}
	return durations.Sum(detection(s, s.replaceAfter()), grace)
}

// WorstStart returns the longest time that a task may run without ever passing until
// it is replaced. It is the longest duration if the task is never replaced, and 0 if
// nothing waits for a pass.
func WorstStart(s Settings) time.Duration {
	s.Timeout = s.rules().LongestTimeout()
	worst := worstOwnStart(s)
	if s.docker.Retries == 0 || worst == 0 {
		return worst
	}
	// The last retry may begin one cycle after Docker's. Without a start limit, further failures may follow.
	cycles := 1
	if s.StartLimit == 0 {
		cycles += s.replaceAfter() - s.Retries
	}
	return max(worst, durations.Sum(s.rules().DockerStart(s.Timeout), durations.Times(cycles, durations.Sum(s.StartInterval, s.Timeout)), s.Timeout))
}

// worstOwnStart is WorstStart without the time that Docker would allow.
func worstOwnStart(s Settings) time.Duration {
	first := s.firstDelay()
	switch {
	case s.Action == None:
		return 0
	case s.Profile == Gate:
		return durations.Sum(GateBound, GateMinTimeout)
	case s.StartLimit > 0: // a probe that runs at the limit may end
		return durations.Sum(first, s.StartLimit, s.Timeout)
	case s.Action != Replace:
		return durations.Forever
	}
	// The first failure that counts may begin one cycle after StartPeriod.
	c := durations.Sum(s.StartInterval, s.Timeout)
	if s.StartPeriod > 0 {
		first = max(first, durations.Sum(s.StartPeriod, c))
	}
	return durations.Sum(first, durations.Times(s.replaceAfter()-1, c), s.Timeout)
}

// startTimeout returns how long a rollout waits for a task's first pass: until
// the task would be replaced for it, or StartPeriod and the time of all
// retries, if that is longer.
func startTimeout(s Settings) time.Duration {
	worst := WorstStart(s)
	if s.Profile == Docker && s.StartLimit == 0 && s.ReplaceAfter == 0 && s.Action == Replace {
		worst = max(worst, durations.Sum(s.StartPeriod, durations.Times(s.Retries, cycle(s))))
	}
	return min(worst, judge.MaxStart)
}

// detection returns the longest time from when a container stops answering until so
// many failures in a row have been counted. It is one cycle more than there are
// failures, because a probe may have passed just before.
func detection(s Settings, failures int) time.Duration {
	c := cycle(s)
	return durations.Sum(durations.Times(failures, c), c)
}

// cycle returns the longest time from the beginning of a probe to the next.
func cycle(s Settings) time.Duration {
	if s.FixedRate {
		return max(s.Interval, s.Timeout)
	}
	return durations.Sum(s.Interval, s.Timeout)
}
