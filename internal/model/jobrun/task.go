// SPDX-License-Identifier: BSD-2-Clause

package jobrun

import (
	"github.com/moby/swarmkit/v2/api"

	"satld/internal/model/taskstate"
)

func numberOf(t *api.Task) uint64 {
	if t.JobIteration == nil {
		return 0
	}
	return t.JobIteration.Index
}

// Current reports whether a task belongs to the latest run of a job.
func Current(job *api.Service, t *api.Task) bool { return numberOf(t) == Number(job) }

// Waits reports whether no node was told to start a task yet, so that replacing it repeats no work.
func Waits(t *api.Task) bool {
	if t.DesiredState > api.TaskStateCompleted {
		return false
	}
	return t.DesiredState < api.TaskStateRunning || t.Status.State < api.TaskStateAssigned
}

// Active reports whether a task was told to start and has not ended. It may have a process, whatever
// its node has reported so far.
func Active(t *api.Task) bool {
	onNode := t.Status.State >= api.TaskStateAssigned && t.Status.State <= api.TaskStateRunning
	return onNode && t.DesiredState == api.TaskStateCompleted
}

// Failed reports whether a task is an attempt that did not complete.
func Failed(t *api.Task) bool {
	if Waits(t) {
		return false // the leader has yet to decide whether it counts
	}
	return t.Status.State >= api.TaskStateFailed || Interruption(t) != ""
}

// Interruption returns why an attempt was cut short, or "". A task may still complete before its stop.
func Interruption(t *api.Task) string {
	if t.Status.State == api.TaskStateCompleted {
		return ""
	}
	return taskstate.Of(t).Job.Interruption
}

// TimedOut reports whether the job's timeout has ended an attempt.
func TimedOut(t *api.Task) bool {
	return Interruption(t) != "" && taskstate.Of(t).Job.TimedOut
}
