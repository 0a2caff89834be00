// SPDX-License-Identifier: BSD-2-Clause

package probe

import (
	"strconv"
	"time"
)

// Result is the outcome of one attempt. Any exit code but 0 is a failure.
type Result struct {
	Start time.Time // when the attempt began
	End   time.Time
	// ExitCode is 0 for a pass. It is -1 if the probe could not run or exceeded
	// its timeout, and 1 for any other failure of a probe that is no command.
	ExitCode int
	Output   string // valid UTF-8, at most MaxOutput bytes

	// Outcome is an HTTP status ("404") or a word for what happened
	// ("refused"). It is empty for a command, whose exit code says it.
	Outcome string
	Phase   Phase   // in which it failed; "" if it passed
	Answer  *Answer // the response that did not pass, if there was one
	By      Answerer
	Control bool // of a gate's control probe, which says nothing about health

	// The judge adds these to a failure, from what it knows of the task's load.
	Busy     bool          `json:"-"` // the task passes late, so this counts as a pass
	Patience time.Duration `json:"-"` // how long the task must have failed until this result replaces it
}

// Passed reports whether the probe succeeded.
func (r Result) Passed() bool { return r.ExitCode == 0 }

// Redirect returns the HTTP status if the response was a redirect, and otherwise 0.
func (r Result) Redirect() int {
	if status, err := strconv.Atoi(r.Outcome); err == nil && status/100 == 3 {
		return status
	}
	return 0
}

// Phase is the step of an attempt that failed. Records hold it, so the words never change. Those of earlier
// releases have none.
type Phase string

// The phases. Probes dial addresses, so none resolves a name.
const (
	PhaseSetup    Phase = "setup"    // the node could not make the attempt, which says nothing about the task
	PhaseConnect  Phase = "connect"  // no connection was opened
	PhaseTLS      Phase = "tls"      // the handshake, or the verification of the certificate
	PhaseRequest  Phase = "request"  // it could not be sent
	PhaseResponse Phase = "response" // none arrived, or it is in another protocol
	PhaseStatus   Phase = "status"   // the HTTP or gRPC status does not pass
	PhaseBody     Phase = "body"     // it is incomplete, or does not meet the condition
	PhaseStart    Phase = "start"    // the command could not be executed
	PhaseRun      Phase = "run"      // the command did not end in time
	PhaseExit     Phase = "exit"     // the command's exit code is not 0
	PhaseFile     Phase = "file"     // the status file does not pass
)

// MaxBody is how many bytes of a response or of a command's output an Answer keeps.
const MaxBody = 512

// Answer is a response that did not pass: an HTTP response, what a command
// printed, or what was wrong with TLS or gRPC.
type Answer struct {
	Status      int    `json:"status,omitempty"`
	ContentType string `json:"content_type,omitempty"`
	Body        string `json:"body,omitempty"` // only if the task itself answered: valid UTF-8, the first MaxBody bytes
	Text        string `json:"text,omitempty"` // the text of an HTML page in Body or Output (PageText), or the end of a longer output

	// Outcome is set if neither a status nor an exit code says why it failed. Output then does.
	Outcome  string `json:"outcome,omitempty"`
	ExitCode *int   `json:"exit_code,omitempty"`
	Output   string `json:"output,omitempty"` // valid UTF-8, the first MaxBody bytes
}

// Answerer is who answered a probe. Probes dial the task's own
// address in the task's own network stack, where only the task listens: an
// answer comes from the Application. For a task in the host's network, and for
// a command, it is Unknown.
type Answerer string

// Intermediary is part of the record's format. satld never reports it, because
// nothing stands between a probe and the task.
const (
	Application  Answerer = "application"
	Intermediary Answerer = "intermediary"
	Nothing      Answerer = "nothing"
	Unknown      Answerer = "unknown"
)
