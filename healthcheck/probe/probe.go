// SPDX-License-Identifier: BSD-2-Clause

// Package probe makes one attempt to find out whether a task works: a command
// in its container, an HTTP, gRPC or TCP request to its address, or a look at its
// status file. An attempt is bounded in time and output, and returns only when
// nothing that it started still runs.
//
// What the results add up to is decided in package healthcheck.
package probe

import (
	"context"
	"time"
)

// Probe is one kind of check of one task.
//
// Attempt makes one attempt. It returns only when nothing that it started
// still runs. The timeout starts when the probe itself runs, after its set-up.
// If ctx ends first, the attempt is abandoned: everything it started is
// killed, and the result is meaningless.
type Probe interface {
	Attempt(ctx context.Context, timeout time.Duration) Result
}

// Staged is a Probe that needs a set-up before it runs. Any other Probe runs as soon as
// its attempt begins.
type Staged interface {
	Probe
	// AttemptStaged is Attempt, and calls started when the set-up is over.
	AttemptStaged(ctx context.Context, timeout time.Duration, started func()) Result
}

// Gated is a Probe with special attempts for containers that have yet to pass a
// health gate (profile gate). For any other Probe, the gate uses Attempt and never
// ends early.
type Gated interface {
	Probe
	// AttemptGate makes an attempt that only GatePass passes.
	AttemptGate(ctx context.Context, timeout time.Duration) Result
	// AttemptControl makes a control probe, which finds out whether the task itself
	// gives the answers.
	AttemptControl(ctx context.Context, timeout time.Duration) Result
}
