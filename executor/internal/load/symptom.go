// SPDX-License-Identifier: BSD-2-Clause

// Package load tells a busy task from a broken one. SymptomOf says whether load can explain a probe's failure, and a
// Gauge whether passes support that. It does no I/O, and reads no clock.
//
// Rules: docs/reference/health/overload.md.
package load

import (
	"net/http"

	"satld/healthcheck/probe"
	"satld/internal/model/probeoutput"
)

// Symptom is what the result of a probe says about load.
type Symptom int

// The symptoms.
const (
	Passed     Symptom = iota
	Broken             // load does not explain the failure
	TimedOut           // the probe may have waited behind requests
	GaveUp             // the same, but by a time limit of its own
	NotRun             // the task may lack the processes or memory for it
	TurnedAway         // with 429 or 503
)

// Silent reports whether the probe has waited in vain.
func (s Symptom) Silent() bool { return s == TimedOut || s == GaveUp }

// cannotWait reports whether load may have ended the probe before its turn came. A busy task then passes now and then, and not late.
func (s Symptom) cannotWait() bool { return s == GaveUp || s == NotRun || s == TurnedAway }

// Exit codes of commands.
const (
	curlTimedOut = 28
	timeLimit    = 124 // of timeout(1)
	killed       = 137 // SIGKILL, as for memory
	terminated   = 143 // SIGTERM, as from BusyBox's timeout
)

// SymptomOf classifies a result.
func SymptomOf(r probe.Result) Symptom {
	switch {
	case r.Passed():
		return Passed
	case r.Outcome == "timed_out", r.Phase == probe.PhaseRun:
		return TimedOut
	case r.Outcome == probe.StatusStale:
		return GaveUp
	case r.Phase == probe.PhaseSetup, r.Phase == probe.PhaseStart:
		return NotRun
	case r.Outcome == "429", r.Outcome == "503":
		return TurnedAway
	case r.Phase == probe.PhaseExit:
		return symptomOfExit(r.ExitCode, r.Output)
	}
	return Broken
}

func symptomOfExit(code int, output string) Symptom {
	status := probeoutput.HTTPStatus(output)
	switch {
	case code == curlTimedOut, code == timeLimit, code == terminated, probeoutput.TimedOut(output):
		return GaveUp
	case code == killed, probeoutput.CannotFork(output):
		return NotRun
	case status == http.StatusTooManyRequests, status == http.StatusServiceUnavailable:
		return TurnedAway
	}
	return Broken
}
