// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import (
	"net/http"
	"regexp"
	"slices"
	"time"

	"satld/healthcheck/probe"
	"satld/internal/model/probeoutput"
)

// This file keeps the preset's minutes for tasks that may be starting or recovering.
//
// Rules: docs/reference/health/preset.md, "Time to recover".

// steadyErrors is how long a starting task must answer with errors until it counts as broken.
const steadyErrors = 30 * time.Second

var (
	plainClient = regexp.MustCompile(`\b(curl|wget|fetch|nc)\b|https?://`)
	mysqlClient = regexp.MustCompile(`(?i)mysql|mariadb`)
)

// httpStatus returns the status that a failed probe has got or printed, or 0.
func httpStatus(r Result) int {
	if r.Answer != nil {
		return r.Answer.Status
	}
	return probeoutput.HTTPStatus(r.Output)
}

// asksToWait reports whether an HTTP status comes from a server that is not ready, or from a proxy in front of one.
func asksToWait(status int) bool {
	return slices.Contains([]int{
		http.StatusRequestTimeout, http.StatusTooEarly, http.StatusTooManyRequests,
		http.StatusBadGateway, http.StatusServiceUnavailable, http.StatusGatewayTimeout,
	}, status)
}

// mayBeStarting reports whether a slow start explains a failure before the first pass.
func mayBeStarting(r Result) bool {
	status := httpStatus(r)
	return status < http.StatusBadRequest || asksToWait(status)
}

// mayBeRecovering reports whether a recovery explains the failure of a task that has passed before.
func mayBeRecovering(s Settings, r Result) bool {
	if status := httpStatus(r); status != 0 {
		return status == http.StatusServiceUnavailable
	}
	switch {
	case r.Phase == probe.PhaseSetup:
		return true // this says nothing about the task
	case s.Kind.Connects():
		return r.Outcome == probe.NotServing
	case slices.ContainsFunc(s.Argv, plainClient.MatchString):
		return false
	case probeoutput.Refused(r.Output):
		return mysqlClient.MatchString(r.Output) // PostgreSQL and Redis listen while they recover, but MySQL does not
	}
	return true
}

// noteBroken counts the failures in a row that no start or recovery explains.
func (h *Health) noteBroken(s Settings, r Result) {
	var broken bool
	switch {
	case r.Passed(), r.Busy, h.Excused:
	case !s.guesses.StartLimit && !s.guesses.ReplaceAfter:
	case h.starting():
		broken = !mayBeStarting(r)
	default:
		broken = !mayBeRecovering(s, r)
	}
	if !broken {
		h.broken = 0
		return
	}
	if h.broken++; h.broken == 1 {
		h.brokenSince = r.Start
	}
}

// isBroken reports whether the task has lost the preset's minutes, as of its last result.
func (h Health) isBroken(s Settings, r Result) bool {
	if h.starting() && r.End.Sub(h.brokenSince) < steadyErrors {
		return false
	}
	return h.broken > 0 && h.broken >= s.Retries
}

// replaceAfter returns how many failures in a row replace the task, as of its last result.
func (h Health) replaceAfter(s Settings, r Result) int {
	if s.guesses.ReplaceAfter && h.isBroken(s, r) {
		return s.Retries
	}
	return s.replaceAfter()
}
