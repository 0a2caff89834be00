// SPDX-License-Identifier: BSD-2-Clause

package executor

import (
	"slices"
	"time"

	"github.com/docker/docker/api/types/container"

	"satld/internal/loop"
)

// Docker's delays between the end of a container and its restart by its policy. Each is twice the
// one before.
const (
	minRestartDelay = 100 * time.Millisecond
	maxRestartDelay = time.Minute
	steadyRun       = 10 * time.Second // a run of this length resets the delay
)

// policy returns the restart policy of a container of `run`. Tasks have none: their service
// replaces them.
func (r Record) policy() container.RestartPolicy {
	if r.TaskID != "" || r.HostConfig == nil {
		return container.RestartPolicy{}
	}
	return r.HostConfig.RestartPolicy
}

// failed reports whether the last run ended with an error, or was stopped for its health.
func (r Record) failed() bool { return r.ExitCode != 0 || r.failure() != "" }

// retriesLeft reports whether the policy on-failure:N allows another restart.
func (r Record) retriesLeft() bool {
	limit := r.policy().MaximumRetryCount
	return limit == 0 || r.Restarts < limit
}

// planRestart decides whether the container's restart policy starts it again, now that a run has
// ended after the time ran, and records when. If the machine was restarted, the end is not the
// container's fault: the restart is neither delayed nor counted.
func (r *Record) planRestart(ran time.Duration, rebooted bool, now time.Time) bool {
	p := r.policy()
	switch {
	case p.IsNone() || r.ManuallyStopped || p.IsOnFailure() && !r.failed():
		return false
	case rebooted:
		r.RestartAt = now
		return true
	case p.IsOnFailure() && !r.retriesLeft():
		return false
	}
	if ran >= steadyRun {
		r.RestartDelay = 0
	}
	r.delayRestart(now)
	r.Restarts++
	return true
}

// delayRestart records when the next attempt to restart the container is due.
func (r *Record) delayRestart(now time.Time) {
	r.RestartDelay = loop.Double(r.RestartDelay, minRestartDelay, maxRestartDelay)
	r.RestartAt = now.Add(r.RestartDelay)
}

// startsWithDaemon reports whether the restart policy starts an ended container when the daemon
// starts. As in Docker, `always` includes containers that a client has stopped.
func (r Record) startsWithDaemon() bool {
	p := r.policy()
	switch {
	case r.State != Exited || r.Started.IsZero():
		return false
	case p.IsAlways():
		return true
	case r.ManuallyStopped:
		return false
	}
	return p.IsUnlessStopped() || p.IsOnFailure() && r.failed() && r.retriesLeft()
}

// planStartWithDaemon makes a restart due now if startsWithDaemon says so.
func (r *Record) planStartWithDaemon() {
	if r.startsWithDaemon() {
		r.resetRestarts()
		r.State, r.RestartAt = Restarting, time.Now()
	}
}

// resetRestarts forgets earlier restarts and stops, because a client or a new daemon starts the
// container.
func (r *Record) resetRestarts() {
	if r.TaskID == "" {
		r.Restarts, r.RestartDelay, r.RestartAt, r.ManuallyStopped = 0, 0, time.Time{}, false
	}
}

// needs returns the names or IDs of the containers that must run before this one can start.
func (r Record) needs() []string {
	h := r.HostConfig
	if h == nil {
		return nil
	}
	out := []string{h.NetworkMode.ConnectedContainer(), h.IpcMode.Container(), h.PidMode.Container()}
	for _, link := range h.Links {
		name, _ := SplitLink(link)
		out = append(out, name)
	}
	return slices.DeleteFunc(out, func(s string) bool { return s == "" })
}
