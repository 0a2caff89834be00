// SPDX-License-Identifier: BSD-2-Clause

package healthcheck

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"satld/healthcheck/internal/judge"
	"satld/healthcheck/probe"
	"satld/healthcheck/taskhealth"
	"satld/internal/host/program"
	"satld/internal/model/condition"
	"satld/internal/model/diskspace"
	"satld/internal/model/mountowner"
)

// Limits of the record of a failed deploy.
const (
	MaxRuns         = 16
	MaxConsoleLines = 40
	MaxConsoleBytes = 4096
)

// Evidence explains a failed deploy. It is the field `gate` of the deploy's record.
// The Monitor fills it in, except for what describes the task itself, which package executor adds.
//
// Rule: docs/reference/health/profiles.md, "Gate".
type Evidence struct {
	// ProbeSequence has the outcomes of the probes in order, up to MaxRuns runs.
	ProbeSequence []Run `json:"probe_sequence"`
	// Last is the last response that did not pass; null if there was none.
	Last *probe.Answer `json:"last"`
	// Phase is where the last probe failed. It is "" after a pass, and from an earlier release.
	Phase probe.Phase `json:"phase,omitempty"`
	// Failure is what the last probe says about its failure if it got no response to keep in Last.
	Failure string `json:"failure,omitempty"`
	// AnsweredBy is who gave the last answer.
	AnsweredBy probe.Answerer `json:"answered_by"`
	// Compute is the state of the task when it failed, or null.
	Compute *Compute `json:"compute"`
	// Console is the end of the task's output, or null.
	Console *Console `json:"console"`
	// EndedEarly reports whether the task's own client errors ended the gate early.
	EndedEarly bool `json:"ended_early"`
	// LastPassed reports whether the last probe passed.
	LastPassed bool `json:"last_passed,omitempty"`
	// Listening has the TCP ports that the task listened on while its probe failed, or that a running one listens on, in order.
	Listening []Listener `json:"listening,omitempty"`
	// Unhealthy reports whether that was the verdict.
	Unhealthy bool `json:"unhealthy,omitempty"`
	// Recovery is why the task still has time to recover: cpu, disk, closed_port, undecided or unreadable.
	Recovery taskhealth.Recovery `json:"recovery,omitempty"`
	// Passes counts the passes in a row of a task that is still withdrawn.
	Passes int `json:"passes,omitempty"`
	// Readiness reports whether the probes are those of readiness.
	Readiness bool `json:"readiness,omitempty"`
	// Defect is why the task's command could not be executed, and ProbeDefect why that of its probe cannot.
	Defect      *program.Defect `json:"defect,omitempty"`
	ProbeDefect *program.Defect `json:"probe_defect,omitempty"`
	// Stall is what may hold up the task if its last probe has timed out.
	Stall condition.Stall `json:"stall,omitzero"`
	// Volumes has the space of the volumes that the task may write to, when it failed.
	Volumes []diskspace.Disk `json:"volumes,omitempty"`
	// Unwritable has the directories that a task which has crashed could not write to.
	Unwritable []mountowner.UnwritableMount `json:"unwritable,omitempty"`
}

// Listener is a TCP port that a task listens on.
type Listener struct {
	Port     uint16 `json:"port"`
	Loopback bool   `json:"loopback,omitempty"` // only the task itself can connect
	IPv6Only bool   `json:"ipv6_only,omitempty"`
}

// Failing reports whether the last probe failed.
func (e Evidence) Failing() bool { return len(e.ProbeSequence) > 0 && !e.LastPassed }

// ExitCode returns the exit code of the last probe. ok is false unless that was a command which failed.
func (e Evidence) ExitCode() (code int, ok bool) {
	if !e.Failing() || e.Last == nil || e.Last.ExitCode == nil {
		return 0, false
	}
	return *e.Last.ExitCode, true
}

// NoEvidence returns the evidence of a task that was never probed.
func NoEvidence() Evidence {
	return Evidence{ProbeSequence: []Run{}, AnsweredBy: probe.Unknown}
}

// Run is a number of probes in a row with the same outcome.
type Run struct {
	// Result is a probe's outcome: an HTTP status ("404"), what became of a
	// connection ("refused", "timed_out", "reset", "closed", "unreachable", "blocked",
	// "malformed", "failed", "connected"), an outcome of TLS, gRPC or a body as in
	// package probe, the state of a status file, or a command's exit code ("exit 1").
	Result string `json:"result"`
	Count  int    `json:"count"`
}

// Compute is the state of a task and how often its slot was restarted, or why
// they are unavailable.
type Compute struct {
	State       string `json:"state,omitempty"` // "running", "exited"
	ExitCode    *int   `json:"exit_code,omitempty"`
	OOMKilled   bool   `json:"oom_killed,omitempty"`
	OOMKills    int    `json:"oom_kills,omitempty"`  // its processes that were killed for memory while it ran on
	NodeShort   bool   `json:"node_short,omitempty"` // the kills were for its node's memory, and not at its own limit
	Crashed     bool   `json:"crashed,omitempty"`    // it has ended without a signal from satld
	Restarts    int    `json:"restarts"`
	Unavailable string `json:"unavailable,omitempty"` // why the other fields are not known
}

// Console is the end of a task's output.
type Console struct {
	Lines     []string `json:"lines"` // oldest first; valid UTF-8
	Truncated bool     `json:"truncated"`
	Note      string   `json:"note,omitempty"` // why Lines is empty
	// AfterStderr is how many lines of stdout arrived just after the last one of stderr. The streams are
	// separate pipes, so they may have been written before it.
	AfterStderr int `json:"after_stderr,omitempty"`
}

// Tail returns the end of a task's output: at most MaxConsoleLines lines, and
// at most MaxConsoleBytes with their newlines. A caller that reads only the end
// of a longer log has to pass at least one line more than that, so that
// Truncated is right.
func Tail(lines []string) *Console {
	c := &Console{Lines: []string{}}
	room := MaxConsoleBytes
	for _, line := range slices.Backward(lines) {
		line = strings.ToValidUTF8(strings.TrimRight(line, "\r\n"), "?")
		if len(c.Lines) == MaxConsoleLines || room <= 1 {
			c.Truncated = true
			break
		}
		if cut := len(line) - (room - 1); cut > 0 {
			line, c.Truncated = strings.ToValidUTF8(line[cut:], ""), true
		}
		room -= len(line) + 1
		c.Lines = append(c.Lines, line)
		if c.Truncated {
			break
		}
	}
	slices.Reverse(c.Lines)
	if len(c.Lines) == 0 {
		c.Note = "the task has printed nothing"
	}
	return c
}

// with returns the evidence after one more result. It does not change e.
func (e Evidence) with(r Result) Evidence {
	if r.Control {
		e.AnsweredBy, e.EndedEarly = cmp.Or(r.By, probe.Unknown), e.EndedEarly || judge.EndsGate(r)
		return e
	}
	runs, word := e.ProbeSequence, outcome(r)
	if last := len(runs) - 1; last >= 0 && runs[last].Result == word {
		runs = slices.Clone(runs)
		runs[last].Count++
	} else {
		runs = append(slices.Clone(runs[max(0, len(runs)-MaxRuns+1):]), Run{word, 1})
	}
	e.ProbeSequence, e.LastPassed, e.Phase = runs, r.Passed(), r.Phase
	e.AnsweredBy, e.Failure = cmp.Or(r.By, probe.Unknown), ""
	switch {
	case r.Passed():
	case r.Answer != nil:
		e.Last = r.Answer
	case r.Outcome == "": // of a command
		code := r.ExitCode
		e.Last = &probe.Answer{ExitCode: &code, Output: head(r.Output, probe.MaxBody)}
		if text, page := probe.PageText(r.Output); page || len(text) > probe.MaxBody {
			e.Last.Text = strings.ToValidUTF8(text[max(0, len(text)-probe.MaxBody):], "")
		}
	case r.By != probe.Unknown: // a record keeps nothing that others may have said
		e.Failure = head(r.Output, probe.MaxBody)
	}
	return e
}

// outcome returns the Run.Result of a result.
func outcome(r Result) string {
	if r.Outcome != "" {
		return r.Outcome
	}
	return "exit " + strconv.Itoa(r.ExitCode)
}

// head returns the first n bytes of valid UTF-8, without a character that is
// cut in two.
func head(text string, n int) string {
	return strings.ToValidUTF8(text[:min(n, len(text))], "")
}
