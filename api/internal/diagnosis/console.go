// SPDX-License-Identifier: BSD-2-Clause

package diagnosis

import (
	"cmp"
	"encoding/json"
	"regexp"
	"slices"
	"strings"

	"satld/api/internal/diagnosis/internal/problem"
	"satld/api/satl"
	"satld/healthcheck"
	"satld/healthcheck/probe"
	"satld/internal/util/fault"
)

// These choose which line of a log is shown. No cause depends on them.
var (
	// complaint matches a line that probably reports an error.
	complaint = regexp.MustCompile(`(?i)error|fatal|panic|exception|\bcrit|fail|cannot|can't|could not|unable|required|timed? ?out|sigkill|sigsegv|HTTP/\d\.\d"? [45]\d\d|` + reasons)
	// reasoned matches one that also says why.
	reasoned = regexp.MustCompile(`\w(?:Error|Exception): |(?i:` + reasons + `)`)
	// aftermath matches what supervisors print after the error itself.
	aftermath = regexp.MustCompile(`(?i)failed to (?:boot|load\.$)|shutting down|exited with|was sent SIGTERM|HaltServer|during handling of|direct cause of|^npm err|^exit status`)
	// minor matches the level of a line that reports no error, whatever its words.
	minor = regexp.MustCompile(`(?i)^.{0,60}?\b(?:\w*warn(?:ing)?|notice|info|debug|hint|statement)[]:"]`)
	// request matches a line of an access log, which the probes fill.
	request = regexp.MustCompile(`HTTP/\d\.\d" \d{3}`)
	// timestamp matches the date and time at the beginning of a line, which would crowd out its message.
	timestamp = regexp.MustCompile(`^\[?\d{4}[-/]\d\d[-/]\d\d[T ]\d\d:\d\d:[\d.,]+(Z| UTC| ?[+-][\d:]+)?\]? +`)
)

const reasons = `emerg|missing|invalid|denied|refused|unknown|unrecognized|unexpected|not (?:found|set|specified|permitted|exist)|no such|no space|` +
	`quota exceeded|already in use|read-only file|out of memory|too many|incompatible|wrong owner`

// consoleLines is how many lines of a task's log a problem has.
const consoleLines = 10

// withConsole adds the end of a task's log to its problem.
func withConsole(p *problem.Problem, e healthcheck.Evidence) *problem.Problem {
	c, kind := e.Console, p.Kind()
	if c == nil || p.Job != "" || kind == satl.ProbePort || kind == satl.ProbeCommand { // these are no faults of the application
		return p
	}
	switch probed := kind == satl.ProbeFails || kind == satl.NotReady; {
	case kind == satl.Exits, probed && e.Phase == probe.PhaseConnect: // without a port, its last line may say what it waits for
		p.LastWords = lastWords(stderrLast(c))
	case probed && e.Failing():
		p.LastWords = complaintIn(stderrLast(c))
	}
	p.Console = excerpt(c.Lines, p.LastWords)
	return p
}

// excerpt returns the end of a log. If a stack trace has pushed the last words out of that, it begins with
// their line and the first frames instead, followed by a line for the gap. Of a trace before them, it has only the last frame.
func excerpt(lines []string, words string) []string {
	const head = consoleLines / 2
	start := max(0, len(lines)-consoleLines)
	for i, line := range slices.Backward(lines) {
		if words == "" || message(line) != words {
			continue
		}
		if frame := lastFrame(lines[:i]); i >= start && frame != nil {
			return slices.Concat(frame, lines[i:min(len(lines), i+consoleLines-len(frame))])
		}
		if i >= start {
			break
		}
		return slices.Concat(lines[i:i+head], []string{"[...]"}, lines[start+head+1:])
	}
	return lines[start:]
}

// lastFrame returns the place and the code with which a stack trace at the end of some lines ends, or nil.
func lastFrame(lines []string) (frame []string) {
	for _, line := range slices.Backward(lines) {
		if len(frame) == 2 || !strings.HasPrefix(line, " ") && !strings.HasPrefix(line, "\t") {
			break
		}
		if strings.Trim(line, " \t^~") != "" { // such marks point at nothing once lines are wrapped
			frame = slices.Insert(frame, 0, line)
		}
	}
	return frame
}

// stderrLast returns a console's lines, with the last one of stderr after those that may have overtaken it.
func stderrLast(c *healthcheck.Console) []string {
	i := len(c.Lines) - 1 - c.AfterStderr
	if i < 0 || i >= len(c.Lines) {
		return c.Lines
	}
	return slices.Concat(c.Lines[:i], c.Lines[i+1:], c.Lines[i:i+1])
}

// lastWords returns the line that most likely says why a process has ended: its complaint, or else its last one.
func lastWords(lines []string) string {
	words := complaintIn(lines)
	for _, line := range slices.Backward(lines) {
		words = cmp.Or(words, message(line))
	}
	return words
}

// complaintIn returns the last line that reads like an error, or "". It skips stack traces and what follows an
// error, and prefers one of the lines just before if only that gives a reason.
func complaintIn(lines []string) string {
	const near = 3
	var found, weak string
	at := 0
	for i, line := range slices.Backward(lines) {
		switch {
		case found != "" && at-i > near:
			return message(found)
		case strings.HasPrefix(line, " "), strings.HasPrefix(line, "\t"), !complaint.MatchString(line):
		case aftermath.MatchString(line), minor.MatchString(line), request.MatchString(line):
			weak = cmp.Or(weak, line)
		case reasoned.MatchString(line):
			return message(line)
		case found == "":
			found, at = line, i
		}
	}
	return message(cmp.Or(found, weak))
}

// message returns a line without its time. Of a line in JSON it returns the message and the error.
func message(line string) string {
	var entry struct{ Msg, Message, Error string }
	if strings.HasPrefix(line, "{") && json.Unmarshal([]byte(line), &entry) == nil && entry.Msg+entry.Message != "" {
		line = strings.TrimSuffix(cmp.Or(entry.Msg, entry.Message)+": "+entry.Error, ": ")
	}
	return timestamp.ReplaceAllString(strings.TrimSpace(fault.Line(line)), "")
}
