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
	Attempt(ctx context.Context, o Order) Result
}

// Order says how to make an attempt.
type Order struct {
	Timeout time.Duration
	Method  Method
	Started func() // is called when the set-up is over, and the probe runs
}

// Method selects the special attempts for containers that have yet to pass a health gate (profile gate). Only HTTP
// tells them apart, so the gate of any other probe never ends early.
type Method int

// The methods.
const (
	Plain   Method = iota
	Gated          // only GatePass passes
	Control        // likewise, and it finds out whether the task itself gives the answers
)
