// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import (
	"time"

	"satld/healthcheck/probe"
	"satld/internal/model/facts"
)

// This file lets a task run without a probe that the preset has taken from its image. That may be meant for
// another program, such as the web server with which a worker shares its image.
//
// Rules: docs/reference/health/preset.md, "The image's probe".

// waives reports whether a failure ends the wait for the first pass of an optional probe.
func (h Health) waives(s Settings, started time.Time, r Result) bool {
	switch {
	case h.Waived, s.guesses.Probe == facts.ProbeWaived:
		return true
	case len(h.Log) > 1 && cannotRun(h.Log[len(h.Log)-2]) && cannotRun(r):
		return true // once may be the end of the task
	case r.Start.Before(h.dockerGivesUp(s, started)):
		return false
	case !s.guesses.StartLimit, asksToWait(httpStatus(r)):
		return !r.End.Before(h.startBound(s, started))
	}
	return true
}

// cannotRun reports whether the program of a probe is missing, or cannot be executed.
func cannotRun(r Result) bool {
	const notExecutable, notFound = 126, 127 // exit codes of a shell
	return r.Phase == probe.PhaseStart || r.ExitCode == notExecutable || r.ExitCode == notFound
}

// revokeWaiver withdraws a task that fails a probe which another task of its service has passed by now.
func (h *Health) revokeWaiver(s Settings) {
	if h.Waived && !s.guesses.Probe.Optional() {
		h.Waived, h.Status, h.Withdrawn = false, Unhealthy, s.Action != None
	}
}
