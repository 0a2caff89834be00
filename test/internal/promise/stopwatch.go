// SPDX-License-Identifier: BSD-2-Clause

package promise

import (
	"slices"
	"time"

	"satld/test/internal/schedule"
)

// Stopwatch holds the excuses of one client to their limits, whatever conditions a judge has for them.
type Stopwatch struct {
	begun [excuses]time.Duration
}

// Use is a request that needs an excuse. Its times count from the start of the schedule.
type Use struct {
	Excuse Excuse
	At     time.Duration
	Event  time.Duration      // the last step, fault or repair, with which the limit begins again; never an act of satld
	Specs  []schedule.Service // that the tasks of the service may have
	Slack  time.Duration
}

// Expired records a use, and reports whether the client has needed that excuse for longer than its limit.
func (s *Stopwatch) Expired(u Use) bool {
	e := u.Excuse
	if e == None || !e.Avoidable() {
		return false
	}
	if s.begun[e] <= u.Event {
		s.begun[e] = u.At
	}
	allows := func(spec schedule.Service) bool { return u.At-s.begun[e] <= e.Limit(spec).With(u.Slack) }
	return !slices.ContainsFunc(u.Specs, allows)
}
