// SPDX-License-Identifier: BSD-2-Clause

package judge

import (
	"slices"
	"time"

	"satld/healthcheck/taskhealth"
)

// This file probes a starting task between its regular probes, while it listens. Only a pass counts.
//
// Rules: docs/reference/health/defaults.md, "Early probes".

const (
	// The wait for the next look is the task's age divided by earlyBackoff, and at least minEarlyWait. So a task that
	// is ready after 10 s is found within 1 s, and after 50 s the wait has outgrown the regular 5 s.
	minEarlyWait = 50 * time.Millisecond
	earlyBackoff = 10
	// The wait is also restFactor times as long as the last round took, up to maxRest. A round includes its wait for
	// a slot, so costly probes and a busy node both slow the rounds down.
	restFactor = 3
	maxRest    = time.Second
)

// early is the state of the rounds between two regular probes. A round is a Look, and an Early probe if the task listens.
type early struct {
	planned bool          // a round waits for its time, or is under way
	due     time.Time     // of that round
	took    time.Duration // of the last one
}

// probesEarly reports whether a task waits for a first pass whose time the user has left to satld.
func (w *Watched) probesEarly(facts taskhealth.Facts) bool {
	waits := w.InStart() && !facts.Admitted && !w.Waived && w.ReplaceReason == ""
	return facts.Rules.Probe.Early && !w.Rules.FixedStart && waits
}

// acceptsClients reports whether a task listens where its clients will connect. Until then a pass may come from another
// server: the one that initializes a database answers only on a unix socket or on the loopback.
func acceptsClients(listening, published []uint16) bool {
	if len(published) == 0 {
		return len(listening) > 0
	}
	return slices.ContainsFunc(published, func(port uint16) bool { return slices.Contains(listening, port) })
}

// planEarly plans the next round, if that can be expected to end before the next regular probe.
func (s *step) planEarly(role taskhealth.Role) {
	w := &s.Probes[role]
	w.early.planned = false
	if !w.probesEarly(s.facts) {
		return
	}
	backoff, rest := s.now.Sub(w.Started)/earlyBackoff, min(restFactor*w.early.took, maxRest)
	due := s.now.Add(max(minEarlyWait, backoff, rest))
	if due.Add(w.early.took).Before(w.due) {
		w.early.planned, w.early.due = true, due
		s.wait(role, Look, due)
	}
}

func (s *step) looked(role taskhealth.Role, sight taskhealth.Sight) {
	if acceptsClients(sight.Ports, s.clientTCP()) {
		s.do(Try, role, Early)
	} else {
		s.retryEarly(role)
	}
}

// retryEarly ends a round without a pass.
func (s *step) retryEarly(role taskhealth.Role) {
	e := &s.Probes[role].early
	e.took = s.now.Sub(e.due)
	s.planEarly(role)
}

// abandonEarly makes way for a regular probe, so that the task gets one probe at a time.
func (s *step) abandonEarly(role taskhealth.Role) {
	e := &s.Probes[role].early
	if e.planned {
		s.do(Abandon, role, Look)
		s.do(Abandon, role, Early)
	}
	*e = early{}
}
