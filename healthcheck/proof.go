// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import "time"

const (
	// The first proofPasses passes are at most proofInterval apart, so that they cover the preset's monitor time.
	proofInterval = 5 * time.Second
	proofPasses   = 4
	// proofRetry is the longest wait after a failure. It leaves common intervals, and so their verdicts, as they are.
	proofRetry = time.Minute
	// maxConfirmations keeps a flaky probe from delaying a rollout without end. After so many, only its verdict counts.
	maxConfirmations = 4
)

// Proof connects a probe to a rollout that wants passes as proof. The monitor's loop calls both functions, so they must not block.
//
// Rules: docs/reference/health/rollouts.md, "With the preset".
type Proof struct {
	// Active reports whether the rollout still waits for the task.
	Active func() bool
	// Unconfirmed is called with true after the first pass and when the probe begins to fail, and with false after the next pass.
	Unconfirmed func(bool)
}

// proofState is how far a probe has come in its Proof.
type proofState struct {
	passes        int
	confirmations int
	unconfirmed   bool
}

// awaitsProof reports whether a rollout waits for further passes. The rules for a start cover the first.
func (c *watched) awaitsProof() bool {
	return c.Proof != nil && c.Settings.Action != None && !c.health.starting() && c.Proof.Active()
}

// foldProof updates the proof after the health has got a result.
func (c *watched) foldProof(r Result) {
	t := &c.proof
	if r.Passed() {
		t.passes++
	}
	lacksPass := t.passes == 1 || c.health.FailingStreak > 0
	unconfirmed := lacksPass && t.confirmations < maxConfirmations && c.awaitsProof()
	if unconfirmed == t.unconfirmed {
		return
	}
	if !unconfirmed {
		t.confirmations++
	}
	t.unconfirmed = unconfirmed
	c.Proof.Unconfirmed(unconfirmed)
}

// proofDelay shortens the wait for the next probe while a rollout needs its result.
func (c *watched) proofDelay(usual time.Duration) time.Duration {
	switch {
	case !c.awaitsProof():
		return usual
	case c.health.FailingStreak > 0:
		return min(usual, proofRetry)
	case c.proof.passes < proofPasses:
		return min(usual, proofInterval)
	}
	return usual
}
