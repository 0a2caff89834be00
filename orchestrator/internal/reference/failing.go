// SPDX-License-Identifier: BSD-2-Clause

package reference

import (
	"time"

	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/condition"
	"satld/internal/model/restart"
	"satld/internal/model/taskstate"
	"satld/internal/util/loop"
)

// StableAfter is how long a task must run after failures for its slot to have recovered.
const StableAfter = time.Minute

// Since returns when a task reached its present status.
func Since(t *api.Task) time.Time { return since(t) }

// EndedByItself reports whether a task has failed or completed, and neither its node nor the cluster was
// the cause.
func EndedByItself(t *api.Task) bool {
	return t.Status.State != api.TaskStateShutdown && endedByItself(t)
}

// Served reports whether a task that has ended by itself was RUNNING before, so that it had passed its probe.
func Served(t *api.Task) bool {
	return t.Status.State == api.TaskStateCompleted || condition.Of(t).Passed()
}

// FailingSince returns when the series of failures began that a task ends or follows. It returns the
// zero time for a task that has not failed and replaces none that has.
func FailingSince(t *api.Task) time.Time {
	began := taskstate.Of(t).Restart.FailingSince
	if !EndedByItself(t) {
		return began
	}
	if began.IsZero() {
		// It is the first to fail.
		if Served(t) {
			return since(t)
		}
		return createdAt(t)
	}
	hadRecovered := Served(t) && since(t).Sub(StartedAt(t)) >= StableAfter
	if hadRecovered {
		return since(t)
	}
	return began
}

// RestartsCompleted reports whether a task's policy replaces it even after exit code 0.
func RestartsCompleted(t *api.Task) bool {
	return restart.PolicyOf(t).After(condition.Of(t).Ran).Allows(true)
}

// StartedAt returns when a task was due to start. Unlike Since, it stays when the daemon of its node restarts.
func StartedAt(t *api.Task) time.Time { return loop.Later(createdAt(t), taskstate.Of(t).Restart.DueAt) }
