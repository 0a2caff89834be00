// SPDX-License-Identifier: BSD-2-Clause

// Package finding classifies the result of a probe. The rules of health read a Finding, and never a status, an exit
// code or a probe's output.
package finding

import (
	"net/http"
	"strconv"
	"time"

	"satld/healthcheck/probe"
	"satld/healthcheck/taskhealth"
	"satld/internal/host/program"
	"satld/internal/model/probeoutput"
)

// Finding is a result with its meaning.
type Finding struct {
	probe.Result
	Symptom    Symptom
	Reply      Reply
	Unrunnable bool // the program of the probe is missing, or cannot be executed

	// Only the judge knows these.
	Dead      bool // the task's server has ended, and has no successor
	Recovery  taskhealth.Recovery
	Premature bool // it is a pass that may come from a temporary server
}

// Took returns how long the attempt has lasted.
func (f Finding) Took() time.Duration { return f.End.Sub(f.Start) }

// Symptom is what a result says about load.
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

// CannotWait reports whether load may have ended the probe before its turn came. A busy task then passes now and then, and not late.
func (s Symptom) CannotWait() bool { return s == GaveUp || s == NotRun || s == TurnedAway }

// Reply is what a server has said to a probe that failed, or what a command has printed of that.
type Reply int

// The replies.
const (
	NoReply     Reply = iota
	Unexpected        // no error, but the probe wants another status or body
	ClientError       // 4xx, except for those below
	ServerError       // 5xx, likewise
	TryLater          // the server is not ready, or a proxy in front of it says so
	TooMany           // 429
	Unavailable       // 503, or NOT_SERVING of gRPC
)

// AsksToWait reports whether a later probe may get another reply.
func (r Reply) AsksToWait() bool { return r == TryLater || r == TooMany || r == Unavailable }

// replyOf is the only place that knows what an HTTP status means.
func replyOf(status int) Reply {
	switch status {
	case 0:
		return NoReply
	case http.StatusRequestTimeout, http.StatusTooEarly, http.StatusBadGateway, http.StatusGatewayTimeout:
		return TryLater
	case http.StatusTooManyRequests:
		return TooMany
	case http.StatusServiceUnavailable:
		return Unavailable
	}
	switch {
	case status < http.StatusBadRequest:
		return Unexpected
	case status < http.StatusInternalServerError:
		return ClientError
	}
	return ServerError
}

// Exit codes of commands.
const (
	operationTimedOut = 28  // of HTTP clients
	timeLimit         = 124 // of timeout(1)
	notExecutable     = 126 // of a shell
	notFound          = 127
	killed            = 137 // SIGKILL, as for memory
	terminated        = 143 // SIGTERM, as from BusyBox's timeout
)

// Of classifies a result.
func Of(r probe.Result) Finding {
	f := Finding{Result: r}
	if r.Passed() {
		return f
	}
	f.Reply = replyOf(statusOf(r))
	f.Symptom = symptomOf(r, f.Reply)
	notExecuted := r.Phase == probe.PhaseStart || r.ExitCode == notExecutable || r.ExitCode == notFound
	f.Unrunnable = notExecuted && !probeoutput.LacksResources(r.Output)
	if r.Outcome == probe.NotServing {
		f.Reply = Unavailable // only now, because it is no sign of load
	}
	return f
}

// OfCommand is Of for a probe with a command, which may hide a missing program behind "|| exit 1". argv may be nil.
func OfCommand(r probe.Result, argv []string) Finding {
	f := Of(r)
	if r.Phase == probe.PhaseExit && !f.Unrunnable {
		f.Unrunnable = program.Failure{Argv: argv, ExitCode: r.ExitCode, Output: r.Output}.NotFound() != ""
	}
	return f
}

// statusOf returns the HTTP status that a failed probe has got or printed, or 0.
func statusOf(r probe.Result) int {
	if r.Answer != nil {
		return r.Answer.Status
	}
	if status, err := strconv.Atoi(r.Outcome); err == nil {
		return status
	}
	return probeoutput.HTTPStatus(r.Output)
}

func symptomOf(r probe.Result, reply Reply) Symptom {
	exited, code := r.Phase == probe.PhaseExit, r.ExitCode
	switch {
	case r.Outcome == "timed_out", r.Phase == probe.PhaseRun:
		return TimedOut
	case r.Outcome == probe.StatusStale:
		return GaveUp
	case r.Phase == probe.PhaseSetup, r.Phase == probe.PhaseStart:
		return NotRun
	case exited && (code == operationTimedOut || code == timeLimit || code == terminated || probeoutput.TimedOut(r.Output)):
		return GaveUp
	case exited && (code == killed || probeoutput.CannotFork(r.Output)):
		return NotRun
	case r.Outcome == probe.WrongBody: // the probe accepts its status
		return Broken
	case reply == TooMany, reply == Unavailable:
		return TurnedAway
	}
	return Broken
}
