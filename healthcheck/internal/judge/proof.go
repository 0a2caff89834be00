// SPDX-License-Identifier: BSD-2-Clause

package judge

import (
	"time"

	"satld/healthcheck/internal/finding"
	"satld/healthcheck/taskhealth"
)

// This file gives a rollout the passes that it wants as proof.
//
// Rules: docs/reference/health/rollouts.md, "Proving a release".

const (
	// The first proofPasses passes are at most proofInterval apart, so that they cover the derived monitor time.
	proofInterval = 5 * time.Second
	proofPasses   = 4
	// proofRetry is the longest wait after a failure. It leaves common intervals, and so their verdicts, as they are.
	proofRetry = time.Minute
	// maxConfirmations keeps a flaky probe from delaying a rollout without end. After so many, only its verdict counts.
	maxConfirmations = 4
)

// Proof is how far one probe has come in proving a release.
type Proof struct {
	Unconfirmed bool // it needs another pass: it has had only one, or has failed since

	passes        int
	confirmations int
}

// awaitsProof reports whether a rollout waits for further passes. The rules for a start cover the first.
func (w *Watched) awaitsProof(facts taskhealth.Facts) bool {
	return facts.InRollout && !w.Rules.KeepsTraffic && !w.InStart()
}

// prove updates the proof after a result was judged, and reports whether Unconfirmed has changed.
func (w *Watched) prove(f finding.Finding, facts taskhealth.Facts) (changed bool) {
	t := &w.Proof
	if f.Passed() {
		t.passes++
	}
	lacksPass := t.passes == 1 || w.Failing.Count > 0
	unconfirmed := lacksPass && t.confirmations < maxConfirmations && w.awaitsProof(facts)
	if unconfirmed == t.Unconfirmed {
		return false
	}
	if !unconfirmed {
		t.confirmations++
	}
	t.Unconfirmed = unconfirmed
	return true
}

// prove brings the proof of the task up to date after a result of one of its probes.
func (s *step) prove(role taskhealth.Role, f finding.Finding) {
	if w := &s.Probes[role]; !f.Control && !f.Premature && w.prove(f, s.facts) {
		if w.Proof.Unconfirmed {
			s.firstPass = s.now // or else it has failed, and so has struggled
		} else {
			s.proof.Confirming = s.now.Sub(s.firstPass)
		}
	}
	live, ready := &s.Probes[taskhealth.Live], &s.Probes[taskhealth.Ready]
	s.proof.Unconfirmed = live.Proof.Unconfirmed || ready.Proof.Unconfirmed
	s.proof.Streak = live.Failing.Count > 0 || ready.Failing.Count > 0
}

// Wait returns the time from the end of a probe to the next. It is shorter than Delay while the next result is needed.
func (w *Watched) Wait(facts taskhealth.Facts) time.Duration {
	usual := w.Delay()
	switch {
	case w.Start.Gate.controlDue:
		return 0
	case !w.awaitsProof(facts):
		return usual
	case w.Failing.Count > 0:
		return min(usual, proofRetry)
	case w.Proof.passes < proofPasses:
		return min(usual, proofInterval)
	}
	return usual
}
