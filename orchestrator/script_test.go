// SPDX-License-Identifier: BSD-2-Clause

package orchestrator

import (
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/condition"
)

// The simulated cluster: a real store behind a proposer that fails on demand,
// SwarmKit's own scheduler, and agents that do with tasks
// what scripts say. All of it in virtual time.

// script says how a task behaves.
type script struct {
	prepare  time.Duration // time until READY
	reject   string        // if set, it becomes REJECTED instead, with this error
	start    time.Duration // time from STARTING to RUNNING; negative: never
	lives    time.Duration // time from RUNNING (or STARTING if it never runs) until it ends; 0: forever
	complete bool          // it exits with status 0
	err      string        // Status.Err when it ends
	code     int32
	stop     time.Duration // time from the order to stop until it ends

	capacity int // reported once it is prepared

	pid  int                  // reported while it starts, as in a stack
	runs *condition.Condition // reported once it runs; may be nil

	atStart func(*api.Task) script // if set, its result applies from the start of the process on
}

// good returns the script of a task that starts in a second and keeps running.
func good(*api.Task) script {
	return script{prepare: 100 * time.Millisecond, start: time.Second, stop: 300 * time.Millisecond}
}

// failsAfter returns the script of a task that starts and fails after d.
func failsAfter(d time.Duration) func(*api.Task) script {
	return func(t *api.Task) script {
		s := good(t)
		s.lives, s.err, s.code = d, "task: non-zero exit (3)", 3
		return s
	}
}

// byImage selects the script by the task's image.
func byImage(scripts map[string]func(*api.Task) script) func(*api.Task) script {
	return func(t *api.Task) script {
		if f := scripts[t.Spec.GetContainer().Image]; f != nil {
			return f(t)
		}
		return good(t)
	}
}
