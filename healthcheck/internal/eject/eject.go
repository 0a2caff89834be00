// SPDX-License-Identifier: BSD-2-Clause

// Package eject decides from frequent checks when a task is failing before its verdict. It does no I/O, and reads no clock.
package eject

import (
	"time"

	"satld/healthcheck/probe"
	"satld/healthcheck/taskhealth"
)

const (
	// Every is the time between two checks. With Confirm, a task that refuses or answers errors is out within 1 s.
	Every = 900 * time.Millisecond
	// Confirm is the time after which a failed check is repeated, so that one error ejects nothing.
	Confirm = 50 * time.Millisecond
	// patience is how long a check waits for an answer. A frozen task is out within 3 s.
	patience = 2 * time.Second

	// A task loses its open connections once it has answered with errors, or not at all, for this long.
	errorsLast   = 2 * time.Second
	silenceLasts = 5 * time.Second

	// An ejection lasts holdStep for each earlier one, at most maxHold. One is forgotten for each forgetAfter in traffic.
	holdStep    = 5 * time.Second
	maxHold     = 5 * time.Minute
	forgetAfter = time.Minute
)

// Timeout returns that of a check with a probe whose last results are log. A probe that is usually slow
// gets more time, but never more than its own.
func Timeout(own time.Duration, log []probe.Result) time.Duration {
	limit := patience
	for _, r := range log {
		if r.Passed() {
			limit = max(limit, 2*r.End.Sub(r.Start))
		}
	}
	return min(limit, own)
}

// Check is the result of one check.
type Check struct {
	Failure string        // "" if it has passed
	Took    time.Duration // a failure that took long needs no confirmation
	// Began and Ended are when the failure was observed. That is earlier than the check if it only repeats a probe's result.
	Began, Ended time.Time
	Silent       bool // the failure is a timeout
	Overloaded   bool // so is its whole service, and its failures cost no penalty
}

// State is what the checks of a task have shown.
type State struct {
	taskhealth.Ejection

	began   time.Time // when the first of the checks began that have failed in a row
	doubted bool      // the last check was the first to fail
	earlier int       // ejections that are not forgotten
	since   time.Time // when Failing was last set or cleared
}

// Step returns the state after a check, and the time from the start of that one to the next.
func (s State) Step(c Check, now time.Time) (_ State, next time.Duration) {
	doubted := s.doubted
	s.doubted = false
	s.timeFailure(c)
	switch {
	case c.Failure == "" && c.Overloaded:
		s.Failing = ""
	case c.Failure == "" && s.Failing != "" && now.Sub(s.since) >= min(time.Duration(s.earlier)*holdStep, maxHold):
		s.Failing, s.since, s.earlier = "", now, s.earlier+1
	case c.Failure == "", s.Failing != "":
	case !doubted && c.Took < Every/2:
		s.doubted = true
		return s, Confirm
	default:
		s.Failing, s.since, s.earlier = c.Failure, now, max(0, s.earlier-int(now.Sub(s.since)/forgetAfter))
	}
	s.InPenalty = c.Failure == "" && s.Failing != ""
	if c.Failure == "" {
		return s, max(Every, 4*c.Took) // a slow probe may be expensive for the task
	}
	if left := errorsLast - c.Began.Sub(s.began); !s.Lasting && left > 0 {
		return s, min(Every, max(left, Confirm))
	}
	return s, Every
}

// timeFailure brings Lasting up to date.
func (s *State) timeFailure(c Check) {
	if c.Failure == "" {
		s.began, s.Lasting = time.Time{}, false
		return
	}
	if s.began.IsZero() {
		s.began = c.Began
	}
	limit := errorsLast
	if c.Silent {
		limit = silenceLasts
	}
	s.Lasting = s.Lasting || c.Ended.Sub(s.began) >= limit
}
