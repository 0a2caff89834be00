// SPDX-License-Identifier: BSD-2-Clause

// Package finding describes the results of checks of the host, which `satld doctor`, the daemon's
// start and `docker info` show.
package finding

// Severity says how much a finding matters.
type Severity int

// The severities, in rising order.
const (
	OK        Severity = iota // the check passed
	Note                      // matters only for some uses
	Unchecked                 // the check could not run
	Warning                   // satld runs, but something does not work
	Failure                   // satld or its containers do not start
)

func (s Severity) String() string {
	return [...]string{"ok", "note", "unchecked", "warning", "failure"}[s]
}

// Finding is one result of a check.
type Finding struct {
	Topic    Topic
	Severity Severity
	Text     string // what was found, and what follows from it
	Fix      string // a command line for root's sh(1), or ""
}

// String returns the finding as one line.
func (f Finding) String() string {
	if f.Fix == "" {
		return f.Text
	}
	return f.Text + "; run: " + f.Fix
}

// Topic is what a check looks at, in a word or two.
type Topic string

// OK returns the finding of a check that passed.
func (t Topic) OK(text string) Finding { return Finding{t, OK, text, ""} }

// Note returns a finding that matters only for some uses.
func (t Topic) Note(text, fix string) Finding { return Finding{t, Note, text, fix} }

// Unchecked returns the finding of a check that could not run.
func (t Topic) Unchecked(err error) Finding {
	return Finding{t, Unchecked, "cannot check " + string(t) + ": " + err.Error(), ""}
}

// Warning returns a finding that keeps something from working.
func (t Topic) Warning(text, fix string) Finding { return Finding{t, Warning, text, fix} }

// Failure returns a finding that keeps satld or its containers from starting.
func (t Topic) Failure(text, fix string) Finding { return Finding{t, Failure, text, fix} }

// Warnings returns a line for each finding that is more than a note.
func Warnings(findings ...Finding) (lines []string) {
	for _, f := range findings {
		if f.Severity > Note {
			lines = append(lines, f.String())
		}
	}
	return lines
}
