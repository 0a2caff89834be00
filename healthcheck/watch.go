// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import (
	"context"
	"time"

	"satld/healthcheck/probe"
	"satld/internal/model/taskhealth"
)

// Watch is a container to probe.
type Watch struct {
	ID      string    // container ID
	TaskID  string    // for log messages
	Service string    // whose share of the slots it uses; "" is a share of its own
	Started time.Time // when the main process started

	// Adopted containers are those of an earlier daemon. The fields below are
	// what that daemon knew about them.
	Adopted     bool
	Proved      bool          // it has passed, so that the rules for a start do not apply
	Withdrawn   bool          // it is out of traffic, and stays so until it passes
	Waived      bool          // see Health
	FastestPass time.Duration // likewise

	Settings Settings
	Probe    probe.Probe
	// Changed is called at each change of Status, Withdrawn, Waived or ReplaceReason, in
	// order. The monitor's loop calls it, so it must not block. It is not called
	// after Remove has returned.
	Changed func(Transition)
	// Failing is called like Changed, when FailingStreak leaves 0 and when it returns to 0.
	Failing func(failing bool)
	// Current returns the Settings before each attempt, because a task's labels say which are guesses. It must not
	// block, and may be nil.
	Current func() Settings
	// Proof may be nil.
	Proof *Proof
	// Required is called before each result is judged, and must not block. It may be nil.
	Required func() Requirements
	// Around makes each regular attempt by calling attempt, and may add to its result. It may block, and may be nil.
	Around func(ctx context.Context, timeout time.Duration, attempt func() Result) Result

	// Node joins the watches of one task, each with another Role, and receives what they show beside their verdicts.
	// Without it, a probe is judged alone. Only satld's executor sets these fields.
	Node taskhealth.Node
	Role taskhealth.Role
}

// Proof connects a probe to a rollout that wants passes as proof. The monitor's loop calls both functions, so they must not block.
//
// Rules: docs/reference/health/rollouts.md, "With the preset".
type Proof struct {
	// Active reports whether the rollout still waits for the task.
	Active func() bool
	// Unconfirmed is called with true after the first pass and when the probe begins to fail, and with false after the next pass.
	Unconfirmed func(bool)
}
