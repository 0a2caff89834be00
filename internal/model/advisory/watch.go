// SPDX-License-Identifier: BSD-2-Clause

package advisory

import "time"

// Timeout is how long one check may take.
const Timeout = 10 * time.Second

const (
	// The supervisor of daemonless pauses for 5 s after a crash, so a check each usualWait sees every crash.
	usualWait    = 4 * time.Second
	quickWait    = time.Second      // during the first quickFor of a start or a failure
	doubtfulWait = 30 * time.Second // a URL that has moved fails for ever
	quickFor     = time.Minute

	lastingAfter = 30 * time.Second // longer than most programs need to restart themselves
	briefRecover = 15 * time.Second // of answers, which end a failure
	longRecover  = 2 * time.Minute  // the same for one that was lasting, so that a crash loop is one alarm
	loopCrashes  = 3                // each within longRecover of the last one's end
)

// Result is the outcome of one check.
type Result struct {
	Finding Finding
	Doubt   Doubt
}

// crashed reports whether a result means that the program is gone.
func (r Result) crashed() bool {
	return r.Finding == Refused || r.Finding == CommandFails && r.Doubt == NoDoubt
}

// Sight is what a node sees of a task whose check has got no connection, or whose command has failed.
type Sight struct {
	Unknown    bool // its sockets cannot be told from those of others
	OnPort     bool // it listens on the check's port, where others can reach it
	Elsewhere  bool // it listens on another such port, or on the check's port of its loopback
	Needed     bool // the check is a command, or its port is published
	MayBeOther bool // it has never answered, and its command is not the image's, as with a worker
}

// Doubt returns how far the failure speaks against the task.
func (s Sight) Doubt() Doubt {
	switch {
	case s.Unknown, s.OnPort, s.Elsewhere && s.Needed:
		return Unclear
	case s.Elsewhere:
		return Unrelated
	case s.MayBeOther && !s.Needed:
		return Unclear
	}
	return NoDoubt
}

// Watch turns the results of a task's checks into its State.
type Watch struct {
	State

	last          Result
	answeredSince time.Time // without a failure in between
	answeredLast  time.Time
	crashes       int
}

// Step returns the watch after one more result.
//
// For example, a program answers for 3 s, crashes, and is started again after 5 s. Its first answer makes it Answers, and the
// first crash Refused. That stays, because its later answers are too brief. The third crash makes it Restarts.
func (w Watch) Step(r Result, now time.Time) Watch {
	if r.Finding == Answers {
		w.pass(now)
	} else {
		w.fail(r, now)
	}
	w.last, w.Lately = r, w.Lacks() && now.Sub(w.answeredLast) < lastingAfter
	return w
}

func (w *Watch) pass(now time.Time) {
	if w.last.Finding != Answers {
		w.answeredSince = now
	}
	w.answeredLast = now
	steadyFor, needed := now.Sub(w.answeredSince), briefRecover
	if w.Lasting {
		needed = longRecover
	}
	if steadyFor >= longRecover {
		w.crashes = 0
	}
	if !w.Passed || steadyFor >= needed {
		w.State = State{Finding: Answers, Port: w.Port, Passed: true}
	}
}

func (w *Watch) fail(r Result, now time.Time) {
	if w.last.Finding == Answers && r.crashed() {
		w.crashes++
	}
	if w.Finding == Answers {
		w.Since = now
	}
	// A setup may restart the program a few times, and then move its port.
	stillLoops := w.Finding == Restarts && (r.Doubt == NoDoubt || now.Sub(w.answeredSince) < longRecover)
	isFirst := w.Finding == Answers || w.Finding == Untried
	switch {
	case w.crashes >= loopCrashes && w.last.Finding == Answers, stillLoops:
		w.Finding, w.Doubt, w.Lasting = Restarts, NoDoubt, true
	case isFirst, r == w.last: // failures of changing kinds cause no stream of reports
		w.Finding, w.Doubt = r.Finding, r.Doubt
	}
	if w.Passed && now.Sub(w.Since) >= lastingAfter {
		w.Lasting = true
	}
}

// Wait returns the time until the next check.
func (w Watch) Wait(now time.Time) time.Duration {
	switch {
	case w.Finding == Answers:
		return usualWait
	case now.Sub(w.Since) < quickFor:
		return quickWait
	case w.Doubt == Unrelated, w.Doubt == Unclear && w.Lasting:
		return doubtfulWait
	}
	return usualWait
}
